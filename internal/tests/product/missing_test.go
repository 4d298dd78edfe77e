package product

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// MissingChildren makes some parents require their children. One that loses a child is cancelled, and names it.
func (s features) MissingChildren() feature {
	requires := func(j *job) bool { return j.plan.fields["on_missing"] == tree.MissingCancel }
	missing := func(j *job) bool { return j.state == tree.Cancelled || j.state == gone }
	return feature{
		events: []string{"missing child named"},
		decorate: func(p *plan) {
			if len(p.children) > 0 && s.chance(0.6) {
				p.set("on_missing", tree.MissingCancel, tree.OnMissing(tree.MissingCancel))
			}
		},
		onStart: func(a *attempt) {
			if !a.finalizes || !requires(a.job) {
				return
			}
			for _, p := range a.job.plan.children {
				if child := a.job.child(p); child == nil || missing(child) {
					s.violatef("%v starts without its required child %s", a.job, p.name)
				}
			}
		},
		atRest: func(j *job, _ *store.Explanation) {
			if child := first(j.children, missing); requires(j) && child != nil {
				s.violatef("%v keeps waiting without its required child %v", j, child)
			}
		},
		windDown: func() {
			for _, j := range s.where(func(j *job) bool { return requires(j) && j.state == tree.Cancelled }) {
				row, err := s.store.Job(s.ctx(), j.id)
				if errors.Is(err, store.ErrNotFound) {
					continue
				}
				s.check(nil, err)
				named := func(child *job) bool { return slices.Contains(strings.Fields(row.Error), fmt.Sprint(child.id)) }
				if child := first(j.children, named); child != nil && missing(child) {
					s.count("missing child named")
				} else if child != nil {
					s.violatef("%v is cancelled for %v, which is %s: %s", j, child, child.state, row.Error)
				}
			}
		},
	}
}
