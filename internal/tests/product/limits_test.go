package product

import (
	"slices"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// checkLimit checks that the start of an attempt leaves at most limit of the matching jobs running. Zero is no limit.
func (s *scenario) checkLimit(a *attempt, name string, limit int, match func(*job) bool) {
	if limit == 0 || !match(a.job) {
		return
	}
	others := s.runningBeside(match)
	if len(others) >= limit {
		s.violatef("%v starts beside %v, though its %s allows %d", a.job, others, name, limit)
	}
	if len(others) == limit-1 && first(s.jobs, func(j *job) bool { return j.state == tree.Ready && match(j) }) != nil {
		s.count("full " + name)
	}
}

// Limits bounds the running jobs of a key and of a queue.
func (s features) Limits() feature {
	const key = "shared"
	ofKey, ofQueue := 0, 0
	change := func(*job) bool {
		ofKey, ofQueue = oneOf(s.scenario, 1, 1, 2), oneOf(s.scenario, 0, 1, 2)
		s.logf("limit the key to %d, and the remote queue to %d", ofKey, ofQueue)
		s.check(nil, s.store.SetLimit(s.ctx(), key, store.Limit{MaxRunning: ofKey}, operator()))
		s.check(s.store.LimitQueue(s.ctx(), remoteQueue, ofQueue, operator()))
		return true
	}
	return feature{
		events: []string{"full limit", "full queue"},
		setUp:  func() { change(nil) },
		decorate: func(p *plan) {
			if p.kind == taskKind && s.chance(0.5) {
				p.set("limit", key, tree.Limit(key))
			}
		},
		actions: []action{{"change limits", 1, s.onAny((*job).live, atMost(1, change))}},
		onStart: func(a *attempt) {
			s.checkLimit(a, "limit", ofKey, func(j *job) bool { return j.plan.fields["limit"] == key })
			s.checkLimit(a, "queue", ofQueue, func(j *job) bool { return j.queue() == remoteQueue })
		},
		tearDown: func() {
			s.check(s.store.DeleteLimit(s.ctx(), key, operator()))
			s.check(s.store.LimitQueue(s.ctx(), remoteQueue, 0, operator()))
		},
	}
}

// TreeLimits bounds the running jobs of trees, from their insert or later.
func (s features) TreeLimits() feature {
	isRoot := func(j *job) bool { return j.parent == nil && len(j.children) > 0 && (j.live() || j.dead()) }
	return feature{
		events: []string{"full tree"},
		decorate: func(p *plan) {
			if p.parent == nil && len(p.children) > 0 && s.chance(0.5) {
				n := oneOf(s.scenario, 1, 1, 2)
				p.set("max_running", n, tree.MaxRunning(n))
			}
		},
		actions: []action{{"limit a tree", 2, s.onAny(isRoot, atMost(3, func(j *job) bool {
			j.limit = new(oneOf(s.scenario, 0, 1, 1, 1, 2))
			s.logf("limit the tree of %v to %d", j, *j.limit)
			s.check(s.store.LimitTree(s.ctx(), j.id, *j.limit, operator()))
			return true
		}))}},
		onStart: func(a *attempt) {
			root := a.job.root()
			limit, _ := root.plan.fields["max_running"].(int)
			if root.limit != nil {
				limit = *root.limit
			}
			s.checkLimit(a, "tree", limit, func(j *job) bool { return j.root() == root })
		},
	}
}

// Groups runs jobs one at a time, in the order of their ids.
func (s features) Groups() feature {
	const key = "serial"
	member := func(j *job) bool { return j.plan.fields["group"] == key }
	ahead := func(j *job) *job {
		return first(s.jobs, func(other *job) bool {
			return member(other) && other.id < j.id && other.live() && other.state != tree.Waiting
		})
	}
	blockedBefore := func(step, j *job) bool {
		return member(step) && step.id < j.id && step.live() && step.blocked() && len(step.children) == 0
	}
	return feature{
		events: []string{"full group"},
		decorate: func(p *plan) {
			if p.kind == taskKind && s.chance(0.4) {
				p.set("group", key, tree.Group(key))
			}
		},
		onStart: func(a *attempt) {
			s.checkLimit(a, "group", 1, member)
			if member(a.job) && ahead(a.job) != nil {
				s.violatef("%v overtakes %v in its group", a.job, ahead(a.job))
			}
			step := first(s.jobs, func(step *job) bool { return blockedBefore(step, a.job) && step.root().id < a.job.root().id })
			if member(a.job) && step != nil {
				s.breachf(noMixing, "%v overtakes the blocked step %v of an older tree in its group", a.job, step)
			}
		},
		reasons: map[store.Because]func(*job, store.Obstacle) bool{
			store.BecauseGroup: func(j *job, o store.Obstacle) bool {
				named := s.job(o.Jobs[0].ID)
				return member(j) && (named == ahead(j) || blockedBefore(named, j))
			},
		},
	}
}

// DedupKeys lets trees compete for a few keys, and replaces their holders. One key outlasts its job's completion.
func (s features) DedupKeys() feature {
	keyOf := func(p *plan) any { return p.fields["dedup_key"] }
	holds := func(j *job) bool { return keyOf(j.plan) != nil && j.live() && !j.restored }
	replaceable := func(j *job) bool { return holds(j) && j.kind == taskKind && len(j.plan.children) == 0 }
	var keeper *job // the last holder of that key, if it is live or has completed
	kept := false
	return feature{
		events: []string{"duplicate", "kept key"},
		decorate: func(p *plan) {
			key := oneOf(s.scenario, "a", "b")
			if s.chance(0.5) || slices.ContainsFunc(p.root().branch(), func(other *plan) bool { return keyOf(other) == key }) {
				return
			}
			// A required child is never skipped. Its fan-out would fail, and be retried by the real clock.
			if p.inFanOut() && (p.kind == tree.SignalKind || p.parent.fields["on_missing"] != nil) {
				return
			}
			p.set("dedup_key", key, tree.Dedup(key))
			if key == "b" && p.kind != tree.SignalKind {
				p.set("dedup_for", tree.MaxDuration.String(), tree.DedupFor(tree.MaxDuration))
			}
			if p.parent != nil {
				p.set("on_duplicate", tree.Skip, tree.OnDuplicate(tree.Skip))
			}
		},
		actions: []action{{"replace", 6, s.onAny(replaceable, atMost(3, func(j *job) bool {
			revision := s.newValue()
			node := tree.New(task{revision}, j.plan.options...).With(tree.Tags(j.plan.name), tree.OnDuplicate(tree.Replace))
			receipt, err := s.client.Insert(s.ctx(), node)
			s.check(nil, err)
			s.logf("replace the args of %v with %s: %v", j, revision, receipt.Replaced)
			if receipt.ID != j.id {
				s.violatef("%v has lost its dedup key to job %d", j, receipt.ID)
			}
			if receipt.Replaced {
				j.revision = revision
			} else if j.blocked() {
				s.breachf(noMixing, "%v has not started, and keeps the args of the earlier insert", j)
			}
			return receipt.Replaced
		}))}},
		afterAction: func() {
			holders := map[any]*job{}
			for _, j := range s.where(holds) {
				if other := holders[keyOf(j.plan)]; other != nil {
					s.violatef("%v and %v have the same dedup key", other, j)
				}
				holders[keyOf(j.plan)] = j
			}
			if !kept && keeper != nil && keeper.completed() && keeper.plan.fields["dedup_for"] != nil {
				kept = true
				s.count("kept key")
			}
			if !kept {
				keeper = holders["b"]
			} else if j := holders["b"]; j != nil {
				s.violatef("%v has the dedup key that %v keeps", j, keeper)
			}
		},
	}
}
