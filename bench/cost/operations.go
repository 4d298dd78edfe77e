package cost

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/coppicehq/coppice/bench/wire"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// operation makes do the measured part, which has no worker.
func operation(do func(*trial, context.Context) error) setting {
	return func(t *trial) {
		t.measure = func(ctx context.Context) (figures *wire.Figures, err error) {
			err = t.measured(ctx, func(ctx context.Context) error {
				err := do(t, ctx)
				figures = rate(t.jobs, time.Since(t.began))
				return err
			})
			return figures, err
		}
	}
}

// deadJobs inserts the jobs as dead letters, which are copies of the first.
func deadJobs(t *trial) {
	t.load = func(ctx context.Context) error { return t.copyDead(ctx, t.node(0), t.jobs-1) }
}

func newRegion() dlq.Edit {
	return dlq.Edit{Fields: []dlq.FieldEdit{{Path: "region", Value: []byte(`"west"`)}}}
}

func editDead(t *trial) {
	all(deadJobs, leaves("coppice.dead_jobs WHERE args ->> 'region' = 'west'"), operation(func(t *trial, ctx context.Context) error {
		_, err := dlq.New(t.client.Store()).EditMany(ctx, actor(), dlq.EditSpec{Filter: dlq.Filter{Queue: tree.DefaultQueue}, Edit: newRegion()})
		return err
	}))(t)
}

func editLive(t *trial) {
	all(leaves("coppice.jobs WHERE args ->> 'region' = 'west'"), operation(func(t *trial, ctx context.Context) error {
		spec := store.JobEditSpec{Filter: storetype.JobFilter{Queues: []string{tree.DefaultQueue}}, Edit: newRegion()}
		_, err := t.client.Store().EditJobs(ctx, spec, actor())
		return err
	}))(t)
}

func retryDead(t *trial) { all(deadJobs, leaves("coppice.jobs"), operation((*trial).retry))(t) }

// otherWorkSQL adds 100,000 completions of unrelated once-only work.
const otherWorkSQL = `INSERT INTO coppice.once_work (due_at, once_ms, done_by, done_in, done_at, name, schedule, period, item, run)
	SELECT now() + interval '1 day', 86400000, -n, -n, now(), md5(n::text), '', '', '', '' FROM generate_series(1, 100000) AS n`

// skipped makes the jobs the once-only children of one fan-out, and runs it once before the measured part.
func skipped(t *trial) {
	all(fanOuts(t.jobs), ownKeys(tree.Dedup), onJobs(tree.OnceFor(time.Hour)), leaves("coppice.history WHERE skipped"))(t)
	t.prepare = append(t.prepare, t.insert, func(ctx context.Context) error {
		mark := t.mark
		t.mark = func(context.Context, string) error { return nil }
		_, ran := t.drain(ctx)
		t.mark = mark
		t.first.Store(nil)
		_, err := t.pool.Exec(ctx, otherWorkSQL)
		return errors.Join(ran, err)
	})
}

// bulkStarts measures the mean time from starting a bulk retry of one job until that job runs. A random pause precedes each, since a reaper
// has a schedule.
func bulkStarts(byCaller bool) setting {
	return func(t *trial) {
		beside(min(t.jobs, maxBulkStarts), wire.Wait, func(t *trial, ctx context.Context) (float64, error) {
			var total time.Duration
			for n := range t.jobs {
				took, err := t.timeBulkStart(ctx, n, byCaller)
				if err != nil {
					return 0, err
				}
				total += took
			}
			return 1_000 * total.Seconds() / float64(t.jobs), nil
		})(t)
	}
}

// maxBulkStarts keeps --jobs from making that case take minutes.
const maxBulkStarts = 8

func (t *trial) timeBulkStart(ctx context.Context, n int, byCaller bool) (time.Duration, error) {
	job, err := t.client.Insert(ctx, t.node(n).With(tree.Delay(time.Hour)))
	if err != nil {
		return 0, err
	}
	if _, err := t.client.DeadLetter(ctx, job.ID, engine.ScopeTree, actor()); err != nil {
		return 0, err
	}
	if err := backoff.Sleep(ctx, rand.N(2*time.Second)); err != nil {
		return 0, err
	}
	began := time.Now()
	if byCaller {
		err = t.retry(ctx)
	} else {
		_, err = t.startRetry(ctx)
	}
	if err == nil {
		err = await(ctx, &t.ran, n+1)
	}
	return time.Since(began), err
}
