package store_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/store"
)

func TestAScoutThatIsCutOffFindsTheSameJobsInBoundedSlices(t *testing.T) {
	t.Parallel()
	const mostPages = 20
	k := newSparseCrowd(t)
	k.exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, priority, args)
		SELECT i, i, 'ready', 'task', 'crowd', -(i % 3), '{}' FROM (SELECT nextval('coppice.job_ids') AS i FROM generate_series(1, 1000)) ids`)
	old, err := k.db.Pool.BeginTx(t.Context(), pgx.TxOptions{BeginQuery: `BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1`})
	require.NoError(t, err)
	defer func() { require.NoError(t, old.Rollback(t.Context())) }()
	k.exec(`DELETE FROM coppice.jobs WHERE id % 2 = 1`)

	sent := []statement{{sql: store.FixedPlan}}
	config := k.db.Pool.Config()
	config.ConnConfig.Tracer = testdb.Intercept(func(_ context.Context, sql string, args []any) string {
		name := store.StatementName(k.Store, sql)
		if name == "scout pages" {
			from, _ := args[4].(int64)
			if to, _ := args[5].(int64); to-from > mostPages {
				return testdb.CutOff
			}
		}
		if name != "" && len(sent) < 3 {
			sent = append(sent, statement{sql, args})
		}
		return map[string]string{"scout": testdb.CutOff}[name]
	})
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	defer pool.Close()
	hasty, err := store.New(pool, k.db.Schema)
	require.NoError(t, err)
	for _, limit := range []int{200, 1_000} {
		r := store.ScoutRequest{Queue: "crowd", WorkKinds: []string{"task"}, Limit: limit, Patience: time.Minute}
		want, err := k.Scout(t.Context(), r)
		require.NoError(t, err)
		require.Len(t, want.Ready, min(limit, 500))
		require.Positive(t, want.Took)
		got, err := hasty.Scout(t.Context(), r)
		require.NoError(t, err)
		require.True(t, got.CutOff)
		require.Equal(t, want.Ready, got.Ready)
	}
	require.Zero(t, pool.Stat().AcquireCount())

	for range 2 {
		for _, mode := range []string{"force_generic_plan", "force_custom_plan"} {
			plans := k.explain(sent, mode, true)
			requirePlan(t, plans["scout"], []string{"jobs_ready"}, mode)
			plans["scout pages"].walk(func(n *node) {
				if n.Table != "" {
					require.Equal(t, "Tid Range Scan", n.Type, mode)
					require.Less(t, n.buffers(), 3*mostPages, mode)
				}
			})
		}
		k.exec(`ANALYZE coppice.jobs`)
	}
}
