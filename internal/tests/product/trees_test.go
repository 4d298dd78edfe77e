package product

import (
	"errors"
	"maps"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const treesPerScenario = 3

// Trees inserts and runs trees. A finalizer starts only when its policy allows, and with its children's latest results.
func (s features) Trees() feature {
	inserted := 0
	insert := func() bool {
		if inserted == treesPerScenario || s.recovers && inserted == treesPerScenario-1 {
			return false
		}
		inserted++
		p := s.newTree()
		s.logf("insert%v", p)
		receipt, err := s.client.Insert(s.ctx(), p.node())
		if errors.As(err, new(*engine.DuplicateError)) || receipt.Duplicate {
			s.logf("it is a duplicate")
			s.count("duplicate")
			return false
		}
		s.check(nil, err)
		if len(receipt.Skipped) > 0 {
			s.count("duplicate")
		}
		return true
	}
	return feature{
		always: true,
		events: []string{"tolerated child"},
		setUp:  func() { s.act(insert) },
		decorate: func(p *plan) {
			if len(p.children) > 0 {
				p.setPolicy(oneOf(s.scenario, s.usualPolicy, s.randomPolicy()))
			}
		},
		actions: []action{
			{"insert", 3, insert},
			{"run", 40, s.whenUseful(localQueue, s.runLocal)},
			{"wait", 1, s.onAny((*job).live, atMost(2, func(*job) bool { s.skip(time.Hour); return true }))},
		},
		onStart: s.checkTask,
		reasons: map[store.Because]func(*job, store.Obstacle) bool{
			store.BecauseChildren: func(j *job, o store.Obstacle) bool {
				return o.Count > 0 && o.Count == len(filter(j.children, (*job).live))
			},
			store.BecauseStalled: func(j *job, o store.Obstacle) bool {
				return first(j.branch(), func(below *job) bool { return below.id == o.Cause && below.dead() }) != nil
			},
		},
	}
}

func (p *plan) setPolicy(policy policy) {
	p.policy = policy
	if policy.onDead != tree.Wait {
		p.set("on_dead", policy.onDead, tree.OnDead(policy.onDead))
	}
	if policy.tolerate > 0 {
		p.set("tolerate", policy.tolerate, tree.Tolerate(policy.tolerate))
	}
}

func (s *scenario) skip(d time.Duration, mayLeave ...tree.State) {
	s.logf("%v passes", d)
	s.env.Advance(s.t, d)
	s.observe(mayLeave...)
}

func (s *scenario) checkTask(a *attempt) {
	j := a.job
	if j.kind != taskKind {
		return
	}
	if a.revision != j.revision {
		s.violatef("%v gets the args %s instead of %s", j, a.revision, j.revision)
	}
	s.checkChildren(a, j.plan.policy)
}

func (s *scenario) checkChildren(a *attempt, policy policy) {
	dead := filter(a.job.children, (*job).dead)
	if !policy.tolerates(len(dead)) || a.dead != len(dead) {
		s.violatef("%v starts with the dead children %v, and is told of %d", a.job, dead, a.dead)
	}
	if len(dead) > 0 {
		s.count("tolerated child")
	}
	s.checkResults(a)
}

func (s *scenario) checkResults(a *attempt) {
	if live := filter(a.job.branch()[1:], (*job).live); len(live) > 0 {
		s.violatef("%v runs before %v have ended", a.job, live)
	}
	want := map[tree.ID]string{}
	for _, child := range a.job.children {
		if child.completed() && child.value != "" {
			want[child.id] = child.value
		}
	}
	if !maps.Equal(a.results, want) {
		s.violatef("%v has the results %v instead of %v", a.job, a.results, want)
	}
}
