package product

import (
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// Moves takes a job to a queue without workers and back, which must not change what becomes of it.
func (s features) Moves() feature {
	return feature{actions: []action{{"move", 5, s.onAny(func(j *job) bool { return j.dead() || j.state.Live() }, func(j *job) bool {
		s.logf("move %v away and back", j)
		row, err := s.store.Job(s.ctx(), j.id)
		s.check(row, err)
		for _, queue := range []string{"detour", row.Queue} {
			to := storetype.MoveTarget{Queue: queue, Force: true}
			if j.dead() {
				s.check(nil, s.letters.Edit(s.ctx(), operator(), j.id, dlq.Edit{Move: to}))
			} else {
				s.check(s.store.Move(s.ctx(), j.id, store.ScopeJob, to, operator()))
			}
		}
		return true
	})}}}
}
