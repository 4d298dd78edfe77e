package bulk

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

// pollInterval is how often Run polls an operation that is waiting for its rate limit, in case it was ended elsewhere.
const pollInterval = time.Second

// stepsAlone is how many steps Run runs one at a time after a prefetchedStep was of no use.
const stepsAlone = 8

// Run steps a bulk operation until it or ctx ends, two steps at a time where it can. It calls progress, if not nil,
// after each step or pair of steps, with no transaction open.
func Run(ctx context.Context, db *pgdb.DB, id ID, progress func(Bulk)) (*Bulk, error) {
	switch rows, err := readParts(ctx, db, id); {
	case err != nil:
		return nil, err
	case rows != nil:
		return rows.run(ctx, db, id, progress)
	}
	var wait time.Duration
	var lastID int64
	for alone := 0; ; alone-- {
		if err := backoff.Sleep(ctx, wait); err != nil {
			return nil, err
		}
		var prefetched *prefetchedStep
		if alone <= 0 {
			prefetched = &prefetchedStep{lastID: &lastID}
		}
		step, err := runStep(ctx, db, id, prefetched)
		if prefetched.started() && (err != nil || prefetched.result == nil || prefetched.late) {
			alone = stepsAlone + 1
		}
		switch {
		case err != nil && prefetched.started() && ctx.Err() == nil: // waiting for it may have exceeded a timeout of the session
			continue
		case err != nil:
			return nil, err
		case prefetched.started() && prefetched.result != nil && !step.State.Ended():
			step = prefetched.result
		}
		if progress != nil {
			progress(step.Bulk)
		}
		if step.State.Ended() {
			return &step.Bulk, step.countRerunOutcomes(ctx, db)
		}
		wait = min(step.Wait, pollInterval)
	}
}

// WaitOutcomes runs a bulk operation, and then counts its outcomes until they are final or all live jobs are held,
// stalled or awaiting a signal. For a rerun, it waits until no new tree is live. It calls progress, if not nil, after each step and count.
func WaitOutcomes(ctx context.Context, db *pgdb.DB, id ID, progress func(Bulk)) (*Bulk, error) {
	b, err := waitOutcomes(ctx, db, id, progress)
	if err == nil {
		b, err = waitForTrees(ctx, db, b, progress)
	}
	if b != nil {
		b.waited = true
	}
	return b, err
}

func waitOutcomes(ctx context.Context, db *pgdb.DB, id ID, progress func(Bulk)) (*Bulk, error) {
	if _, err := Run(ctx, db, id, progress); err != nil {
		return nil, err
	}
	if is, _ := cluster.Is(ctx, db); is { // Run has asked
		return waitForParts(ctx, db, id, progress)
	}
	for try := 0; ; try++ {
		b, err := CountOutcomes(ctx, db, id)
		if err != nil {
			return nil, err
		}
		if progress != nil {
			progress(*b)
		}
		if b.Outcomes.settled() {
			return b, nil
		}
		now, err := deadletter.Now(ctx, db)
		if err != nil {
			return nil, err
		}
		took := min(now.Sub(b.Outcomes.CountedAt), time.Minute) // the clock may jump
		if err := backoff.Sleep(ctx, max(backoff.Delay(pollInterval/20, pollInterval, try), 10*took)); err != nil {
			return nil, err
		}
	}
}
