package drive

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/bench/wire"
)

// outage measures the latency of one queue before and while all dead jobs of another queue are restored at full speed.
func outage(ctx context.Context, r *run) (*wire.Figures, error) {
	front, ok := r.system.(FrontInserter)
	if !ok {
		return nil, errors.New("this system does not support a second queue")
	}
	jobs, disturb, err := r.disturbance(ctx)
	if err != nil {
		return nil, err
	}
	r.ledger = newLedger()
	foreground, seen := newLedger(), newStartTimes()
	h := r.handler()
	h.FrontOnly = !r.task.Serve
	h.Front = func(n int) {
		seen.start(n)
		foreground.mark(n)
	}
	var before, during []float64
	err = r.withWorker(ctx, h, func() (err error) {
		next := 0
		measure := func(over func() bool) ([]float64, error) {
			inserts, _, err := pace(ctx, front.InsertFront, next, r.task.Rate, over)
			next += len(inserts)
			if err == nil {
				err = foreground.await(ctx, int64(next))
			}
			return seen.percentiles(inserts), err
		}
		// The first time opens connections and prepares statements.
		for range 2 {
			if before, err = measure(r.until(time.Now())); err != nil {
				return err
			}
		}
		if err := r.mark(ctx, wire.Begin); err != nil {
			return err
		}
		var over atomic.Bool
		restored := make(chan error, 1)
		go func() {
			defer over.Store(true)
			restored <- disturb()
		}()
		during, err = measure(over.Load)
		if err := errors.Join(err, <-restored); err != nil {
			return err
		}
		return r.mark(ctx, wire.End)
	})
	if err != nil {
		return nil, fmt.Errorf("beside the restore: %w", err)
	}
	return &wire.Figures{Jobs: jobs, Percentiles: during, Values: map[string]float64{
		wire.P50: during[50], wire.P99: during[99], wire.BeforeP99: before[99], wire.Rise: during[99] / max(before[99], 0.001),
	}}, nil
}

// burnSQL keeps one backend computing for some seconds. No tables, no locks.
const burnSQL = `DO $$ BEGIN WHILE clock_timestamp() < now() + interval '%f seconds' LOOP END LOOP; END $$`

// disturbance prepares the background load: the restore of the task's jobs or, as a control, a busy backend.
func (r *run) disturbance(ctx context.Context) (jobs int, disturb func() error, err error) {
	if r.task.Burn > 0 {
		return 0, func() error {
			_, err := r.pool.Exec(ctx, fmt.Sprintf(burnSQL, r.task.Burn))
			return err
		}, nil
	}
	restorer, ok := r.system.(Restorer)
	if !ok {
		return 0, nil, errors.New("this system does not support restores")
	}
	jobs, err = r.makeDead(ctx)
	return jobs, func() error {
		if err := r.restoreAll(ctx, restorer, jobs); err != nil || !r.task.Serve {
			return err
		}
		return r.ledger.await(ctx, int64(jobs))
	}, err
}
