package integration_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// unusualPlannerSettings lists planner settings that differ from PostgreSQL's defaults.
func unusualPlannerSettings() []string {
	return []string{
		"enable_tidscan = off", "enable_indexscan = off", "enable_indexonlyscan = off", "enable_nestloop = off", "enable_material = off",
		"enable_memoize = off", "enable_hashagg = off", "enable_incremental_sort = off", "enable_partition_pruning = off",
		"random_page_cost = 10000", "seq_page_cost = 0", "cpu_tuple_cost = 0", "cpu_index_tuple_cost = 0", "cpu_operator_cost = 0",
		"join_collapse_limit = 1", "from_collapse_limit = 1", "parallel_setup_cost = 0", "parallel_tuple_cost = 0",
		"min_parallel_table_scan_size = 0", "min_parallel_index_scan_size = 0",
	}
}

// TestPlansIgnoreDatabasePlannerSettings compares the plans of what a worker and an operator send.
func TestPlansIgnoreDatabasePlannerSettings(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	root := tree.New(storetest.Task{})
	for range 200 {
		root.Add(tree.New(storetest.Task{}))
	}
	id := k.MustInsert(root)[0]
	s, recorder := k.WithRecorder()
	recorded := &storetest.Fixture{Store: s, T: t, DB: k.DB}
	claims := recorded.MustClaim(w, tree.DefaultQueue, 100)
	outcomes := []settle.Outcome{storetest.Dead(&claims[0]), storetest.Failed(&claims[1])}
	for i := 2; i < len(claims); i++ {
		outcomes = append(outcomes, storetest.Completed(&claims[i]))
	}
	recorded.MustSettle(w, outcomes...)
	recorded.MustJob(id)
	_, _, err := deadletter.DeadLetters(t.Context(), pgdb.Of(s), deadletter.DeadFilter{}, deadletter.DeadPage{})
	require.NoError(t, err)
	_, err = deadletter.Restore(t.Context(), pgdb.Of(s), []tree.ID{claims[0].ID}, deadletter.RestoreOptions{}, store.By{Actor: "ann"})
	require.NoError(t, err)

	plans := func() (all []*storetest.Node) {
		for _, st := range recorder.Sent {
			if len(st.Args) > 0 {
				all = append(all, k.ExplainFixed(st, "force_generic_plan"))
			}
		}
		return all
	}
	want := plans()
	require.NotEmpty(t, want)
	k.DB.Set(t, unusualPlannerSettings()...)
	require.Equal(t, want, plans())
}

func TestClaimReadsFewRowsWithoutTidScans(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.DB.Set(t, "enable_tidscan = off")
	s, recorder := k.WithRecorder()
	require.Empty(t, (&storetest.Fixture{Store: s, T: t, DB: k.DB}).MustClaim(w, tree.DefaultQueue, 100)) // the connection keeps this plan
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args)
		SELECT n, n, 'ready', 'default', 'task', '{}' FROM generate_series(1, 5000) n`)

	claim := recorder.Sent[1 : len(recorder.Sent)-1] // without BEGIN and COMMIT
	tx, err := s.Pool().Begin(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback(context.Background())) }()
	for _, st := range claim {
		_, err := tx.Exec(t.Context(), st.SQL, st.Args...)
		require.NoError(t, err)
	}
	var read int
	require.NoError(t, tx.QueryRow(t.Context(),
		`SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables WHERE relid = 'coppice.jobs'::regclass`).Scan(&read))
	require.Greater(t, read, 99)
	require.Less(t, read, 1000)
}

func TestCallersSettingsAreUnchanged(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	id := k.MustInsert(tree.New(storetest.Task{}))[0]
	k.MustSettle(w, storetest.Dead(&k.MustClaim(w, tree.DefaultQueue, 1)[0]))
	k.DB.Set(t, append(unusualPlannerSettings(), "datestyle = 'SQL, DMY'", "timezone = 'Asia/Kathmandu'", "array_nulls = off")...)
	pool := k.DB.NewPool(t, "&default_query_exec_mode=exec")
	s, err := store.New(pool, k.DB.Schema)
	require.NoError(t, err)
	settings := func(row func(context.Context, string, ...any) pgx.Row) (all string) {
		require.NoError(t, row(t.Context(), `SELECT string_agg(name || '=' || setting, ' ' ORDER BY name) FROM pg_settings
			WHERE name NOT LIKE 'plpgsql.%'`).Scan(&all))
		return all
	}
	session := settings(pool.QueryRow)
	require.NoError(t, pgx.BeginFunc(t.Context(), pool, func(tx pgx.Tx) error {
		_, err := tx.Exec(t.Context(), `SET LOCAL timezone = 'America/Lima'; SET LOCAL extra_float_digits = -3`)
		require.NoError(t, err)
		before := settings(tx.QueryRow)
		restored, err := deadletter.RestoreTx(t.Context(), pgdb.Of(s), store.PgxTx(tx), []tree.ID{id}, deadletter.RestoreOptions{}, store.By{Actor: "ann"})
		require.NoError(t, err)
		require.Equal(t, 1, restored.Jobs)
		require.Equal(t, before, settings(tx.QueryRow))
		return nil
	}))
	_, err = s.Job(t.Context(), id)
	require.NoError(t, err)
	require.EqualValues(t, 1, pool.Stat().TotalConns())
	require.Equal(t, session, settings(pool.QueryRow))
}
