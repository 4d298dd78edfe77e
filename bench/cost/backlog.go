package cost

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/bench/wire"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// backlog is other work in the queue, which a trial does not wait for.
type backlog struct {
	size    int
	sleep   time.Duration
	present bool // on this side of the case
	seen    sync.Map
	ran     atomic.Int64
}

// other is a job of the backlog.
type other struct{}

// Kind returns the job's kind.
func (other) Kind() string { return "other" }

func (t *trial) handleOther(_ context.Context, j *engine.Job[other]) (engine.None, error) {
	if _, again := t.backlog.seen.LoadOrStore(j.ID, true); again {
		t.fail(fmt.Errorf("job %d of the backlog ran twice", j.ID))
	}
	time.Sleep(t.backlog.sleep) // it stands for the handler's work
	t.backlog.ran.Add(1)
	return engine.None{}, nil
}

// beside makes the case's size that of the backlog. The trial has the given number of jobs, and its result comes from measure.
func beside(jobs int, name string, measure func(*trial, context.Context) (float64, error)) setting {
	return func(t *trial) {
		t.backlog.size, t.backlog.sleep, t.jobs, t.load = t.jobs, t.sleep, jobs, nothing
		leaves("coppice.history WHERE kind = 'item' AND state = 'completed'")(t)
		t.measure = func(ctx context.Context) (*wire.Figures, error) {
			var value float64
			err := t.withWorker(ctx, func(ctx context.Context) (err error) {
				value, err = measure(t, ctx)
				return err
			})
			if err != nil {
				return nil, err
			}
			return &wire.Figures{Values: map[string]float64{name: value}}, t.checkRuns()
		}
	}
}

// awaitBacklog returns when the worker is busy with the backlog, if there is one.
func (t *trial) awaitBacklog(ctx context.Context) error {
	if !t.backlog.present {
		return nil
	}
	return await(ctx, &t.backlog.ran, min(3*slots, t.backlog.size))
}

// timeTrees inserts each tree when the one before has ended, and returns their mean time from the insert to the finalizer.
func (t *trial) timeTrees(ctx context.Context) (float64, error) {
	if err := t.awaitBacklog(ctx); err != nil {
		return 0, err
	}
	began, count := time.Now(), t.jobs/t.perTree
	for i := range count {
		if _, err := t.client.Insert(ctx, t.root(i*t.perTree)); err != nil {
			return 0, err
		}
		if err := await(ctx, &t.finalized, i+1); err != nil {
			return 0, err
		}
	}
	return 1_000 * time.Since(began).Seconds() / float64(count), nil
}

// timeFirst returns the time from the worker's start to that of the first job.
func (t *trial) timeFirst(ctx context.Context) (float64, error) {
	if err := await(ctx, &t.ran, t.jobs); err != nil {
		return 0, err
	}
	return 1_000 * t.first.Load().Sub(t.began).Seconds(), nil
}

// rateOfOwn returns the rate of the trial's own jobs, from the worker's start.
func (t *trial) rateOfOwn(ctx context.Context) (float64, error) {
	err := await(ctx, &t.ran, t.jobs)
	return float64(t.jobs) / time.Since(t.began).Seconds(), err
}

// timeStarts inserts the jobs one at a time, at random moments, and returns their mean time from the insert to the handler.
func (t *trial) timeStarts(ctx context.Context) (float64, error) {
	if err := t.awaitBacklog(ctx); err != nil {
		return 0, err
	}
	var total time.Duration
	for n := range t.jobs {
		if err := backoff.Sleep(ctx, rand.N(t.sleep)); err != nil {
			return 0, err
		}
		t.first.Store(nil)
		began := time.Now()
		if _, err := t.client.Insert(ctx, t.node(n)); err != nil {
			return 0, err
		}
		if err := await(ctx, &t.ran, n+1); err != nil {
			return 0, err
		}
		total += t.first.Load().Sub(began)
	}
	return 1_000 * total.Seconds() / float64(t.jobs), nil
}

// shareOfSlots inserts the jobs, and returns the share of the slots' time that they get until the last has run.
func (t *trial) shareOfSlots(ctx context.Context) (float64, error) {
	if err := errors.Join(t.awaitBacklog(ctx), t.insert(ctx)); err != nil {
		return 0, err
	}
	began := time.Now()
	err := await(ctx, &t.ran, t.jobs)
	return float64(t.slept.Load()) / float64(time.Since(began)) / slots, err
}

func fair(queue string) setting {
	return stored(func(ctx context.Context, s *store.Store) error {
		_, err := s.SetQueueFair(ctx, queue, true, actor())
		return err
	})
}

func (t *trial) addBacklog(insert action) {
	t.backlog.present, t.prepare = true, append(t.prepare, insert)
}

func others(count int, options ...tree.Option) []*tree.Node {
	nodes := make([]*tree.Node, count)
	for i := range nodes {
		nodes[i] = tree.New(other{}, options...)
	}
	return nodes
}

// largeTree makes the backlog one tree.
func largeTree(t *trial) {
	t.addBacklog(func(ctx context.Context) error {
		_, err := t.client.Stream(ctx, tree.NewGroup(), func(yield func(*tree.Node, error) bool) {
			for range t.backlog.size {
				if !yield(tree.New(other{}), nil) {
					return
				}
			}
		})
		return err
	})
}

// largeTenant makes the backlog the independent jobs of one tenant.
func largeTenant(sleep time.Duration, options ...tree.Option) setting {
	return func(t *trial) {
		t.backlog.sleep = sleep
		t.addBacklog(func(ctx context.Context) error {
			_, err := t.client.InsertMany(ctx, others(t.backlog.size, append(options, tree.Share("large"))...)...)
			return err
		})
	}
}

// deadTreeSize is the number of jobs without children in each dead tree.
const deadTreeSize = 10

// copyDeadSQL adds $1 copies of the only dead tree, with ids in steps of 100. It scans the table once, and takes no locks.
const copyDeadSQL = `WITH original AS MATERIALIZED (SELECT d, id, root_id, parent_id FROM coppice.dead_jobs AS d)
	INSERT INTO coppice.dead_jobs SELECT copy.*
	FROM generate_series(100, 100 * $1::bigint, 100) AS step, original,
		jsonb_populate_record(d, jsonb_build_object('id', id + step, 'root_id', root_id + step, 'parent_id', parent_id + step)) AS copy`

// deadTrees fills the dead-letter queue with the backlog.
func (t *trial) deadTrees(ctx context.Context) error {
	return t.copyDead(ctx, tree.NewGroup().Add(others(deadTreeSize)...), (t.backlog.size-1)/deadTreeSize)
}

// copyDead adds a dead tree and copies of it, because failing each job would take minutes.
func (t *trial) copyDead(ctx context.Context, original *tree.Node, copies int) error {
	root, err := t.client.Insert(ctx, original)
	if err != nil {
		return err
	}
	if _, err := t.client.DeadLetter(ctx, root.ID, engine.ScopeTree, actor()); err != nil {
		return err
	}
	if _, err := t.pool.Exec(ctx, copyDeadSQL, copies); err != nil {
		return err
	}
	_, err = t.pool.Exec(ctx, "SELECT setval('coppice.job_ids', max(id)) FROM coppice.dead_jobs; ANALYZE coppice.dead_jobs")
	return err
}

func (t *trial) startRetry(ctx context.Context) (*dlq.Bulk, error) {
	return dlq.New(t.client.Store()).Start(ctx, actor(), dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{Queue: tree.DefaultQueue}})
}

// retry does what "coppice dlq retry --queue default" does.
func (t *trial) retry(ctx context.Context) error {
	bulk, err := t.startRetry(ctx)
	if err == nil {
		_, err = dlq.New(t.client.Store()).Run(ctx, bulk.ID, nil)
	}
	return err
}

// afterRetry makes the backlog the jobs that a bulk retry has restored.
func afterRetry(t *trial) {
	t.addBacklog(t.deadTrees)
	t.prepare = append(t.prepare, t.retry, func(ctx context.Context) error { return t.checkCount(ctx, 0, "coppice.dead_jobs") })
}

// duringRetry makes it the jobs that one is restoring.
func duringRetry(t *trial) {
	t.addBacklog(t.deadTrees)
	t.background = t.retry
}
