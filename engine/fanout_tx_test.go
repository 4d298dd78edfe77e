package engine_test

import (
	"context"
	"database/sql"
	"errors"
	"sync/atomic"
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

// newFanOutTxFixture returns a txFixture whose tasks may fan out. Their result is then the number of their completed children.
func newFanOutTxFixture(t *testing.T, config engine.WorkerConfig) *txFixture {
	t.Helper()
	k := &txFixture{fixture: newFixture(t), hooked: map[engine.Status][]tree.ID{}}
	engine.MustFinalize(k.reg, func(_ context.Context, _ *engine.Job[task], kids *engine.Children) (any, error) {
		return kids.Completed, nil
	})
	k.start(config)
	return k
}

// fanOut commits the attempt's effect together with the children. It commits even after an error.
func (k *txFixture) fanOut(ctx context.Context, job *engine.JobInfo, children ...*tree.Node) error {
	tx := k.open(job, "")
	return errors.Join(engine.FanOutTx(ctx, tx, children...), tx.Commit(context.Background()))
}

// copies returns a function that makes nodes with the handler. Unlike node, handlers may call it.
func (k *txFixture) copies(h txHandler) func(...tree.Option) *tree.Node {
	k.node(h)
	args := task{k.last}
	return func(options ...tree.Option) *tree.Node { return tree.New(args, options...) }
}

func idleHandler(context.Context, *engine.JobInfo) (any, error) { return nil, nil }

func TestFanOutTxCommitsTheChildrenWithTheHandlersWrites(t *testing.T) { //nolint:tparallel // the subtests share a worker
	t.Parallel()
	k := newFanOutTxFixture(t, engine.WorkerConfig{})
	background := context.Background()
	child := k.copies(idleHandler)
	k.insert(child(tree.Dedup("taken"), tree.Delay(time.Hour)))
	rescue := func(job *engine.JobInfo) {
		_, err := k.Store().RescueJob(background, job.ID, store.By{Actor: "test"})
		assert.NoError(t, err)
		k.Wake(job.Queue)
	}
	var parents []tree.ID
	// If the first attempt fails, neither its effect nor its child may exist. The second attempt adds two children.
	for _, c := range []struct {
		name    string
		failure string
		first   func(context.Context, *engine.JobInfo) error
	}{
		{"a commit", "", func(ctx context.Context, job *engine.JobInfo) error { return k.fanOut(ctx, job, child()) }},
		{"an error afterwards", "", func(ctx context.Context, job *engine.JobInfo) error {
			return errors.Join(k.fanOut(ctx, job, child()), engine.Fatal(nil))
		}},
		{"a returned fan-out afterwards", "", func(ctx context.Context, job *engine.JobInfo) error {
			return errors.Join(k.fanOut(ctx, job, child()), engine.FanOut(child()))
		}},
		{"a second transaction", "", func(ctx context.Context, job *engine.JobInfo) error {
			assert.NoError(t, k.fanOut(ctx, job, child()))
			assert.ErrorIs(t, k.fanOut(context.WithoutCancel(ctx), job, child()), engine.ErrClaimLost)
			assert.ErrorIs(t, k.commit(context.WithoutCancel(ctx), job, 9), engine.ErrClaimLost)
			return nil
		}},
		{"a rollback and a new transaction", "", func(ctx context.Context, job *engine.JobInfo) error {
			tx := k.open(job, "")
			assert.NoError(t, errors.Join(engine.FanOutTx(ctx, tx, child(), child(), child()), tx.Rollback(ctx)))
			return k.fanOut(ctx, job, child())
		}},
		{"a commit after the return", "", func(ctx context.Context, job *engine.JobInfo) error {
			tx := k.open(job, pgx.RepeatableRead)
			context.AfterFunc(ctx, func() { assert.NoError(t, tx.Commit(background)) })
			return engine.FanOutTx(ctx, tx, child())
		}},
		{"a return after the tree has completed", "", func(ctx context.Context, job *engine.JobInfo) error {
			defer k.await(job.ID, tree.Completed) // so the commit alone has woken the worker
			return k.fanOut(ctx, job, child())
		}},
		{"nil without a commit", "fanned out did not commit", func(ctx context.Context, job *engine.JobInfo) error {
			tx := k.open(job, "")
			defer tx.Rollback(ctx)
			return engine.FanOutTx(ctx, tx, child())
		}},
		{"a savepoint that is rolled back", "fanned out did not commit", func(ctx context.Context, _ *engine.JobInfo) error {
			return pgx.BeginFunc(ctx, k.db.Pool, func(tx pgx.Tx) error {
				_ = pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error { return errors.Join(engine.FanOutTx(ctx, tx, child()), pgdb.ErrRollback) })
				return nil
			})
		}},
		{"an ignored refusal", "is held by", func(ctx context.Context, job *engine.JobInfo) error {
			assert.ErrorAs(t, k.fanOut(ctx, job, child(), child(tree.Dedup("taken"))), new(*engine.DuplicateError))
			return nil
		}},
		{"within a once-only effect", "once-only effect", func(ctx context.Context, job *engine.JobInfo) error {
			return job.Effect(ctx, engine.Once, "step", func(ctx context.Context) error {
				assert.Error(t, k.fanOut(ctx, job, child()))
				return nil
			})
		}},
		{"two calls in one transaction", "only once", func(ctx context.Context, job *engine.JobInfo) error {
			tx := k.open(job, "")
			return errors.Join(engine.FanOutTx(ctx, tx, child()), engine.FanOutTx(ctx, tx, child()), tx.Commit(background))
		}},
		{"a completion and a fan-out", "only once", func(ctx context.Context, job *engine.JobInfo) error {
			tx := k.open(job, "")
			return errors.Join(engine.CompleteTx(ctx, tx, 9), engine.FanOutTx(ctx, tx, child()), tx.Commit(background))
		}},
		{"a fan-out and a completion", "only once", func(ctx context.Context, job *engine.JobInfo) error {
			tx := k.open(job, "")
			return errors.Join(engine.FanOutTx(ctx, tx, child()), engine.CompleteTx(ctx, tx, 9), tx.Commit(background))
		}},
		{"a lost claim, ignored in a savepoint", "took it", func(ctx context.Context, job *engine.JobInfo) error {
			tx := k.open(job, "")
			rescue(job)
			ctx = context.WithoutCancel(ctx)
			assert.ErrorIs(t, pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error { return engine.FanOutTx(ctx, tx, child()) }), engine.ErrClaimLost)
			assert.ErrorIs(t, tx.Commit(ctx), pgx.ErrTxCommitRollback)
			return nil
		}},
		{"a lost claim that an old snapshot still shows", "took it", func(ctx context.Context, job *engine.JobInfo) error {
			tx := k.open(job, pgx.RepeatableRead)
			rescue(job)
			err := engine.FanOutTx(context.WithoutCancel(ctx), tx, child())
			assert.True(t, pgdb.HasCode(err, "40001"), "%v", err)
			assert.ErrorIs(t, tx.Commit(background), pgx.ErrTxCommitRollback)
			return nil
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			firstReturned := make(chan struct{})
			id := k.insert(k.node(func(ctx context.Context, job *engine.JobInfo) (any, error) {
				if job.Attempt > 1 {
					<-firstReturned // a rescued attempt could otherwise find its job gone
					return nil, k.fanOut(ctx, job, child(), child())
				}
				defer close(firstReturned)
				return 99, c.first(ctx, job)
			})).ID
			parents = append(parents, id)
			k.await(id, tree.Completed)
			if c.failure == "" {
				k.requireOnce(t, id, 1, 1)
				require.Empty(t, k.failures(id))
				return
			}
			k.requireOnce(t, id, 2, 2)
			require.Contains(t, k.failures(id)[0].Error, c.failure)
		})
	}

	t.Run("invalid children", func(t *testing.T) {
		id := k.insert(k.node(func(ctx context.Context, job *engine.JobInfo) (any, error) { return nil, k.fanOut(ctx, job, nil) })).ID
		require.Equal(t, tree.ReasonBadFanOut, k.await(id, tree.Dead).Reason)
		require.Zero(t, one[int](k.fixture, `SELECT count(*) FROM effects WHERE job = $1`, id))
	})
	k.requireCountedOnce()
	require.ElementsMatch(t, parents, k.hooked[engine.StatusFannedOut])
}

func TestFanOutTxAndACancellationExcludeEachOther(t *testing.T) {
	t.Parallel()
	k := newFanOutTxFixture(t, engine.WorkerConfig{PollOnly: true, Lease: time.Hour}) // the worker does not learn of cancellations
	later := k.node(idleHandler, tree.Delay(time.Hour))
	cancel := func(id tree.ID) {
		_, err := k.Store().Cancel(context.Background(), id, store.ScopeTree, store.By{Actor: "ann"})
		assert.NoError(t, err)
	}
	before := k.insert(k.node(func(ctx context.Context, job *engine.JobInfo) (any, error) {
		cancel(job.ID)
		err := k.fanOut(ctx, job, later)
		assert.ErrorIs(t, err, engine.ErrStopRequested)
		return nil, err
	})).ID
	k.await(before, tree.Cancelled)
	require.Empty(t, k.failures(before))

	called := make(chan struct{})
	after := k.insert(k.node(func(ctx context.Context, job *engine.JobInfo) (any, error) {
		tx := k.open(job, "")
		assert.NoError(t, engine.FanOutTx(ctx, tx, later))
		close(called)
		const waits = `SELECT EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock')`
		k.eventually(func() bool { return one[bool](k.fixture, waits) }, "the cancellation does not wait")
		return nil, tx.Commit(ctx)
	})).ID
	receive(t, called)
	cancel(after)
	require.Equal(t, 1, k.await(after, tree.Cancelled).Cancelled, "its new child is cancelled too")
	require.Equal(t, []tree.ID{after}, one[[]tree.ID](k.fixture, `SELECT array_agg(job) FROM effects`))
}

func TestFanOutTxTakesEveryKindOfChildWithEveryDriver(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFanOutTxFixture(t, engine.WorkerConfig{})
	require.NoError(t, k.Store().SetLimit(t.Context(), "one", store.Limit{MaxRunning: 1}, store.By{Actor: "test"}))
	child := k.copies(idleHandler)
	k.insert(child(tree.Dedup("taken"), tree.Delay(time.Hour)))
	var many []*tree.Node // enough for COPY
	for range 400 {
		many = append(many, child())
	}
	for _, driver := range []string{"", "pgx", "postgres"} {
		for want, children := range map[int][]*tree.Node{
			0:   nil,
			400: many,
			6: {
				child(tree.Key("é"), tree.Limit("one")), child(tree.After("é"), tree.Group("g")), child(tree.Dedup("free")),
				child(tree.Dedup("taken"), tree.OnDuplicate(tree.Skip)), child(tree.Priority(1)), tree.New(task{}).Add(child()),
				tree.WaitFor("approval", time.Hour),
			},
		} {
			id := k.insert(k.node(func(ctx context.Context, job *engine.JobInfo) (any, error) {
				if _, err := k.SendSignal(ctx, job.ID, engine.Delivery{Name: "approval", Actor: "test"}); err != nil {
					return nil, err
				}
				if driver == "" {
					return nil, k.fanOut(ctx, job, children...)
				}
				return nil, k.fanOutWithDriver(ctx, driver, job, children)
			}, tree.Limit("one"), tree.MaxRunning(100), tree.MaxAttempts(1), tree.Expect("approval"))).ID
			k.requireOnce(t, id, want, 1)
		}
	}
}

// fanOutWithDriver is fanOut through database/sql, in a session with unusual settings, which must survive the call.
func (k *txFixture) fanOutWithDriver(ctx context.Context, driver string, job *engine.JobInfo, children []*tree.Node) error {
	db, err := sql.Open(driver, k.db.URL)
	require.NoError(k.t, err)
	tx, err := db.Begin()
	require.NoError(k.t, err)
	_, err = tx.Exec(insertEffect, int64(job.ID), job.Attempt)
	require.NoError(k.t, err)
	_, err = tx.Exec(`SET LOCAL array_nulls = off; SET LOCAL timezone = 'Asia/Tokyo'; SET LOCAL enable_nestloop = off`)
	const settings = `SELECT string_agg(name || setting, ',' ORDER BY name) FROM pg_settings WHERE name !~ '^(idle_in|plpgsql)'`
	var before, after string
	err = errors.Join(err, tx.QueryRow(settings).Scan(&before), engine.FanOutSQLTx(ctx, tx, children...), tx.QueryRow(settings).Scan(&after))
	if err == nil {
		assert.Equal(k.t, before, after)
	}
	return errors.Join(err, tx.Commit(), db.Close())
}

func TestForgottenFanOutEndsAfterALease(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFanOutTxFixture(t, engine.WorkerConfig{Lease: 4 * time.Second})
	child := k.copies(idleHandler)
	forgotten := make(chan pgx.Tx, 1)
	id := k.insert(k.node(k.first(func(ctx context.Context, job *engine.JobInfo) (any, error) {
		tx := k.open(job, "")
		defer func() { forgotten <- tx }()
		return nil, engine.FanOutTx(ctx, tx, child())
	}))).ID
	k.await(id, tree.Completed)
	require.Error(t, receive(t, forgotten).Commit(t.Context()))
	k.requireOnce(t, id, 2, 2)
}

func TestARerunSaysWhatBecomesOfRowsThatFanOutTxHasMarked(t *testing.T) {
	t.Parallel()
	k := newFanOutTxFixture(t, engine.WorkerConfig{})
	var isDown atomic.Bool
	isDown.Store(true)
	row := k.copies(func(context.Context, *engine.JobInfo) (any, error) {
		if isDown.Load() {
			return nil, engine.Fatal(errors.New("down"))
		}
		return nil, nil
	})
	root := k.insert(k.node(func(ctx context.Context, job *engine.JobInfo) (any, error) { return nil, k.fanOut(ctx, job, row()) })).ID
	k.eventually(func() bool { return one[bool](k.fixture, `SELECT EXISTS (SELECT FROM coppice.dead_jobs)`) }, "the row dies")
	by := store.By{Actor: "test"}
	_, err := k.Store().RerunTree(t.Context(), root, store.RerunOptions{Replace: true}, by)
	require.ErrorContains(t, err, "allow abandoned_children")

	isDown.Store(false)
	_, err = dlq.New(k.Store()).Retry(t.Context(), by, dlq.Options{}, root+1)
	require.NoError(t, err)
	k.Wake(tree.DefaultQueue)
	k.await(root, tree.Completed)
	plan, err := k.Store().RerunTree(t.Context(), root, store.RerunOptions{DryRun: true}, by)
	require.NoError(t, err)
	require.Len(t, plan.Findings(), 1)
	assert.Equal(t, tree.FindingCode("marked_rows"), plan.Findings()[0].Code)
}
