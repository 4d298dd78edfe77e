package drive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/bench/wire"
)

const (
	// insertBatch is how many jobs go in at once before the clock starts.
	insertBatch = 5_000
	// stuckAfter is how long no job may run while some are left.
	stuckAfter = time.Minute
)

// run is one measurement.
type run struct {
	task    wire.Task
	variant Variant
	system  System
	pool    *pgxpool.Pool // nil for a peer on Redis
	*session
	ledger *ledger
}

// open prepares a peer on the task's store. The caller closes the run.
func open(ctx context.Context, v Variant, task wire.Task, s *session) (*run, error) {
	r := &run{task: task, variant: v, session: s, ledger: newLedger()}
	if !v.Redis {
		config, err := pgxpool.ParseConfig(task.Database)
		if err != nil {
			return nil, err
		}
		config.MaxConns = int32(cmp.Or(v.Connections, task.Connections))
		if r.pool, err = pgxpool.NewWithConfig(ctx, config); err != nil {
			return nil, err
		}
	}
	system, err := v.Open(ctx, Env{Task: task, Pool: r.pool})
	if err != nil {
		r.close()
		return nil, fmt.Errorf("prepare: %w", err)
	}
	r.system = system
	return r, nil
}

func (r *run) close() {
	if r.system != nil {
		r.system.Close()
	}
	if r.pool != nil {
		r.pool.Close()
	}
}

// handler notes what runs.
func (r *run) handler() Handler {
	return Handler{Run: func(n int) error {
		r.ledger.mark(n)
		return nil
	}, Gather: r.gather}
}

// insert puts in all jobs of the task that stand alone, numbered from first on, and says how many a second.
func (r *run) insert(ctx context.Context, first int) (perSecond float64, err error) {
	began, end := time.Now(), first+r.task.Jobs
	for n := first; n < end; n += insertBatch {
		if err := r.system.Insert(ctx, n, min(n+insertBatch, end)); err != nil {
			return 0, fmt.Errorf("insert: %w", err)
		}
	}
	return float64(r.task.Jobs) / time.Since(began).Seconds(), nil
}

// settled returns when so many jobs have run and the store has none left.
func (r *run) settled(ctx context.Context, jobs int) error {
	_, err := r.timeSettled(ctx, jobs, time.Now())
	return err
}

// timeSettled is settled, and returns the seconds from began to the start of the check that found no job left.
func (r *run) timeSettled(ctx context.Context, jobs int, began time.Time) (float64, error) {
	if err := r.ledger.await(ctx, int64(jobs)); err != nil {
		return 0, err
	}
	limit := time.Now().Add(stuckAfter)
	for pause := time.Millisecond; ; pause = min(2*pause, 16*time.Millisecond) {
		busy, took, err := r.check(ctx, began)
		if err != nil || !busy {
			return took, err
		}
		if time.Now().After(limit) {
			return 0, errors.New("every job has run, but not all have ended after a minute")
		}
		if err := wait(ctx, pause); err != nil {
			return 0, err
		}
	}
}

// check asks whether jobs are left, and returns the seconds from began to the question. The answer is about that moment,
// however long the store takes to find it.
func (r *run) check(ctx context.Context, began time.Time) (busy bool, seconds float64, err error) {
	if r.pool != nil {
		// The wait for a connection stays on the clock: the last jobs may be ahead in that line.
		conn, err := r.pool.Acquire(ctx)
		if err != nil {
			return false, 0, fmt.Errorf("wait for a connection: %w", err)
		}
		conn.Release()
	}
	seconds = time.Since(began).Seconds()
	if busy, err = r.system.Busy(ctx); err != nil {
		return false, 0, fmt.Errorf("ask whether jobs are left: %w", err)
	}
	return busy, seconds, nil
}

// wait is a sleep that ends with ctx.
func wait(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// stopTime is how long a worker has to stop after its run.
const stopTime = 20 * time.Second

// working calls do while a worker runs. What the worker says when it stops matters only if something went wrong: the
// jobs of a good run have ended.
func (r *run) working(ctx context.Context, h Handler, do func() error) error {
	stop, err := r.system.Work(ctx, h)
	if err != nil {
		return fmt.Errorf("start a worker: %w", err)
	}
	err = do()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTime)
	defer cancel()
	if stopped := stop(ctx); err != nil {
		return errors.Join(err, stopped)
	}
	return nil
}
