package tree

import (
	"maps"

	"github.com/coppicehq/coppice/internal/validate"
)

// inheritedField is a piece of metadata that passes from a parent to its children.
type inheritedField struct {
	name, key string
	check     func(string) error
}

func inheritedFields() [3]inheritedField {
	return [...]inheritedField{{"subject", MetaSubject, validate.Key}, {"origin", MetaOrigin, validate.Kind}, {"share", MetaShare, validate.Key}}
}

func checkInherited(meta map[string]string) error {
	for _, field := range inheritedFields() {
		if value, ok := meta[field.key]; ok {
			if err := field.check(value); err != nil {
				return fieldErrorf(field.name, "%v", err)
			}
		}
	}
	return nil
}

// sameInherited reports whether children inherit the same from both sets of metadata.
func sameInherited(a, b map[string]string) bool {
	for _, field := range inheritedFields() {
		if a[field.key] != b[field.key] {
			return false
		}
	}
	return true
}

// inherit gives the spec the fields that it lacks. It copies the metadata, which may be shared.
func (s *Spec) inherit(parent map[string]string) {
	for _, field := range inheritedFields() {
		if value := parent[field.key]; value != "" && s.Meta[field.key] == "" {
			meta := map[string]string{field.key: value}
			maps.Copy(meta, s.Meta)
			s.Meta = meta
		}
	}
}

// passOnShare gives the share of spec i to the descendants that inherited its old one.
func (p *Plan) passOnShare(i int, old string) {
	share := p.Specs[i].Meta[MetaShare]
	if share == old || share == "" {
		return
	}
	for d := i + 1; d < len(p.Specs) && p.Specs[d].Parent >= i; d++ {
		if s := &p.Specs[d]; s.Meta[MetaShare] == old && p.Specs[s.Parent].Meta[MetaShare] == share {
			Share(share)(s)
		}
	}
}
