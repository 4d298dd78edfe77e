package enqueue

import (
	"maps"
	"slices"

	"github.com/coppicehq/coppice/tree"
)

// inheriting returns the plan with the parent's subject and origin in each job that lacks its own. It changes neither the
// plan nor its metadata, which may be shared.
func inheriting(plan *tree.Plan, link *parentLink) *tree.Plan {
	if link.subject == "" && link.origin == "" {
		return plan
	}
	out := *plan
	out.Specs = slices.Clone(plan.Specs)
	for _, field := range [...]struct{ key, value string }{{tree.MetaSubject, link.subject}, {tree.MetaOrigin, link.origin}} {
		for i := range out.Specs {
			if s := &out.Specs[i]; field.value != "" && s.Meta[field.key] == "" {
				meta := map[string]string{field.key: field.value}
				maps.Copy(meta, s.Meta)
				s.Meta = meta
			}
		}
	}
	return &out
}
