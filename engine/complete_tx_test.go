package engine_test

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const insertEffect = `INSERT INTO effects (job, attempt) VALUES ($1, $2)`

// txFixture runs jobs whose handlers write to the table effects, which has no unique constraint.
type txFixture struct {
	*fixture
	worker   *engine.Worker
	handlers sync.Map // by task.N
	last     int
	warnings strings.Builder             // read only after the worker has stopped
	hooked   map[engine.Status][]tree.ID // likewise
}

type txHandler func(ctx context.Context, job *engine.JobInfo) (any, error)

func newTxFixture(t *testing.T, config engine.WorkerConfig) *txFixture {
	t.Helper()
	k := &txFixture{fixture: newFixture(t), hooked: map[engine.Status][]tree.ID{}}
	k.start(config)
	return k
}

// start registers the handlers, and starts the worker.
func (k *txFixture) start(config engine.WorkerConfig) {
	k.exec(`CREATE TABLE effects (job bigint, attempt integer)`)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		h, _ := k.handlers.Load(job.Args.N)
		return h.(txHandler)(ctx, job.JobInfo)
	})
	k.onRoll(func(ctx context.Context, job *engine.Job[roll], kids *engine.Children) (any, error) {
		total := 0
		for kid, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return nil, err
			}
			total += kid.Value
		}
		return nil, k.commit(ctx, job.JobInfo, total)
	})
	k.AddHooks(engine.Hooks{OnOutcome: func(o engine.Outcome) { k.hooked[o.Status] = append(k.hooked[o.Status], o.Job.ID) }})
	config.Backoff, config.PollInterval = fast(), time.Minute // so that only wake-ups start jobs
	config.Logger = slog.New(slog.NewTextHandler(&k.warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
	k.worker = k.work(config)
}

func (k *txFixture) node(h txHandler, options ...tree.Option) *tree.Node {
	k.last++
	k.handlers.Store(k.last, h)
	return tree.New(task{k.last}, options...)
}

// open begins a transaction and writes the attempt's effect.
func (k *txFixture) open(job *engine.JobInfo, level pgx.TxIsoLevel) pgx.Tx {
	tx, err := k.db.Pool.BeginTx(context.Background(), pgx.TxOptions{IsoLevel: level})
	require.NoError(k.t, err)
	_, err = tx.Exec(context.Background(), insertEffect, job.ID, job.Attempt)
	require.NoError(k.t, err)
	return tx
}

func (k *txFixture) commit(ctx context.Context, job *engine.JobInfo, result int) error {
	tx := k.open(job, "")
	return errors.Join(engine.CompleteTx(ctx, tx, result), tx.Commit(context.Background()))
}

// completing returns a handler that commits the result.
func (k *txFixture) completing(result int) txHandler {
	return func(ctx context.Context, job *engine.JobInfo) (any, error) { return nil, k.commit(ctx, job, result) }
}

// first returns a handler that runs h in the first attempt, and commits the result 2 in the next.
func (k *txFixture) first(h txHandler) txHandler {
	return func(ctx context.Context, job *engine.JobInfo) (any, error) {
		if job.Attempt > 1 {
			return nil, k.commit(ctx, job, 2)
		}
		return h(ctx, job)
	}
}

// requireOnce waits for the job's result, and requires exactly one effect, from the given attempt.
func (k *txFixture) requireOnce(t *testing.T, id tree.ID, result, attempt int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout/2)
	defer cancel()
	got, err := engine.Wait[int](ctx, k.Client, id)
	require.NoError(t, err)
	require.Equal(t, result, got)
	require.Equal(t, []int{attempt}, one[[]int](k.fixture, `SELECT array_agg(attempt) FROM effects WHERE job = $1`, id))
}

// requireCountedOnce stops the worker, and compares its statistics with the history.
func (k *txFixture) requireCountedOnce() {
	k.t.Helper()
	require.NoError(k.t, k.worker.Stop(context.Background()))
	completed := one[[]tree.ID](k.fixture, `SELECT array_agg(id) FROM coppice.history WHERE state = 'completed'`)
	stats, err := k.Store().Stats(k.t.Context(), store.StatsFilter{})
	require.NoError(k.t, err)
	var counted int64
	for _, p := range stats.Points {
		counted += p.Completed
	}
	require.EqualValues(k.t, len(completed), counted)
	require.ElementsMatch(k.t, completed, k.hooked[engine.StatusCompleted])
	rescued := one[[]tree.ID](k.fixture, `SELECT array_agg(job_id) FROM coppice.audit WHERE action = 'rescue'`)
	require.ElementsMatch(k.t, rescued, k.hooked[engine.StatusLost])
	require.LessOrEqual(k.t, strings.Count(k.warnings.String(), "claims were lost"), len(rescued))
	require.NotContains(k.t, k.warnings.String(), "could not")
}

func TestCompleteTxCommitsTheHandlersWritesOnce(t *testing.T) { //nolint:tparallel // the subtests share a worker
	t.Parallel()
	k := newTxFixture(t, engine.WorkerConfig{})
	background := context.Background()
	rescue := func(job *engine.JobInfo) {
		_, err := k.Store().RescueJob(background, job.ID, store.By{Actor: "test"})
		require.NoError(t, err)
		k.Wake(job.Queue)
	}
	// In the cases of attempt 2, the first attempt's writes must not commit.
	for _, c := range []struct {
		name    string
		attempt int
		failure string // of the first attempt
		handler txHandler
	}{
		{"a different result afterwards", 1, "", func(ctx context.Context, job *engine.JobInfo) (any, error) {
			return 99, k.commit(ctx, job, 1)
		}},
		{"an error afterwards", 1, "", func(ctx context.Context, job *engine.JobInfo) (any, error) {
			return nil, errors.Join(k.commit(ctx, job, 1), engine.Fatal(errors.New("too late")))
		}},
		{"a panic afterwards", 1, "", func(ctx context.Context, job *engine.JobInfo) (any, error) {
			panic(k.commit(ctx, job, 1))
		}},
		{"a fan-out afterwards", 1, "", func(ctx context.Context, job *engine.JobInfo) (any, error) {
			return nil, errors.Join(k.commit(ctx, job, 1), engine.FanOut(tree.New(roll{})))
		}},
		{"a second transaction", 1, "", func(ctx context.Context, job *engine.JobInfo) (any, error) {
			assert.NoError(t, k.commit(ctx, job, 1))
			assert.ErrorIs(t, k.commit(ctx, job, 3), engine.ErrClaimLost)
			return nil, nil
		}},
		{"a rollback and a new transaction", 1, "", func(ctx context.Context, job *engine.JobInfo) (any, error) {
			tx := k.open(job, "")
			assert.NoError(t, errors.Join(engine.CompleteTx(ctx, tx, 3), tx.Rollback(ctx)))
			return nil, k.commit(ctx, job, 1)
		}},
		{"a commit after the return", 1, "", func(ctx context.Context, job *engine.JobInfo) (any, error) {
			tx := k.open(job, "")
			context.AfterFunc(ctx, func() { assert.NoError(t, tx.Commit(background)) })
			return nil, engine.CompleteTx(ctx, tx, 1)
		}},
		{"inside a once-only effect", 1, "", func(ctx context.Context, job *engine.JobInfo) (any, error) {
			assert.NoError(t, job.Effect(ctx, engine.Once, "step", func(ctx context.Context) error { return k.commit(ctx, job, 1) }))
			return nil, nil
		}},
		{"a pending cancellation", 1, "", func(ctx context.Context, job *engine.JobInfo) (any, error) {
			_, err := k.Cancel(background, job.ID, store.ScopeJob, store.By{Actor: "test"})
			assert.NoError(t, err)
			<-ctx.Done()
			return nil, k.commit(context.WithoutCancel(ctx), job, 1)
		}},
		{"a released savepoint", 1, "", func(ctx context.Context, job *engine.JobInfo) (any, error) {
			tx := k.open(job, pgx.Serializable)
			return nil, errors.Join(pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error { return engine.CompleteTx(ctx, tx, 1) }), tx.Commit(ctx))
		}},
		{"a savepoint that is rolled back", 2, "did not commit", func(ctx context.Context, _ *engine.JobInfo) (any, error) {
			return 1, pgx.BeginFunc(ctx, k.db.Pool, func(tx pgx.Tx) error {
				_ = pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error { return errors.Join(engine.CompleteTx(ctx, tx, 1), pgdb.ErrRollback) })
				return nil
			})
		}},
		{"nil without a commit", 2, "did not commit", func(ctx context.Context, job *engine.JobInfo) (any, error) {
			tx := k.open(job, "")
			defer tx.Rollback(ctx)
			return 1, engine.CompleteTx(ctx, tx, 1)
		}},
		{"an ignored error from an ended context", 2, "context canceled", func(ctx context.Context, job *engine.JobInfo) (any, error) {
			ctx, cancel := context.WithCancel(ctx)
			cancel()
			assert.ErrorIs(t, k.commit(ctx, job, 1), pgx.ErrTxCommitRollback)
			return 1, nil
		}},
		{"an ignored error from unread rows", 2, "busy", func(ctx context.Context, job *engine.JobInfo) (any, error) {
			tx := k.open(job, "")
			rows, err := tx.Query(ctx, `SELECT generate_series(1, 10)`)
			assert.NoError(t, err)
			assert.Error(t, engine.CompleteTx(ctx, tx, 1))
			rows.Close()
			assert.Error(t, tx.Commit(ctx))
			return 1, nil
		}},
		{"a stale claim, ignored in a savepoint", 2, "took it", func(ctx context.Context, job *engine.JobInfo) (any, error) {
			tx := k.open(job, "")
			rescue(job)
			ctx = context.WithoutCancel(ctx)
			assert.ErrorIs(t, pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error { return engine.CompleteTx(ctx, tx, 1) }), engine.ErrClaimLost)
			assert.ErrorIs(t, tx.Commit(ctx), pgx.ErrTxCommitRollback)
			return nil, nil
		}},
		{"a stale claim that an old snapshot still shows", 2, "took it", func(ctx context.Context, job *engine.JobInfo) (any, error) {
			tx := k.open(job, pgx.RepeatableRead)
			rescue(job)
			ctx = context.WithoutCancel(ctx)
			assert.True(t, pgdb.HasCode(engine.CompleteTx(ctx, tx, 1), "40001"))
			assert.ErrorIs(t, tx.Commit(ctx), pgx.ErrTxCommitRollback)
			return nil, nil
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			id := k.insert(k.node(k.first(c.handler))).ID
			k.await(id, tree.Completed) // Wait would update the row, which a serializable handler would have to retry
			k.requireOnce(t, id, c.attempt, c.attempt)
			failures := k.failures(id)
			require.Len(t, failures, c.attempt-1)
			for _, f := range failures {
				require.Contains(t, f.Error, c.failure)
			}
		})
	}

	t.Run("trees, groups and limits", func(t *testing.T) {
		require.NoError(t, k.Store().SetLimit(t.Context(), "one", store.Limit{MaxRunning: 1}, store.By{Actor: "test"}))
		root := tree.New(roll{})
		for range 3 {
			root.Add(tree.New(roll{}).Add(k.node(k.completing(1), tree.Group("g")), k.node(k.completing(10), tree.Limit("one"))))
		}
		r := k.insert(root)
		k.requireOnce(t, r.ID, 33, 1)
		require.Equal(t, len(r.IDs), one[int](k.fixture, `SELECT count(*) FROM effects WHERE job = ANY ($1)`, r.IDs))
		require.Zero(t, one[int](k.fixture, `SELECT count(*) FROM coppice.results`))
	})

	t.Run("a result that cannot be stored, then a canary", func(t *testing.T) {
		testspeed.Slow(t)
		id := k.insert(k.node(func(ctx context.Context, job *engine.JobInfo) (any, error) {
			tx := k.open(job, "")
			_ = engine.CompleteTx(ctx, tx, "\x00")
			assert.Error(t, tx.Commit(ctx))
			return nil, nil
		})).ID
		require.Equal(t, tree.ReasonBadResult, k.await(id, tree.Dead).Reason)

		k.handlers.Store(k.last, k.completing(1))
		letters := dlq.New(k.Store())
		second := k.insert(k.node(func(context.Context, *engine.JobInfo) (any, error) { return nil, engine.Fatal(errors.New("no")) })).ID
		k.await(second, tree.Dead)
		k.handlers.Store(k.last, k.completing(1))
		spec := dlq.BulkSpec{Kind: dlq.BulkRetry, IDs: []tree.ID{id, second}, Canary: &dlq.Canary{Trees: 1, Within: testTimeout}}
		bulk, err := letters.Start(t.Context(), dlq.By{Actor: "test"}, spec)
		require.NoError(t, err)
		bulk, err = letters.Run(t.Context(), bulk.ID, nil)
		require.NoError(t, err)
		require.Equal(t, dlq.BulkDone, bulk.State, "the canary counts the completion")
		k.requireOnce(t, second, 1, 1)
	})

	for _, driver := range []string{"pgx", "postgres"} {
		t.Run("database/sql with "+driver, func(t *testing.T) {
			db, err := sql.Open(driver, k.db.URL)
			require.NoError(t, err)
			defer func() { require.NoError(t, db.Close()) }()
			const settings = `SELECT string_agg(name || setting, ',' ORDER BY name) FROM pg_settings WHERE name !~ '^(idle_in|plpgsql)'`
			child := k.node(func(ctx context.Context, job *engine.JobInfo) (any, error) {
				ctx = context.WithoutCancel(ctx)
				tx, err := db.BeginTx(ctx, nil)
				require.NoError(t, err)
				_, err = tx.ExecContext(ctx, insertEffect, int64(job.ID), job.Attempt)
				assert.NoError(t, err)
				if job.Attempt == 1 {
					rescue(job)
					assert.ErrorIs(t, engine.CompleteSQLTx(ctx, tx, 1), engine.ErrClaimLost)
					assert.Error(t, tx.Commit())
					return nil, nil
				}
				_, err = tx.ExecContext(ctx,
					`SET LOCAL array_nulls = off; SET LOCAL timezone = 'Asia/Tokyo'; SET LOCAL enable_nestloop = off`)
				var before, after string
				assert.NoError(t, errors.Join(err, tx.QueryRowContext(ctx, settings).Scan(&before), engine.CompleteSQLTx(ctx, tx, 2),
					tx.QueryRowContext(ctx, settings).Scan(&after)))
				assert.Equal(t, before, after)
				return nil, tx.Commit()
			})
			r := k.insert(tree.New(roll{}).Add(child))
			k.requireOnce(t, r.ID, 2, 1)
			k.requireOnce(t, r.IDs[1], 2, 2)
			require.Equal(t, "0", one[string](k.fixture, `SHOW idle_in_transaction_session_timeout`))
		})
	}

	t.Run("outside a handler", func(t *testing.T) {
		tx := k.open(&engine.JobInfo{}, "")
		require.ErrorContains(t, engine.CompleteTx(t.Context(), tx, 1), "not that of a worker's handler")
		require.ErrorIs(t, tx.Commit(t.Context()), pgx.ErrTxCommitRollback)
	})
	k.requireCountedOnce()
	require.Contains(t, k.warnings.String(), "had completed in its transaction")
}

func TestHandlerKeepsRunningAfterItsTransactionCompletedTheJob(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newTxFixture(t, engine.WorkerConfig{RenewInterval: 100 * time.Millisecond})
	var began time.Time
	id := k.insert(k.node(func(ctx context.Context, job *engine.JobInfo) (any, error) {
		tx := k.open(job, "")
		assert.NoError(t, tx.QueryRow(ctx, `SELECT clock_timestamp()`).Scan(&began))
		assert.NoError(t, errors.Join(engine.CompleteTx(ctx, tx, 1), tx.Commit(ctx)))
		for range 4 { // each heartbeat finds that the claim is gone
			beat := one[time.Time](k.fixture, `SELECT beat_at FROM coppice.workers`)
			k.eventually(func() bool { return one[bool](k.fixture, `SELECT beat_at > $1 FROM coppice.workers`, beat) }, "no heartbeat")
		}
		assert.NoError(t, context.Cause(ctx))
		return nil, nil
	})).ID
	k.requireOnce(t, id, 1, 1)
	k.requireCountedOnce()
	require.True(t, one[bool](k.fixture, `SELECT finished_at > $1 FROM coppice.history`, began), "it is not the transaction's start")
}

func TestForgottenTransactionEndsAfterALease(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newTxFixture(t, engine.WorkerConfig{Lease: 4 * time.Second})
	locked := make(chan pgx.Tx, 1)
	var forgotten pgx.Tx
	r := k.insert(tree.New(roll{}).Add(
		k.node(k.first(func(ctx context.Context, job *engine.JobInfo) (any, error) {
			tx := k.open(job, "")
			defer func() { locked <- tx }()
			return nil, engine.CompleteTx(ctx, tx, 1)
		})),
		k.node(func(context.Context, *engine.JobInfo) (any, error) {
			forgotten = <-locked
			return 10, nil
		})))
	k.requireOnce(t, r.ID, 12, 1)
	k.requireOnce(t, r.IDs[1], 2, 2)
	k.requireCountedOnce()
	require.Error(t, forgotten.Commit(t.Context()))
	require.Contains(t, k.warnings.String(), "without ending the transaction")
}
