package product

import (
	"slices"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Status requires that the status names the obstacle of every job that cannot finish without a person.
func (s features) Status() feature {
	var status *dlq.Status // since the last action
	return feature{
		always:      true,
		afterAction: func() { status = nil },
		atRest: func(j *job, e *store.Explanation) {
			if status == nil {
				var err error
				status, err = s.letters.Status(s.ctx(), dlq.StatusFilter{})
				s.check(nil, err)
			}
			if !reports(status, e) {
				s.violatef("%v waits because of %+v, but the status is %+v", j, e.Reasons[0], *status)
			}
		},
	}
}

// reports is true if a status names a job's decisive obstacle, or that is another live job, which is checked in its turn.
func reports(status *dlq.Status, e *store.Explanation) bool {
	lists := func(problem string) bool {
		return slices.ContainsFunc(status.Problems, func(p dlq.StatusProblem) bool { return p.Type == problem && p.Queue == e.Queue })
	}
	switch o := e.Reasons[0]; o.Because {
	case store.BecauseHeld:
		return lists("held_jobs")
	case store.BecausePaused:
		return slices.Contains(status.PausedQueues, e.Queue) && status.NeedsAttention()
	case store.BecauseStalled:
		return status.StalledTrees.N > 0 && status.NeedsAttention()
	case store.BecauseSignal:
		return status.WaitingSignals.N > 0
	case store.BecauseUnsealed:
		return lists("open_jobs")
	case store.BecauseChildren, store.BecauseGroup, store.BecauseDependencies:
		return len(o.Jobs) > 0 && (o.Jobs[0].State != tree.Dead || status.DeadLetters > 0)
	default:
		return false
	}
}

// Pauses sometimes pauses the remote queue before the remaining jobs run.
func (s features) Pauses() feature {
	paused := false
	resume := func() {
		if paused {
			s.act(func() bool {
				s.logf("resume the remote queue")
				s.check(s.store.ResumeQueue(s.ctx(), remoteQueue, operator()))
				paused = false
				return true
			})
		}
	}
	return feature{
		always: true,
		events: []string{"explained: paused"},
		windDown: func() {
			if !s.chance(0.3) {
				return
			}
			s.logf("pause the remote queue")
			s.check(s.store.PauseQueue(s.ctx(), remoteQueue, operator()))
			paused = true
		},
		reasons: map[store.Because]func(*job, store.Obstacle) bool{
			store.BecausePaused: func(_ *job, o store.Obstacle) bool { return paused && o.Key == remoteQueue },
		},
		unblock:  resume,
		tearDown: resume,
	}
}
