package cost

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/bench/wire"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// action is a part of a trial.
type action = func(ctx context.Context) error

// trial is one run of one side of a case.
type trial struct {
	// Settings change these.
	jobs           int
	sleep          time.Duration
	uneven         bool                      // handlers take from half to one and a half times that
	padding        drive.Padding             // of the args
	batch          int                       // jobs in one insert
	perTree        int                       // jobs under each parent; 0: they have none
	fanOut         bool                      // the parents' handlers add the jobs
	addChildren    fanOutFunc                // replaces their FanOut, unless it is nil
	duplicates     []*tree.Node              // for each job of a fan-out, a sibling whose dedup key is held
	options        []func(n int) tree.Option // of job n
	parentOptions  []tree.Option
	clientConfig   engine.ClientConfig
	workerConfig   engine.WorkerConfig
	handlerOptions []engine.HandlerOption
	handler        handler                                          // of each job
	register       func(*engine.Registry) error                     // registers it
	prepare        []action                                         // before the jobs are inserted
	load           action                                           // inserts them, off the clock
	feed           action                                           // runs beside the worker, on the clock
	background     action                                           // the same, but must last until it is cancelled; nil: none
	measure        func(ctx context.Context) (*wire.Figures, error) // the measured part
	verify         []action                                         // after the worker has stopped

	task      wire.Task
	pool      *pgxpool.Pool
	mark      drive.Mark
	profiles  string
	client    *engine.Client
	fail      context.CancelCauseFunc   // ends the trial
	runs      []atomic.Int32            // of each job
	ran       atomic.Int64              // their sum
	finalized atomic.Int64              // parents
	slept     atomic.Int64              // nanoseconds, in all handlers
	began     time.Time                 // of the measured part
	first     atomic.Pointer[time.Time] // see startClock
	backlog   backlog
}

func newTrial(c Case, env drive.Env, mark drive.Mark) *trial {
	t := &trial{jobs: env.Task.Jobs, sleep: c.Sleep, batch: insertBatch, task: env.Task, pool: env.Pool, mark: mark}
	t.workerConfig.Queues = map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: slots}}
	t.handler, t.register, t.load, t.feed, t.measure = t.work, t.registerSingle, t.insert, nothing, t.drain
	side := c.with
	if env.Task.Variant == wire.Without {
		side = c.without
	}
	all(c.both, side)(t)
	t.runs = make([]atomic.Int32, t.jobs)
	return t
}

func nothing(context.Context) error { return nil }

func actor() store.By { return store.By{Actor: "bench"} }

func (t *trial) run(ctx context.Context) (figures *wire.Figures, err error) {
	if t.client, err = engine.NewClient(t.pool, t.clientConfig); err != nil {
		return nil, err
	}
	defer t.client.Close(ctx) //nolint:errcheck // every insert has returned
	ctx, t.fail = context.WithCancelCause(ctx)
	defer t.fail(nil)
	measure := func(ctx context.Context) (err error) {
		figures, err = t.measure(ctx)
		return err
	}
	for _, actions := range [][]action{t.prepare, {t.load, t.warmUp, measure, t.checkInvariants}, t.verify} {
		for _, do := range actions {
			if err := errors.Join(do(ctx), context.Cause(ctx)); err != nil {
				return nil, err
			}
		}
	}
	return figures, nil
}

// analyzeSQL leaves out the system's catalogs, which take longer than the rest.
const analyzeSQL = `DO $$ BEGIN
	EXECUTE (SELECT 'ANALYZE ' || string_agg(relid::regclass::text, ', ') FROM pg_stat_user_tables);
END $$`

// warmUp updates the statistics, and opens the pool's connections.
func (t *trial) warmUp(ctx context.Context) error {
	if _, err := t.pool.Exec(ctx, analyzeSQL); err != nil {
		return err
	}
	return each(ctx, Connections, func(ctx context.Context, _ int) error {
		_, err := t.pool.Exec(ctx, "SELECT pg_sleep(0.03), (SELECT max(id) FROM coppice.jobs)")
		return err
	})
}

// each calls do with the numbers below count, from as many goroutines as there are slots.
func each(ctx context.Context, count int, do func(ctx context.Context, n int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(slots)
	for n := range count {
		group.Go(func() error { return do(ctx, n) })
	}
	return group.Wait()
}

// measured runs do as the measured part.
func (t *trial) measured(ctx context.Context, do action) error {
	if t.profiles != "" {
		file, err := os.Create(filepath.Join(t.profiles, strings.ReplaceAll(t.task.Case, "/", "-")+"-"+t.task.Variant+".pprof"))
		if err != nil {
			return err
		}
		defer file.Close() //nolint:errcheck // pprof reports a short file
		if err := pprof.StartCPUProfile(file); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	if err := t.mark(ctx, wire.Begin); err != nil {
		return err
	}
	t.began = time.Now()
	if err := do(ctx); err != nil {
		return err
	}
	return t.mark(ctx, wire.End)
}

// unfinishedSQL looks for a job of the default queue, with a scan and no locks.
const unfinishedSQL = "SELECT EXISTS (SELECT FROM coppice.jobs WHERE queue = 'default')"

// drain measures the rate at which a worker finishes all jobs.
func (t *trial) drain(ctx context.Context) (figures *wire.Figures, err error) {
	err = t.withWorker(ctx, func(ctx context.Context) (err error) {
		figures, err = t.timeJobs(ctx, unfinishedSQL)
		return err
	})
	if err != nil {
		return nil, err
	}
	return figures, errors.Join(t.checkRuns(), t.checkCount(ctx, 0, "coppice.dead_jobs"))
}

// timeJobs is called when a worker has started. It measures until all jobs have run, and the query finds none unfinished.
func (t *trial) timeJobs(ctx context.Context, unfinished string) (*wire.Figures, error) {
	t.startClock()
	if err := t.feed(ctx); err != nil {
		return nil, err
	}
	if err := await(ctx, &t.ran, t.jobs); err != nil {
		return nil, err
	}
	ended, err := t.awaitNone(ctx, unfinished)
	return rate(t.jobs, ended.Sub(*t.first.Load())), err
}

// startClock records the time of its first call.
func (t *trial) startClock() {
	if t.first.Load() == nil {
		t.first.CompareAndSwap(nil, new(time.Now()))
	}
}

func rate(jobs int, took time.Duration) *wire.Figures {
	return &wire.Figures{Jobs: jobs, Seconds: took.Seconds(), Values: map[string]float64{wire.Rate: float64(jobs) / took.Seconds()}}
}

// await returns when count has reached the given number of jobs.
func await(ctx context.Context, count *atomic.Int64, jobs int) error {
	for count.Load() < int64(jobs) {
		if err := backoff.Sleep(ctx, time.Millisecond); err != nil {
			return fmt.Errorf("%d of %d jobs have run: %w", count.Load(), jobs, err)
		}
	}
	return nil
}

// awaitNone repeats a query until it returns false, and returns the time at which it last had a connection.
func (t *trial) awaitNone(ctx context.Context, sql string) (at time.Time, err error) {
	for {
		var found bool
		err = t.pool.AcquireFunc(ctx, func(conn *pgxpool.Conn) error {
			at = time.Now()
			return conn.QueryRow(ctx, sql).Scan(&found)
		})
		if err != nil || !found {
			return at, err
		}
		if err := backoff.Sleep(ctx, time.Millisecond); err != nil {
			return at, err
		}
	}
}

func (t *trial) checkRuns() error {
	for n := range t.runs {
		if runs := t.runs[n].Load(); runs != 1 {
			return fmt.Errorf("job %d ran %d times", n, runs)
		}
	}
	return nil
}

// checkCount counts rows, which are a table and optionally a WHERE clause.
func (t *trial) checkCount(ctx context.Context, want int, rows string) error {
	var got int
	if err := t.pool.QueryRow(ctx, "SELECT count(*) FROM "+rows).Scan(&got); err != nil {
		return err
	}
	if got != want {
		return fmt.Errorf("%s has %d rows, not %d", rows, got, want)
	}
	return nil
}

func (t *trial) checkInvariants(ctx context.Context) error {
	report, err := t.client.Store().Check(ctx, store.CheckOptions{})
	if err == nil && !report.OK() {
		return errors.New(report.String())
	}
	return err
}
