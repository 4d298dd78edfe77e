package integration_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// withLockTimeoutHook returns a store whose lock_timeout is 1 ms. It calls timedOut for each lock timeout.
func withLockTimeoutHook(k *storetest.Fixture, timedOut func()) *store.Store {
	k.T.Helper()
	config := k.DB.Pool.Config()
	config.ConnConfig.RuntimeParams["lock_timeout"] = "1ms"
	config.ConnConfig.OnPgError = func(_ *pgconn.PgConn, err *pgconn.PgError) bool {
		if err.Code == "55P03" {
			timedOut()
		}
		return true
	}
	s, _ := k.WithConfig(config)
	return s
}

func TestLockTimeoutsInOwnTransactionsAreRetried(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	ctx := t.Context()
	open := k.MustInsert(tree.New(storetest.Task{}, tree.Open(0)))[0]
	other := k.MustInsert(tree.New(storetest.Task{}, tree.Open(0)))[0]
	k.MustInsert(tree.New(storetest.Task{}))
	w := k.Worker()
	running := k.MustClaim(w, tree.DefaultQueue, 1)[0].Fence
	child, err := tree.NewFanOut(tree.New(storetest.Task{}, tree.Queue("children")))
	require.NoError(t, err)
	many := storetest.Tasks(400)

	var holder pgx.Tx
	timeouts := 0
	s := withLockTimeoutHook(k, func() {
		if timeouts++; timeouts == 2 {
			assert.NoError(t, holder.Rollback(ctx))
		}
	})
	const (
		rows  = `SELECT FROM coppice.jobs FOR UPDATE`
		table = `LOCK TABLE coppice.jobs, coppice.queues, coppice.limits IN EXCLUSIVE MODE`
		key   = `INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, dedup_key) VALUES (9999, 9999, 'ready', 'k', 'q', '{}', 'a')`
	)
	insert := func(nodes ...*tree.Node) func() error {
		return func() error { return storetest.ErrorOf(s.Insert(ctx, storetest.PlanOf(t, nodes...))) }
	}
	for _, c := range []struct {
		name, lock string
		call       func() error
	}{
		{"insert", table, insert(tree.New(storetest.Task{}))},
		{"insert with COPY", table, insert(many...)},
		{"insert a key", key, insert(tree.New(storetest.Task{}, tree.Dedup("a")))},
		{"replace", rows, insert(tree.New(storetest.Task{}, tree.Dedup("a"), tree.OnDuplicate(tree.Replace)))},
		{"add children", rows, func() error { return storetest.ErrorOf(enqueue.AddChildren(ctx, pgdb.Of(s), open, child)) }},
		{"keep open", rows, func() error { return enqueue.KeepOpen(ctx, pgdb.Of(s), open, storetest.Timeout) }},
		{"seal", rows, func() error { return storetest.ErrorOf(enqueue.Seal(ctx, pgdb.Of(s), open)) }},
		{"seal as an operator", rows, func() error { return storetest.ErrorOf(s.SealJob(ctx, other, storetest.Actor())) }},
		{"progress", rows, func() error { return storetest.ErrorOf(attempt.SaveProgress(ctx, pgdb.Of(s), w, running, 0.5, nil)) }},
		{"begin a step", rows, func() error { return storetest.ErrorOf(attempt.BeginStep(ctx, pgdb.Of(s), w, running, "a", "a")) }},
		{"end a step", rows, func() error {
			return storetest.ErrorOf(attempt.EndStep(ctx, pgdb.Of(s), w, running, "a", "", true, nil))
		}},
		{"fan out", rows, func() error { return storetest.ErrorOf(enqueue.FanOut(ctx, pgdb.Of(s), w, running, child)) }},
		{"pause a queue", table, func() error { return storetest.ErrorOf(s.PauseQueue(ctx, "q", storetest.Actor())) }},
		{"set a limit", table, func() error { return s.SetLimit(ctx, "l", store.Limit{MaxRunning: 1}, storetest.Actor()) }},
		{"cancel", rows, func() error { return storetest.ErrorOf(s.Cancel(ctx, open, store.ScopeTree, storetest.Actor())) }},
		{"register", table, func() error {
			_, _, err := lease.Register(ctx, pgdb.Of(s), lease.WorkerInfo{Queues: []string{"new"}, Lease: storetest.Timeout})
			return err
		}},
	} {
		holder, err = k.DB.Pool.Begin(ctx)
		require.NoError(t, err)
		require.NoError(t, storetest.ErrorOf(holder.Exec(ctx, c.lock)))
		timeouts = 0
		assert.NoError(t, c.call(), c.name)
		assert.GreaterOrEqual(t, timeouts, 2, c.name)
		_ = holder.Rollback(ctx)
	}
}

func TestLockTimeoutInCallersTransactionIsNotRetried(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	open := k.MustInsert(tree.New(storetest.Task{}, tree.Open(0)))[0]
	k.Lock(`SELECT FROM coppice.jobs FOR UPDATE`)
	timeouts := 0
	s := withLockTimeoutHook(k, func() { timeouts++ })
	child, err := tree.NewFanOut(tree.New(storetest.Task{}))
	require.NoError(t, err)
	err = pgx.BeginFunc(t.Context(), s.Pool(), func(tx pgx.Tx) error {
		require.True(t, store.IsLockedOut(storetest.ErrorOf(enqueue.AddChildrenTx(t.Context(), pgdb.Of(s), store.PgxTx(tx), open, child))))
		return storetest.ErrorOf(enqueue.SealTx(t.Context(), pgdb.Of(s), store.PgxTx(tx), open))
	})
	require.True(t, store.IsLockedOut(err), "%v", err)
	require.Equal(t, 2, timeouts)
}

func TestLockTimeoutRetriesAreBounded(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	k := storetest.New(t)
	open := k.MustInsert(tree.New(storetest.Task{}, tree.Open(0)))[0]
	k.Lock(`SELECT FROM coppice.jobs FOR UPDATE`)
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
	defer cancel()
	_, err := enqueue.Seal(ctx, pgdb.Of(k.WithoutLockWait()), open)
	require.True(t, store.IsLockedOut(err), "%v", err)
	require.NotErrorIs(t, err, context.DeadlineExceeded)
}
