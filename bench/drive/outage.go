package drive

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/bench/wire"
)

// outage measures how long jobs of one queue wait for their handlers, before and while everything that died in another
// queue is restored at full pace.
func outage(ctx context.Context, r *run) (*wire.Figures, error) {
	front, ok := r.system.(Fronted)
	if !ok {
		return nil, errors.New("this system cannot do this")
	}
	jobs, disturb, err := r.disturbance(ctx)
	if err != nil {
		return nil, err
	}
	r.ledger = newLedger()
	visits, seen := newLedger(), newClocks()
	h := r.handler()
	h.FrontOnly = !r.task.Serve
	h.Front = func(n int) {
		seen.start(n)
		visits.mark(n)
	}
	var before, during []float64
	err = r.working(ctx, h, func() (err error) {
		next := 0
		measure := func(over func() bool) ([]float64, error) {
			inserts, _, err := pace(ctx, front.InsertFront, next, r.task.Rate, over)
			next += len(inserts)
			if err == nil {
				err = visits.await(ctx, int64(next))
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

// disturbance prepares what runs beside the foreground: the restore of so many jobs or, as a control, a busy backend.
func (r *run) disturbance(ctx context.Context) (jobs int, disturb func() error, err error) {
	if r.task.Burn > 0 {
		return 0, func() error {
			_, err := r.pool.Exec(ctx, fmt.Sprintf(burnSQL, r.task.Burn))
			return err
		}, nil
	}
	restorer, ok := r.system.(Restorer)
	if !ok {
		return 0, nil, errors.New("this system restores nothing")
	}
	jobs, err = r.doom(ctx)
	return jobs, func() error {
		if err := r.restoreAll(ctx, restorer, jobs); err != nil || !r.task.Serve {
			return err
		}
		return r.ledger.await(ctx, int64(jobs))
	}, err
}
