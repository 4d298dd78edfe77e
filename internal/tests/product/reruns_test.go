package product

import (
	"errors"
	"strings"

	"github.com/coppicehq/coppice/store"
)

// Reruns repeats whole trees that have ended. The copies have the same plans, so the other features check their options.
func (s features) Reruns() feature {
	ended := func(j *job) bool {
		isFailureJob := strings.HasSuffix(j.plan.name, "-failure") // its copy would pass for a second one
		return j.parent == nil && !isFailureJob && j.kind == taskKind && !j.detached && first(j.branch(), (*job).live) == nil
	}
	return feature{actions: []action{{"rerun", 5, s.onAny(ended, atMost(2, func(j *job) bool {
		planned, planErr := s.store.RerunTree(s.ctx(), j.id, store.RerunOptions{DryRun: true}, operator())
		got, err := s.store.RerunTree(s.ctx(), j.id, store.RerunOptions{}, operator())
		s.logf("rerun %v: %d repeated, error %v", j, got.Repeated, err)
		if planned.Repeated != got.Repeated || (planErr == nil) != (err == nil) {
			s.violatef("the plan was %+v, error %v", planned, planErr)
		}
		if errors.Is(err, store.ErrRerunRefused) || errors.Is(err, store.ErrNotFound) {
			return false
		}
		s.check(nil, err)
		s.observe()
		for _, repeated := range s.job(got.Tree).branch() {
			if source := first(j.branch(), func(old *job) bool { return old.plan == repeated.plan }); source != nil {
				repeated.revision, repeated.limit, repeated.restored = source.revision, source.limit, true
			}
		}
		return true
	}))}}}
}
