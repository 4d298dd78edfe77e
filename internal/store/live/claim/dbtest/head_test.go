package dbtest_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestHeadScanHasItsOwnTimeout(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.MustInsert(storetest.Tasks(2)...)
	config := k.DB.Pool.Config()
	config.ConnConfig.RuntimeParams["statement_timeout"] = "1s"
	config.ConnConfig.Tracer = testdb.Intercept(func(_ context.Context, sql string, _ []any) string {
		if storetest.StatementName(sql) == "head due" {
			return `SELECT FROM pg_sleep(1.2) WHERE random() < 0`
		}
		return ""
	})
	s, pool := k.WithConfig(config)
	r := claim.HeadRequest{Queue: tree.DefaultQueue, WorkKinds: []string{"task"}, Limit: 10, Timeout: storetest.Timeout}
	head, err := claim.ScanHead(t.Context(), pgdb.Of(s), r)
	require.NoError(t, err)
	require.Len(t, head.Ready, 2)
	require.Greater(t, head.Took, time.Second)
	require.Zero(t, pool.Stat().AcquireCount())

	r.Timeout = 100 * time.Millisecond
	_, err = claim.ScanHead(t.Context(), pgdb.Of(s), r)
	require.True(t, claim.TimedOut(err), "%v", err)
}

func TestHeadScanUsesItsIndexes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.NewSparse(t)
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, priority, args, group_key)
		SELECT i, i, 'ready', 'task', 'large', -(i % 3), '{}', CASE WHEN i % 4 = 0 THEN 'g' || i END
		FROM (SELECT nextval('coppice.job_ids') AS i FROM generate_series(1, 1000)) ids`)
	k.Exec(`UPDATE coppice.jobs SET state = 'scheduled' WHERE id <= 4`)
	k.HoldSnapshot()
	k.Exec(`DELETE FROM coppice.jobs WHERE id % 2 = 1`)

	sent := []storetest.Statement{{SQL: storetest.FixedPlan()}}
	config := k.DB.Pool.Config()
	config.ConnConfig.Tracer = testdb.Intercept(func(_ context.Context, sql string, args []any) string {
		if storetest.StatementName(sql) != "" {
			sent = slices.DeleteFunc(sent, func(st storetest.Statement) bool { return st.SQL == sql })
			sent = append(sent, storetest.Statement{SQL: sql, Args: args})
		}
		return ""
	})
	s, pool := k.WithConfig(config)
	for _, limit := range []int{1_000, 200} {
		r := claim.HeadRequest{Queue: "large", WorkKinds: []string{"task"}, Limit: limit, Timeout: storetest.Timeout}
		head, err := claim.ScanHead(t.Context(), pgdb.Of(s), r)
		require.NoError(t, err)
		require.Len(t, head.Ready, min(limit, 500))
		require.Positive(t, head.Took)
	}
	require.Zero(t, pool.Stat().AcquireCount())

	for range 2 {
		for _, mode := range []string{"force_generic_plan", "force_custom_plan"} {
			plans := k.MustExplain(sent, mode, true)
			storetest.RequirePlan(t, plans["head plain"], []string{"jobs_ready"}, mode)
			storetest.RequirePlan(t, plans["head keyed"], []string{"jobs_keyed"}, mode)
			storetest.RequirePlan(t, plans["head due"], []string{"jobs_scheduled"}, mode)
			storetest.RequirePlan(t, plans["promote by id"], []string{"jobs_pkey"}, mode)
		}
		k.Exec(`ANALYZE coppice.jobs`)
	}
}

func TestHeadScanPromotesDueJobsPastRejectedOnes(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.SeedDue(50, "1 hour")
	k.SeedDue(1, "-1 hour")
	k.Exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF NEW.id = 3 THEN RAISE 'refused'; ELSIF NEW.id = 9 THEN RAISE query_canceled; END IF;
			RETURN NEW;
		END $$;
		CREATE TRIGGER reject BEFORE UPDATE ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION reject()`)
	r := claim.HeadRequest{Queue: tree.DefaultQueue, WorkKinds: []string{"task"}, Limit: 30, Timeout: storetest.Timeout}
	first, err := claim.ScanHead(t.Context(), pgdb.Of(k), r)
	require.NoError(t, err)
	require.Len(t, first.Ready, 28)
	require.Equal(t, []tree.ID{3, 9}, first.Rejected)
	require.ErrorContains(t, first.RejectedErr, "refused")
	require.Equal(t, k.Positions("id = 30")[0].RunAt.UTC(), first.Until.UTC(), "it stopped at its limit")

	r.Limit = 100
	second, err := claim.ScanHead(t.Context(), pgdb.Of(k), r)
	require.NoError(t, err)
	require.Len(t, second.Ready, 48)
	require.Greater(t, second.Until.Sub(first.Until), 30*time.Minute, "it reached the present")
}

func TestHeadScanUsesThePoolOnlyIfTheServerRefusesAConnection(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.MustInsert(tree.New(storetest.Task{}))
	config := k.DB.Pool.Config()
	database := config.ConnConfig.Database
	var unreachable error
	config.BeforeConnect = func(_ context.Context, c *pgx.ConnConfig) error {
		c.Database = database
		return unreachable
	}
	s, pool := k.WithConfig(config)
	require.NoError(t, pool.Ping(t.Context()))
	r := claim.HeadRequest{Queue: tree.DefaultQueue, WorkKinds: []string{"task"}, Limit: 10, Timeout: time.Hour}

	database = "no_such_database"
	head, err := claim.ScanHead(t.Context(), pgdb.Of(s), r)
	require.NoError(t, err)
	require.Len(t, head.Ready, 1)

	unreachable = errors.New("no route to host")
	_, err = claim.ScanHead(t.Context(), pgdb.Of(s), r)
	require.ErrorIs(t, err, unreachable)
}
