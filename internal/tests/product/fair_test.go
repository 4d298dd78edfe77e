package product

import (
	"cmp"

	"github.com/coppicehq/coppice/tree"
)

// FairQueues gives jobs shares, which they must keep, and switches the remote queue's fairness.
func (s features) FairQueues() feature {
	fair := false
	set := func(on bool) {
		fair = on
		s.logf("the remote queue is fair: %v", fair)
		s.check(s.store.SetQueueFair(s.ctx(), remoteQueue, fair, operator()))
	}
	shares := map[tree.ID]string{}
	return feature{
		events: []string{"inherited share", "fair claim"},
		setUp:  func() { set(s.chance(0.7)) },
		decorate: func(p *plan) {
			if key := oneOf(s.scenario, "ann", "bob"); s.chance(0.3) {
				p.set("share", key, tree.Share(key))
			}
		},
		actions: []action{{"switch fairness", 1, s.onAny((*job).live, atMost(1, func(*job) bool {
			set(!fair)
			return true
		}))}},
		onStart: func(a *attempt) {
			if fair && a.job.queue() == remoteQueue {
				s.count("fair claim")
			}
		},
		afterAction: func() { s.checkShares(shares) },
		tearDown:    func() { set(false) },
	}
}

// checkShares compares each job's share with its first one, which is added to known.
func (s *scenario) checkShares(known map[tree.ID]string) {
	for _, j := range s.jobs {
		if _, seen := known[j.id]; !seen {
			known[j.id] = s.firstShare(j, j.meta, known)
		}
		if j.stored && j.meta[tree.MetaShare] != known[j.id] {
			s.violatef("%v has the share %q instead of %q", j, j.meta[tree.MetaShare], known[j.id])
		}
	}
}

// firstShare returns the share of a new job: that of its plan or an enclosing one, its parent, or the tree that failed.
func (s *scenario) firstShare(j *job, meta map[string]string, known map[tree.ID]string) string {
	for p := j.plan; p != nil; p = p.parent {
		if key, ok := p.fields["share"].(string); ok {
			if p != j.plan {
				s.count("inherited share")
			}
			return key
		}
	}
	if j.parent != nil {
		return known[j.parent.id]
	}
	source := cmp.Or(tree.FailureOf(meta), &tree.Failure{}).Tree
	if key, ok := known[source]; ok {
		return key
	}
	return meta[tree.MetaShare] // it may come from a tree that has left no history
}
