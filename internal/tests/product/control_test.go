package product

import (
	"fmt"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func ended(j *job, _ bool) bool { return !j.live() }

// Cancellations cancels and dead-letters live jobs, which must not start again.
func (s features) Cancellations() feature {
	stopped := map[*job]bool{}
	stopping := func(verb string, jobs []*job) {
		for _, j := range jobs {
			stopped[j], j.cancelled = true, j.cancelled || verb == "cancel"
		}
		for _, c := range s.worker.claims {
			c.cancelled = c.cancelled || stopped[c.job]
		}
	}
	check := func(verb string, d dryRun, reached []*job) bool {
		s.observe()
		if d.Reached.Jobs != len(reached) {
			s.breachf(dryRunsTell, "%s reaches %v, and its dry run counted %d", verb, reached, d.Reached.Jobs)
		}
		s.checkFailureJobsNamed(verb, d)
		return true
	}
	stop := func(verb string, j *job) bool {
		scope, path, body := engine.ScopeBranch, fmt.Sprintf("/jobs/%d/%s", j.id, verb), object{"below": true}
		if s.chance(0.25) {
			scope, path, body = engine.ScopeTree, fmt.Sprintf("/trees/%d/%s", j.root().id, verb), nil
		}
		s.logf("%s the %v of %v", verb, scope, j)
		d, reached := s.dryRun(path, body), j.reach(scope)
		stopping(verb, reached)
		if verb == "cancel" {
			s.check(s.client.Cancel(s.ctx(), j.id, scope, operator()))
		} else {
			s.check(s.client.DeadLetter(s.ctx(), j.id, scope, operator()))
		}
		return check(verb, d, reached)
	}
	cancelTrees := func(j *job) bool {
		roots := s.where(func(root *job) bool { return root == j.root() || root.parent == nil && root.live() && s.chance(0.3) })
		s.logf("cancel the trees %v", roots)
		d := s.dryRun("/trees/cancel", object{"ids": idsOf(roots)})
		reached := s.where(func(j *job) bool { return j.live() && slices.Contains(roots, j.root()) })
		stopping("cancel", reached)
		bulk, err := s.store.StartJobBulk(s.ctx(), store.JobBulkSpec{Kind: store.BulkCancel, Scope: store.ScopeTree, IDs: idsOf(roots)}, operator())
		s.check(nil, err)
		s.check(s.letters.Run(s.ctx(), bulk.ID, nil))
		return check("a bulk cancel", d, reached)
	}
	return feature{
		decorate: func(p *plan) {
			if s.chance(0.1) {
				p.set("deadline", timeout.String(), tree.Deadline(timeout))
			}
		},
		actions: []action{
			{"cancel", 3, s.onAny((*job).live, atMost(3, func(j *job) bool { return stop("cancel", j) }))},
			{"dead-letter", 2, s.onAny((*job).live, atMost(3, func(j *job) bool { return stop("dead-letter", j) }))},
			{"bulk cancel", 1, s.onAny((*job).live, atMost(1, cancelTrees))},
		},
		afterAction: func() { maps.DeleteFunc(stopped, ended) },
		onStart: func(a *attempt) {
			if stopped[a.job] {
				s.violatef("%v starts after it was stopped", a.job)
			}
		},
	}
}

// Holds holds jobs, branches and trees. Neither they nor the jobs that are later added to a branch may start.
func (s features) Holds() feature {
	held := map[*job]bool{}    // true if the hold extends to new children
	touched := map[*job]bool{} // jobs that were ever held, whose descendants may still be
	mayBeHeld := func(j *job) bool {
		for j != nil && !touched[j] {
			j = j.parent
		}
		return j != nil
	}
	hold := func(j *job) bool {
		scope := oneOf(s.scenario, engine.ScopeJob, engine.ScopeBranch, engine.ScopeTree)
		s.logf("hold the %v of %v", scope, j)
		s.check(s.client.Hold(s.ctx(), j.id, scope, operator()))
		for _, reached := range j.reach(scope) {
			held[reached], touched[reached] = held[reached] || scope != engine.ScopeJob, true
		}
		return true
	}
	release := func(j *job) bool {
		s.logf("release the tree of %v", j)
		s.check(s.client.Release(s.ctx(), j.id, engine.ScopeTree, operator()))
		j.root().released = true
		for _, reached := range j.root().branch() {
			delete(held, reached)
			delete(touched, reached)
		}
		return true
	}
	releasable := func(j *job) bool { return j.live() && mayBeHeld(j) }
	return feature{
		events:  []string{"explained: held"},
		actions: []action{{"hold", 2, s.onAny((*job).live, atMost(3, hold))}, {"release", 2, s.onAny(releasable, release)}},
		afterAction: func() {
			maps.DeleteFunc(held, ended)
			for _, j := range s.where((*job).live) {
				if held[j.parent] {
					held[j] = true
				}
			}
		},
		onStart: func(a *attempt) {
			if _, ok := held[a.job]; ok {
				s.violatef("%v starts while it is held", a.job)
			}
		},
		reasons: map[store.Because]func(*job, store.Obstacle) bool{
			store.BecauseHeld: func(j *job, _ store.Obstacle) bool { return mayBeHeld(j) },
		},
		unblock: func() { s.onAll(releasable, release) },
	}
}
