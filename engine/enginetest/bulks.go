package enginetest

import (
	"math"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
)

// bulkTimer says when a bulk operation needs its next step. Its times are values of [Env.Skipped].
type bulkTimer struct {
	state      bulk.State
	advancedAt time.Duration // when it last took an entry or changed its state
	dueAt      time.Duration
}

// after returns the timer after a step.
//
// An operation that waits for its pace says exactly for how long. A canary that waits for an approval asks for a step every second, which
// would be 3,600 skips an hour. It gets a step whenever jobs have run anyway, so each wait that brought nothing doubles the next.
func (t bulkTimer) after(step *bulk.StepResult, now time.Duration) bulkTimer {
	if step.Taken > 0 || step.State != t.state {
		return bulkTimer{state: step.State, advancedAt: now, dueAt: now + step.Wait}
	}
	if now >= t.dueAt {
		t.dueAt = now + max(step.Wait, now-t.advancedAt)
	}
	return t
}

// runDueWithBulks lets bulk operations and jobs take turns until both must wait. The operations go first, so that a canary whose time ran out
// during a skip stops before its late job can complete.
func (r *run) runDueWithBulks() error {
	for {
		again, err := r.stepBulks()
		if err != nil {
			return err
		}
		before := len(r.attempts)
		if err := r.runDue(); err != nil {
			return err
		}
		if !again && len(r.attempts) == before {
			return nil
		}
	}
}

// stepBulks gives each open bulk operation one step, and reports whether one of them can take another at once.
func (r *run) stepBulks() (again bool, err error) {
	ctx, cancel := operation()
	defer cancel()
	ids, err := bulk.ListOpen(ctx, r.db, jobsql.MaxPage)
	if err != nil {
		return false, err
	}
	open := map[bulk.ID]bulkTimer{}
	for _, id := range ids {
		step, err := bulk.Step(ctx, r.db, id)
		if err != nil {
			return false, err
		}
		if !step.State.Ended() {
			open[id] = r.bulks[id].after(step, r.Skipped())
			again = again || step.Wait == 0
		}
	}
	r.bulks = open
	return again, nil
}

func (r *run) untilNextBulkStep() time.Duration {
	next := time.Duration(math.MaxInt64)
	for _, timer := range r.bulks {
		next = min(next, timer.dueAt-r.Skipped())
	}
	return next
}
