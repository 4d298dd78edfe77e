package drive

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/bench/wire"
)

const (
	// steadyBatch is how many jobs a producer of batches inserts at once.
	steadyBatch = 1_000
	// backlog is the number of waiting jobs at which producers pause.
	backlog = 10_000
	// analyzeAfter is how long the load runs before the tables are analyzed. Autovacuum would take up to a minute.
	analyzeAfter = 250 * time.Millisecond
)

// steady measures the end-to-end rate with producers and workers running together.
func steady(ctx context.Context, r *run) (*wire.Figures, error) {
	single, ok := r.system.(SingleInserter)
	if r.task.Producers > 0 && !ok {
		return nil, errors.New("this system does not support single inserts")
	}
	if err := r.mark(ctx, wire.Begin); err != nil {
		return nil, err
	}
	var took float64
	var inserted int
	var perSecond []int
	err := r.withWorker(ctx, r.handler(), func() (err error) {
		began := time.Now()
		watch := r.ledger.watch(ctx)
		var analysis errgroup.Group
		analysis.Go(func() error {
			if err := wait(ctx, analyzeAfter); err != nil {
				return err
			}
			return r.updateStatistics(ctx)
		})
		inserted, err = r.produce(ctx, single, 0, began.Add(time.Duration(r.task.Seconds*float64(time.Second))))
		perSecond = watch()
		if err = errors.Join(err, analysis.Wait()); err == nil {
			took, err = r.timeDrained(ctx, inserted, began)
		}
		if err != nil {
			return err
		}
		return r.mark(ctx, wire.End)
	})
	if err != nil {
		return nil, err
	}
	return &wire.Figures{Jobs: inserted, Seconds: took, PerSecond: perSecond, Values: map[string]float64{
		wire.Rate: float64(inserted) / took, wire.Repeats: float64(r.ledger.repeats.Load()),
	}}, nil
}

// produce inserts jobs, numbered from first, until the given time, and returns the next number.
func (r *run) produce(ctx context.Context, single SingleInserter, first int, until time.Time) (int, error) {
	var next atomic.Int64
	next.Store(int64(first))
	insert, step := r.system.Insert, steadyBatch
	if r.task.Producers > 0 {
		insert = func(ctx context.Context, n, _ int) error { return single.InsertOne(ctx, n) }
		step = 1
	}
	group, ctx := errgroup.WithContext(ctx)
	for range max(r.task.Producers, 1) {
		group.Go(func() error {
			for time.Now().Before(until) {
				if r.task.Workload == wire.Steady && next.Load()-r.ledger.ran.Load() > backlog {
					if err := wait(ctx, time.Millisecond); err != nil {
						return err
					}
					continue
				}
				to := int(next.Add(int64(step)))
				if err := insert(ctx, to-step, to); err != nil {
					return fmt.Errorf("insert: %w", err)
				}
			}
			return nil
		})
	}
	err := group.Wait()
	return int(next.Load()), err
}

// watch counts the jobs that run in each second, until the returned function is called.
func (l *ledger) watch(ctx context.Context) func() []int {
	var perSecond []int
	ctx, cancel := context.WithCancel(ctx)
	var done sync.WaitGroup
	done.Go(func() {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for last := int64(0); ; {
			select {
			case <-tick.C:
				ran := l.ran.Load()
				perSecond = append(perSecond, int(ran-last))
				last = ran
			case <-ctx.Done():
				return
			}
		}
	})
	return func() []int {
		cancel()
		done.Wait()
		return perSecond
	}
}
