package engine_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestWaitReturnsAResultFromAnotherProcessBeforeAndAfterTheEnd(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	resume := make(chan struct{})
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		<-resume
		return job.Args.N, nil
	})
	rounds := 0
	k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) {
		if rounds++; rounds == 1 {
			return nil, engine.FanOut(tree.New(task{8}))
		}
		return "rolled up", nil
	})
	k.work(engine.WorkerConfig{})
	r := k.insert(tree.New(roll{}).Add(tree.New(task{7})))
	c := k.remote()
	type got struct {
		n   int
		err error
	}
	child := make(chan got, 1)
	go func() {
		n, err := engine.Wait[int](t.Context(), c, r.IDs[1])
		child <- got{n, err}
	}()
	k.eventually(func() bool { return one[bool](k, `SELECT awaited FROM coppice.jobs WHERE id = $1`, int64(r.IDs[1])) }, "it does not wait")
	close(resume)
	require.Equal(t, got{7, nil}, receive(t, child))
	for range 2 {
		text, err := engine.Wait[string](t.Context(), c, r.ID)
		require.NoError(t, err)
		require.Equal(t, "rolled up", text)
	}
	require.Equal(t, 2, rounds)
	_, err := engine.Wait[int](t.Context(), c, r.ID)
	require.ErrorContains(t, err, "decode the result of job")
	_, err = engine.Wait[engine.None](t.Context(), c, r.ID)
	require.NoError(t, err, "whatever the result is")
}

func TestWaitReportsJobsThatDidNotComplete(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) { return endAs(ctx, job.Args.N) },
		engine.Guard(func(_ context.Context, job *engine.Job[task]) (string, error) {
			if job.Args.N == 100 {
				return "not needed", nil
			}
			return "", nil
		}))
	k.work(engine.WorkerConfig{})
	wait := func(n *tree.Node) error {
		t.Helper()
		_, err := engine.Wait[engine.None](t.Context(), k.Client, k.insert(n).ID)
		return err
	}
	var dead *engine.DeadError
	require.ErrorAs(t, wait(tree.New(task{endsFatally})), &dead)
	require.Equal(t, tree.ReasonFatal, dead.Reason)
	require.Equal(t, "no such file", dead.Text)
	var cancelled *engine.CancelledError
	require.ErrorAs(t, wait(tree.New(task{endsCancelling})), &cancelled)
	require.Equal(t, "not needed", cancelled.Why)
	var skipped *engine.SkippedError
	require.ErrorAs(t, wait(tree.New(task{100})), &skipped)
	require.Equal(t, "not needed", skipped.Why)
	require.ErrorIs(t, wait(tree.New(task{endsWell}, tree.KeepFor(0))), engine.ErrNotKept)
	_, err := engine.Wait[int](t.Context(), k.Client, 1_000_000)
	require.ErrorIs(t, err, engine.ErrNotKept)

	held := k.insert(tree.New(task{}, tree.Queue("unserved"))).ID
	errs := make(chan error, 1)
	go func() {
		_, err := engine.Wait[int](t.Context(), k.remote(), held)
		errs <- err
	}()
	k.eventually(func() bool { return one[bool](k, `SELECT awaited FROM coppice.jobs WHERE id = $1`, int64(held)) }, "it does not wait")
	_, err = k.Cancel(t.Context(), held, engine.ScopeJob, me())
	require.NoError(t, err)
	require.ErrorAs(t, receive(t, errs), &cancelled)
	require.Equal(t, engine.CancelledError{ID: held, Actor: "me", Why: "the input was wrong"}, *cancelled)
}

// TestWaitReturnsPermanentDatabaseErrors waits with a read-only connection, with a role that cannot update, and without
// tables. Waiting writes to the job's row.
func TestWaitReturnsPermanentDatabaseErrors(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	id := k.insert(tree.New(task{})).ID
	config := k.db.Pool.Config()
	config.ConnConfig.RuntimeParams["default_transaction_read_only"] = "on"
	standby, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	defer standby.Close()
	k.exec(`REVOKE UPDATE ON coppice.jobs FROM CURRENT_USER`)
	defer k.exec(`GRANT UPDATE ON coppice.jobs TO CURRENT_USER`)
	for _, of := range []struct {
		pool         *pgxpool.Pool
		schema, code string
	}{{standby, k.db.Schema, "25006"}, {k.db.Pool, k.db.Schema, "42501"}, {k.db.Pool, "elsewhere", "42P01"}} {
		client, err := engine.NewClient(of.pool, engine.ClientConfig{Schema: of.schema})
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
		defer cancel()
		for range 2 {
			_, err = engine.Wait[int](ctx, client, id)
			var rejected *pgconn.PgError
			require.ErrorAs(t, err, &rejected)
			require.Equal(t, of.code, rejected.Code)
		}
	}
}

func TestThousandWaitersShareOneConnectionAndLeakNothing(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	const n = 1_000
	nodes := make([]*tree.Node, n)
	for i := range nodes {
		nodes[i] = tree.New(task{i})
	}
	r, err := k.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	c := k.remote()
	ctx, cancel := context.WithCancel(t.Context())
	var waiting sync.WaitGroup
	errs := make(chan error, 2*n)
	for i := range r {
		waiting.Go(func() {
			got, err := engine.Wait[int](t.Context(), c, r[i].ID)
			if err != nil || got != i {
				errs <- errors.Join(err, errors.New("another's result"))
			}
		})
		waiting.Go(func() { // a second waiter, which gives up
			if _, err := engine.Wait[int](ctx, c, r[i].ID); !errors.Is(err, context.Canceled) {
				errs <- errors.Join(err, errors.New("it was to be cancelled"))
			}
		})
	}
	const listeners = `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'LISTEN%coppice_ended%'`
	k.eventually(func() bool {
		return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE awaited`) == n && one[int](k, listeners) == 1
	}, "they do not share one connection")
	cancel()
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) { return job.Args.N, nil })
	k.work(engine.WorkerConfig{})
	waiting.Wait()
	close(errs)
	for err := range errs {
		t.Error(err)
	}
	k.eventually(func() bool { return one[int](k, listeners) == 0 }, "the listener is still running")
}

// TestWaitWorksWithoutNotifications has other waiters of the same client start and give up continuously; they are
// checked first.
func TestWaitWorksWithoutNotifications(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	resume := make(chan struct{})
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		<-resume
		return 1, nil
	})
	k.work(engine.WorkerConfig{})
	id, never := k.insert(tree.New(task{})).ID, k.insert(tree.New(task{}, tree.Queue("unserved"))).ID
	done, c := make(chan error, 1), k.remote()
	go func() {
		_, err := engine.Wait[int](t.Context(), c, id)
		done <- err
	}()
	ctx, cancel := context.WithCancel(t.Context())
	var others sync.WaitGroup
	defer others.Wait()
	defer cancel()
	others.Go(func() {
		for ctx.Err() == nil {
			soon, stop := context.WithTimeout(ctx, 5*time.Millisecond)
			_, _ = engine.Wait[int](soon, c, never)
			stop()
		}
	})
	k.eventually(func() bool { return one[bool](k, `SELECT awaited FROM coppice.jobs WHERE id = $1`, int64(id)) }, "it does not wait")
	k.exec(`UPDATE coppice.jobs SET awaited = false WHERE id = $1`, int64(id)) // suppresses the notification
	begun := time.Now()
	close(resume)
	require.NoError(t, receive(t, done))
	t.Log("found after", time.Since(begun))
}

func TestLockedJobDelaysNoWaitForOthers(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) { return job.Args.N, nil })
	k.work(engine.WorkerConfig{})
	locked, ended := k.insert(tree.New(task{}, tree.Queue("unserved"))).ID, k.insert(tree.New(task{7})).ID
	k.await(ended, tree.Completed)
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer tx.Rollback(context.WithoutCancel(t.Context()))
	_, err = tx.Exec(t.Context(), `SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(locked))
	require.NoError(t, err)
	soon, stop := context.WithTimeout(t.Context(), testTimeout)
	defer stop()
	_, err = notify.Await(soon, pgdb.Of(k.Store()), []notify.Awaited{{ID: locked}})
	require.NoError(t, err, "it waits for the lock")
	require.False(t, one[bool](k, `SELECT awaited FROM coppice.jobs WHERE id = $1`, int64(locked)))
	c := k.remote()
	errs := make(chan error, 1)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		_, err := engine.Wait[int](ctx, c, locked)
		errs <- err
	}()
	n, err := engine.Wait[int](soon, c, ended)
	require.NoError(t, err)
	require.Equal(t, 7, n)
	require.NoError(t, tx.Rollback(t.Context()))
	k.eventually(func() bool { return one[bool](k, `SELECT awaited FROM coppice.jobs WHERE id = $1`, int64(locked)) },
		"the job is not checked again")
	cancel()
	require.ErrorIs(t, receive(t, errs), context.Canceled)
}

func TestWaitFindsAResultThatOnlyTheParentKeeps(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	resume := make(chan struct{})
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		<-resume
		if job.Args.N == 0 {
			return nil, nil
		}
		return job.Args.N, nil
	})
	k.work(engine.WorkerConfig{})
	r := k.insert(tree.New(roll{}).Add(
		tree.New(task{7}, tree.KeepFor(0)), tree.New(task{0}, tree.KeepFor(0)), tree.New(task{9}, tree.KeepFor(0), tree.Key("k")),
		tree.New(task{1}, tree.Queue("unserved")))) // keeps the parent waiting
	type got struct {
		n   int
		err error
	}
	waits := map[tree.ID]chan got{r.IDs[1]: nil, r.IDs[2]: nil, r.IDs[3]: nil}
	c := k.remote()
	for id := range waits {
		ch := make(chan got, 1)
		waits[id] = ch
		go func() {
			n, err := engine.Wait[int](t.Context(), c, id)
			ch <- got{n, err}
		}()
	}
	k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE awaited`) == 3 }, "they do not wait")
	ends, err := notify.Await(t.Context(), pgdb.Of(k.Store()), []notify.Awaited{{ID: r.IDs[0]}, {ID: r.IDs[1]}, {ID: r.IDs[2], Parent: r.IDs[0]}})
	require.NoError(t, err)
	require.Equal(t, []notify.Awaited{{ID: r.IDs[0], Parent: notify.NoParent}, {ID: r.IDs[1], Parent: r.IDs[0]}}, ends.Live)
	close(resume)
	require.Equal(t, got{7, nil}, receive(t, waits[r.IDs[1]]))
	require.Equal(t, got{9, nil}, receive(t, waits[r.IDs[3]]))
	require.ErrorIs(t, receive(t, waits[r.IDs[2]]).err, engine.ErrNotKept,
		"without a result, completion and cancellation cannot be distinguished")
	_, err = engine.Wait[int](t.Context(), c, r.IDs[1])
	require.ErrorIs(t, err, engine.ErrNotKept, "the job's parent is no longer known")
}

func TestWaitDoesNotWaitForAnUncommittedJob(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	soon, stop := context.WithTimeout(t.Context(), testTimeout)
	defer stop()
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer tx.Rollback(context.WithoutCancel(t.Context()))
	r, err := k.InTx(tx).Insert(t.Context(), tree.New(task{5}))
	require.NoError(t, err)
	for _, id := range []tree.ID{r.ID, 1_000_000} {
		_, err = engine.Wait[int](soon, k.Client, id)
		require.ErrorIs(t, err, engine.ErrNotKept)
	}
	require.NoError(t, tx.Commit(t.Context()))
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) { return job.Args.N, nil })
	k.work(engine.WorkerConfig{})
	n, err := engine.Wait[int](soon, k.Client, r.ID)
	require.NoError(t, err)
	require.Equal(t, 5, n)
}

func TestWaitReturnsItsContextsErrorAndCause(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	id := k.insert(tree.New(task{}, tree.Delay(time.Hour))).ID
	other := errors.New("another of the group failed")
	ctx, cancel := context.WithCancelCause(t.Context())
	time.AfterFunc(50*time.Millisecond, func() { cancel(other) }) // as an errgroup does
	for range 2 {
		_, err := engine.Wait[int](ctx, k.Client, id)
		require.ErrorIs(t, err, context.Canceled)
		require.ErrorIs(t, err, other)
	}
}

func TestHandlerCannotWaitForAJobThatWaitsForIt(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		var rejected []string
		// Includes its grandparent, and the next job in its group.
		for _, id := range []tree.ID{job.ID, job.ParentID, job.ParentID - 1, job.RootID, job.ID + 1} {
			_, err := engine.Wait[int](ctx, job.Client(), id)
			rejected = append(rejected, fmt.Sprint(err))
		}
		return rejected, nil
	})
	k.onRoll(func(ctx context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		for kid, err := range engine.Results[any](ctx, kids) {
			return kid.Value, err
		}
		return nil, nil
	})
	k.work(engine.WorkerConfig{})
	waits := tree.New(task{}, tree.Group("g"), tree.Timeout(time.Minute), tree.MaxAttempts(1))
	behind := tree.New(roll{}, tree.Group("g")).Add()
	r := k.insert(tree.New(roll{}).Add(tree.New(roll{}).Add(tree.New(roll{}).Add(waits, behind))))
	rejected, err := engine.Wait[[]string](t.Context(), k.Client, r.ID)
	require.NoError(t, err)
	require.Len(t, rejected, 5)
	for i, id := range []tree.ID{r.IDs[3], r.IDs[2], r.IDs[1], r.ID, r.IDs[4]} {
		require.Contains(t, rejected[i], fmt.Sprintf("job %d cannot wait for job %d, which does not end before it", r.IDs[3], id))
	}
}

// TestHandlerMayWaitForAJobOfAnotherDatabase uses a database whose jobs have the same ids: there, the job with the
// handler's id is a child of the awaited one.
func TestHandlerMayWaitForAJobOfAnotherDatabase(t *testing.T) {
	t.Parallel()
	k, other := newFixture(t), newFixture(t)
	errs := make(chan error, 1)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		_, err := engine.Wait[int](ctx, other.Client, job.ParentID)
		errs <- err
		return nil, nil
	})
	k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) { return nil, nil })
	there := other.insert(tree.New(roll{}).Add(tree.New(task{})))
	require.Equal(t, there.IDs, k.insert(tree.New(roll{}).Add(tree.New(task{}))).IDs)
	k.work(engine.WorkerConfig{})
	other.eventually(func() bool {
		return one[bool](other, `SELECT awaited FROM coppice.jobs WHERE id = $1`, int64(there.ID))
	}, "it does not wait")
	_, err := other.Cancel(t.Context(), there.ID, engine.ScopeTree, me())
	require.NoError(t, err)
	var cancelled *engine.CancelledError
	require.ErrorAs(t, receive(t, errs), &cancelled)
}
