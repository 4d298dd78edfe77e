package store_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// impatient returns a store whose lock_timeout is 1 ms. It calls timedOut for each lock timeout that it gets.
func (k *kit) impatient(timedOut func()) *store.Store {
	k.t.Helper()
	config := k.db.Pool.Config()
	config.ConnConfig.RuntimeParams["lock_timeout"] = "1ms"
	config.ConnConfig.OnPgError = func(_ *pgconn.PgConn, err *pgconn.PgError) bool {
		if err.Code == "55P03" {
			timedOut()
		}
		return true
	}
	pool, err := pgxpool.NewWithConfig(k.t.Context(), config)
	require.NoError(k.t, err)
	k.t.Cleanup(pool.Close)
	s, err := store.New(pool, k.db.Schema)
	require.NoError(k.t, err)
	return s
}

func errorOf[T any](_ T, err error) error { return err }

func TestLockTimeoutsInOwnTransactionsAreRetried(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	ctx := t.Context()
	open := k.insert(tree.New(task{}, tree.Open(0)))[0]
	other := k.insert(tree.New(task{}, tree.Open(0)))[0]
	k.insert(tree.New(task{}))
	w := k.worker()
	running := k.claim(w, tree.DefaultQueue, 1)[0].Fence
	child, err := tree.NewFanOut(tree.New(task{}, tree.Queue("children")))
	require.NoError(t, err)
	many := make([]*tree.Node, 400)
	for i := range many {
		many[i] = tree.New(task{})
	}

	var holder pgx.Tx
	timeouts := 0
	s := k.impatient(func() {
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
		return func() error { return errorOf(s.Insert(ctx, planOf(t, nodes...))) }
	}
	for _, c := range []struct {
		name, lock string
		call       func() error
	}{
		{"insert", table, insert(tree.New(task{}))},
		{"insert with COPY", table, insert(many...)},
		{"insert a key", key, insert(tree.New(task{}, tree.Dedup("a")))},
		{"replace", rows, insert(tree.New(task{}, tree.Dedup("a"), tree.OnDuplicate(tree.Replace)))},
		{"add children", rows, func() error { return errorOf(s.AddChildren(ctx, open, child)) }},
		{"keep open", rows, func() error { return s.KeepOpen(ctx, open, patience) }},
		{"seal", rows, func() error { return errorOf(s.Seal(ctx, open)) }},
		{"seal as an operator", rows, func() error { return errorOf(s.SealJob(ctx, other, me())) }},
		{"progress", rows, func() error { return errorOf(s.SaveProgress(ctx, w, running, 0.5, nil)) }},
		{"begin a step", rows, func() error { return errorOf(s.BeginStep(ctx, w, running, "a", "a")) }},
		{"end a step", rows, func() error { return errorOf(s.EndStep(ctx, w, running, "a", "", true, nil)) }},
		{"fan out", rows, func() error { return errorOf(s.FanOut(ctx, w, running, child)) }},
		{"pause a queue", table, func() error { return errorOf(s.PauseQueue(ctx, "q", me())) }},
		{"set a limit", table, func() error { return s.SetLimit(ctx, "l", store.Limit{MaxRunning: 1}, me()) }},
		{"cancel", rows, func() error { return errorOf(s.Cancel(ctx, open, store.ScopeTree, me())) }},
		{"register", table, func() error {
			_, _, err := s.Register(ctx, store.WorkerInfo{Queues: []string{"new"}, Lease: patience})
			return err
		}},
	} {
		holder, err = k.db.Pool.Begin(ctx)
		require.NoError(t, err)
		require.NoError(t, errorOf(holder.Exec(ctx, c.lock)))
		timeouts = 0
		assert.NoError(t, c.call(), c.name)
		assert.GreaterOrEqual(t, timeouts, 2, c.name)
		_ = holder.Rollback(ctx)
	}
}

func TestALockTimeoutInTheCallersTransactionIsNotRetried(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	open := k.insert(tree.New(task{}, tree.Open(0)))[0]
	k.lock(`SELECT FROM coppice.jobs FOR UPDATE`)
	timeouts := 0
	s := k.impatient(func() { timeouts++ })
	child, err := tree.NewFanOut(tree.New(task{}))
	require.NoError(t, err)
	err = pgx.BeginFunc(t.Context(), s.Pool(), func(tx pgx.Tx) error {
		require.True(t, store.IsLockedOut(errorOf(s.AddChildrenTx(t.Context(), store.PgxTx(tx), open, child))))
		return errorOf(s.SealTx(t.Context(), store.PgxTx(tx), open))
	})
	require.True(t, store.IsLockedOut(err), "%v", err)
	require.Equal(t, 2, timeouts)
}

func TestRetriesOfLockTimeoutsEnd(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	k := newKit(t)
	open := k.insert(tree.New(task{}, tree.Open(0)))[0]
	k.lock(`SELECT FROM coppice.jobs FOR UPDATE`)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := k.hasty().Seal(ctx, open)
	require.True(t, store.IsLockedOut(err), "%v", err)
	require.NotErrorIs(t, err, context.DeadlineExceeded)
}
