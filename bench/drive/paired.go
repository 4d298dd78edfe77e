package drive

import (
	"context"
	"slices"
)

// paired returns the drain rate in the run's database as a share of that in an empty one. A machine's speed drifts too
// much between two runs to show a difference of 10%, so short drains alternate between the two databases.
func (r *run) paired(ctx context.Context) (float64, error) {
	task := r.task
	task.Database = task.Control
	control, err := open(ctx, r.variant, task, r.session, nil)
	if err != nil {
		return 0, err
	}
	defer control.close()
	sides := [2]*run{r, control}
	for _, side := range sides {
		// The measured drain has left dead rows on one side only.
		if _, err := side.pool.Exec(ctx, "VACUUM"); err != nil {
			return 0, err
		}
		// This opens connections and prepares statements.
		if _, err := side.timeDrain(ctx, task.PairJobs/5); err != nil {
			return 0, err
		}
	}
	return alternate(task.Pairs, func(side int) (float64, error) { return sides[side].timeDrain(ctx, task.PairJobs) })
}

// alternate times two sides in the order 01 10 01 and so on, so that a drift favors neither. It returns the median, over
// at least one pair, of side 0's speed as a share of side 1's.
func alternate(pairs int, seconds func(side int) (float64, error)) (_ float64, err error) {
	ratios := make([]float64, pairs)
	for i := range ratios {
		var took [2]float64
		for _, side := range []int{i % 2, 1 - i%2} {
			if took[side], err = seconds(side); err != nil {
				return 0, err
			}
		}
		ratios[i] = took[1] / took[0]
	}
	slices.Sort(ratios)
	return (ratios[(pairs-1)/2] + ratios[pairs/2]) / 2, nil
}

// timeDrain inserts jobs and times their drain. It is outside the measured part, so it adds nothing to the run's costs.
func (r *run) timeDrain(ctx context.Context, jobs int) (seconds float64, err error) {
	lap := *r
	lap.task.Jobs, lap.ledger = jobs, newLedger()
	if _, err := lap.insert(ctx, 0); err != nil {
		return 0, err
	}
	if err := lap.updateStatistics(ctx); err != nil {
		return 0, err
	}
	err = lap.withWorker(ctx, lap.handler(), func() (err error) {
		seconds, err = lap.timeDrained(ctx, jobs, lap.ledger.startClock())
		return err
	})
	return seconds, err
}
