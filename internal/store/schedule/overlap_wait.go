package schedule

import (
	"slices"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
)

// Under OverlapWait, each tick or trigger that cannot start is a queued run of its own. Such a tick has been handled, so neither
// the policy for missed ticks, a pause nor a new expression drops it. Besides these runs, a schedule has at most one queued run.

// maxWaiting bounds the runs that are queued under OverlapWait, because every step reads them. Later ticks stay pending.
const maxWaiting = 1_000

// waitsInOrder reports whether a run is queued under OverlapWait.
func (r *run) waitsInOrder() bool { return r.State == RunQueued && r.overlap == OverlapWait }

func (s *locked) backlogIsFull() bool {
	waiting := 0
	for _, r := range s.runs {
		if r.waitsInOrder() {
			waiting++
		}
	}
	return waiting >= maxWaiting
}

// queuedAhead returns the run that is queued under another policy than OverlapWait, or nil.
func (s *locked) queuedAhead() *run {
	for _, r := range s.runs {
		if r.State == RunQueued && r.overlap != OverlapWait {
			return r
		}
	}
	return nil
}

// nextQueued returns the queued run that starts next, or nil. A pause holds ticks, but not triggers.
func (s *locked) nextQueued() *run {
	if r := s.queuedAhead(); r != nil {
		return r
	}
	for _, r := range s.runs {
		if !r.waitsInOrder() || r.yieldsToIdlePeer() {
			continue
		}
		if (r.Cause != CauseTick || !s.paused()) && !s.isBehindIdleRun(r.ScheduledAt, r.Cause) {
			return r
		}
	}
	return nil
}

// isSpared reports whether OverlapCancel passes a run by. An undo job that waits must finish first, as one that runs must.
func (r *run) isSpared() bool { return r.held && !r.undoing }

// obstacles returns the runs that must end before r starts. A run under OverlapCancel goes ahead of the retried runs
// that wait, because it would otherwise cancel each of them at its turn.
func (s *locked) obstacles(r *run) []*run {
	busy := slices.DeleteFunc(s.inProgress(), func(other *run) bool { return r.overlap == OverlapCancel && other.isSpared() })
	return append(busy, r.idlePeers...)
}

// adaptBacklog applies a new definition to the queued ticks. It skips those for which that definition would not wait. If the
// old policy queues no ticks by itself, they are behind runs that waited for needs, and stay.
func (s *locked) adaptBacklog(old scheduletype.OverlapPolicy) {
	keepsTicks := func(p scheduletype.OverlapPolicy) bool { return p == OverlapWait || p == OverlapAllow }
	for _, r := range s.runs {
		if r.State != RunQueued || r.Cause != CauseTick {
			continue
		}
		if s.Overlap == OverlapWait && r.overlap != OverlapWait {
			r.overlap = OverlapWait
			r.changed = true
		}
		stays := s.isInBounds(r.ScheduledAt) && (keepsTicks(s.Overlap) || !keepsTicks(old))
		if r.waitsInOrder() && !stays {
			s.skip(r, SkipOverlap, 0)
		}
	}
}
