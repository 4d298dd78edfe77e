package schedule

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/tree"
)

const (
	// releaseRuns is the most runs that one transaction examines. Their steps cannot settle until it ends, and those that it
	// releases cannot start, so it must be short.
	releaseRuns = 16
	// A run that is locked, or whose examination fails, is tried again after these delays.
	lockedRunDelay = time.Second
	failedRunDelay = 5 * time.Second
)

// ReleaseNeeds is [Runner.TryReleaseNeeds], except that it waits a few seconds for another releaser.
func (r *Runner) ReleaseNeeds(ctx context.Context) error {
	for range 200 {
		if err := r.TryReleaseNeeds(ctx); !errors.Is(err, needs.ErrBusy) {
			return err
		}
		if err := backoff.Sleep(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// TryReleaseNeeds starts the steps whose needs are met and ends those that have timed out, in all schedules, until no work is left.
// After a failure it takes smaller batches, until it has found the run to postpone. Errors: [needs.ErrBusy].
func (r *Runner) TryReleaseNeeds(ctx context.Context) error {
	var failure error
	for limit := releaseRuns; ; {
		roots, err := r.releaseBatch(ctx, limit)
		switch {
		case err == nil && len(roots) == 0:
			return failure
		case err == nil:
			limit = min(2*limit, releaseRuns)
		case len(roots) == 0 || ctx.Err() != nil:
			return fmt.Errorf("release steps with needs: %w", r.DB.ExplainMissing(err))
		case len(roots) > 1:
			limit = max(len(roots)/8, 1)
		default:
			delay := lockedRunDelay
			if !pgdb.IsLockTimeout(err) {
				delay = failedRunDelay
				failure = fmt.Errorf("release the steps of tree %d: %w", roots[0], err)
			}
			if err := needs.Postpone(ctx, r.DB, roots[0], delay); err != nil {
				return errors.Join(failure, err)
			}
		}
	}
}

// releaseOptions ends a wait for a lock before a deadlock would. The commit need not wait for the disk: if it is lost, so is the
// deletion of its checks.
func releaseOptions() pgdb.TxOptions {
	o := txOptions()
	o.Commit = pgdb.AsyncCommit
	o.Set += `, set_config('lock_timeout', '200ms', true)`
	return o
}

// releaseBatch examines up to limit runs in one transaction, and returns them, also with an error.
func (r *Runner) releaseBatch(ctx context.Context, limit int) ([]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	var batch needs.Batch
	var ending []int64
	var turns *turnChanges
	err := pgdb.Pipeline(ctx, r.DB, releaseOptions(), func(tx pgdb.Tx) (err error) {
		if batch, err = needs.Take(ctx, r.DB, tx, limit); err != nil || len(batch.Roots) == 0 {
			return err
		}
		if turns, err = followTurns(ctx, r.DB, tx, batch.Roots); err != nil {
			return err
		}
		if ending, err = batch.Release(ctx, r.DB, tx); err != nil {
			return err
		}
		return turns.update(ctx, r.DB, tx)
	})
	if err != nil || len(batch.Roots) == 0 {
		return batch.Roots, err
	}
	r.passOn(ctx, turns)
	for _, root := range ending {
		_, _ = control.Cascade(ctx, r.DB, tree.ID(root)) // a reaper finishes whatever is left
	}
	return batch.Roots, nil
}
