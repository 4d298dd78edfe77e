package enqueue

import (
	"maps"

	"github.com/coppicehq/coppice/tree"
)

// metaOf returns a spec's metadata as it is stored, with the parent's subject and origin unless it has its own. It changes
// neither the spec nor its metadata, which may be shared.
func (l *parentLink) metaOf(s *tree.Spec) *string {
	if l == nil || l.subject == "" && l.origin == "" {
		return metaJSON(s.Meta)
	}
	meta := map[string]string{tree.MetaSubject: l.subject, tree.MetaOrigin: l.origin}
	maps.DeleteFunc(meta, func(_, value string) bool { return value == "" })
	maps.Copy(meta, s.Meta)
	return metaJSON(meta)
}
