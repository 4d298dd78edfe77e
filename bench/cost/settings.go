package cost

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// trees puts the jobs under parents, each of which has the given number.
func trees(children int) setting { return func(t *trial) { t.perTree = children } }

func oneTree(t *trial) { t.perTree = t.jobs }

func fanOuts(children int) setting { return func(t *trial) { t.perTree, t.fanOut = children, true } }

// heldKeys adds as many children again to each fan-out, which are skipped because other jobs hold their dedup keys.
func heldKeys(t *trial) {
	for n := range t.jobs {
		key := tree.Dedup("held " + strconv.Itoa(n))
		t.duplicates = append(t.duplicates, tree.New(other{}, tree.Queue("unserved"), key, tree.OnDuplicate(tree.Skip)))
	}
	t.prepare = append(t.prepare, func(ctx context.Context) error {
		_, err := t.client.InsertMany(ctx, t.duplicates...)
		return err
	})
}

// perJob gives each job an option that depends on its number.
func perJob(option func(n int) tree.Option) setting {
	return func(t *trial) { t.options = append(t.options, option) }
}

// keys gives the jobs one of count keys, in turn.
func keys(option func(string) tree.Option, count int) setting {
	return perJob(func(n int) tree.Option { return option(strconv.Itoa(n % count)) })
}

func ownKeys(option func(string) tree.Option) setting {
	return func(t *trial) { keys(option, t.jobs)(t) }
}

func onJobs(options ...tree.Option) setting {
	return func(t *trial) {
		for _, option := range options {
			perJob(func(int) tree.Option { return option })(t)
		}
	}
}

func onParents(options ...tree.Option) setting {
	return func(t *trial) { t.parentOptions = append(t.parentOptions, options...) }
}

// then makes each handler call do after its work.
func then(do func(ctx context.Context, j *job) error) setting {
	return func(t *trial) {
		work := t.handler
		t.handler = func(ctx context.Context, j *job) (any, error) {
			result, err := work(ctx, j)
			if err != nil {
				return nil, err
			}
			return result, do(ctx, j)
		}
	}
}

// stored changes something in the database before the jobs are inserted.
func stored(do func(ctx context.Context, s *store.Store) error) setting {
	return func(t *trial) {
		t.prepare = append(t.prepare, func(ctx context.Context) error { return do(ctx, t.client.Store()) })
	}
}

// leaves verifies that each job leaves one of the rows.
func leaves(rows string) setting {
	return func(t *trial) {
		t.verify = append(t.verify, func(ctx context.Context) error { return t.checkCount(ctx, t.jobs, rows) })
	}
}

// atMost verifies that no more than limit jobs with one key run at once. Job n's key is at most n.
func atMost(limit int, key func(n int) int) setting {
	return func(t *trial) {
		running, work := make([]atomic.Int64, t.jobs), t.handler
		t.handler = func(ctx context.Context, j *job) (any, error) {
			count := &running[key(j.Args.N)]
			defer count.Add(-1)
			if now := count.Add(1); now > int64(limit) {
				return nil, fmt.Errorf("%d jobs run under a limit of %d", now, limit)
			}
			return work(ctx, j)
		}
	}
}

func treeLimit(limit int) setting {
	return func(t *trial) {
		all(onParents(tree.MaxRunning(limit)), atMost(limit, func(n int) int { return n / t.perTree }))(t)
	}
}

// setLimits sets the limit of the keys below count.
func setLimits(count int, limit store.Limit) setting {
	return stored(func(ctx context.Context, s *store.Store) error {
		return each(ctx, count, func(ctx context.Context, n int) error { return s.SetLimit(ctx, strconv.Itoa(n), limit, actor()) })
	})
}

// keyLimits spreads the jobs over 300 keys with a limit of 5. The key changes after each run of adjacent jobs.
func keyLimits(adjacent int) setting {
	const count, limit = 300, 5
	key := func(n int) int { return n / adjacent % count }
	return all(setLimits(count, store.Limit{MaxRunning: limit}), atMost(limit, key),
		perJob(func(n int) tree.Option { return tree.Limit(strconv.Itoa(key(n))) }))
}

// writes creates the table for [trial.write].
func writes(t *trial) {
	t.prepare = append(t.prepare, func(ctx context.Context) error {
		_, err := t.pool.Exec(ctx, "CREATE TABLE written (n integer)")
		return err
	})
	leaves("written")(t)
}

// write inserts a row for job n, and calls last in the same transaction.
func (t *trial) write(ctx context.Context, n int, last func(pgx.Tx) error) error {
	return pgx.BeginFunc(ctx, t.pool, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "INSERT INTO written VALUES ($1)", n); err != nil {
			return err
		}
		return last(tx)
	})
}

func completeTx(t *trial) {
	then(func(ctx context.Context, j *job) error {
		return t.write(ctx, j.Args.N, func(tx pgx.Tx) error { return engine.CompleteTx[any](ctx, tx, nil) })
	})(t)
}

func plainTx(t *trial) {
	then(func(ctx context.Context, j *job) error {
		return t.write(ctx, j.Args.N, func(pgx.Tx) error { return nil })
	})(t)
}

type fanOutFunc func(ctx context.Context, p parent, children []*tree.Node) error

// writePage inserts a row for each child of p, and calls last in the same transaction.
func (t *trial) writePage(ctx context.Context, p parent, last func(pgx.Tx) error) error {
	return pgx.BeginFunc(ctx, t.pool, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "INSERT INTO written SELECT generate_series($1::integer, $2::integer - 1)", p.From, p.To); err != nil {
			return err
		}
		return last(tx)
	})
}

func fanOutTx(t *trial) {
	t.addChildren = func(ctx context.Context, p parent, children []*tree.Node) error {
		return t.writePage(ctx, p, func(tx pgx.Tx) error { return engine.FanOutTx(ctx, tx, children...) })
	}
}

func fanOutAfterTx(t *trial) {
	t.addChildren = func(ctx context.Context, p parent, children []*tree.Node) error {
		if err := t.writePage(ctx, p, func(pgx.Tx) error { return nil }); err != nil {
			return err
		}
		return engine.FanOut(children...)
	}
}

// serves makes the worker serve a queue, with the given number of slots.
func serves(queue string, count int) setting {
	return func(t *trial) { t.workerConfig.Queues[queue] = engine.QueueConfig{MaxRunning: count} }
}

// uneven varies the handlers' durations, so that their jobs do not end together.
func uneven(t *trial) { t.uneven = true }

// largeArgs gives each job 64 KB of args, and inserts 100 jobs at a time.
func largeArgs(t *trial) { t.padding, t.batch = drive.NewPadding(64<<10), 100 }

// timedInserts inserts the jobs on the clock.
func timedInserts(t *trial) { t.load, t.feed = nothing, t.load }

// fewer divides the number of jobs, on a side that is too slow for all of them.
func fewer(divisor int) setting { return func(t *trial) { t.jobs = max(t.jobs/divisor, 1) } }
