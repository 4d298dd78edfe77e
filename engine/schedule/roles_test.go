package schedule_test

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testroles"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestTheWorkerRoleRepairsChangesAndDeletesPipelines(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := &fixture{t: t, db: testroles.New(t)}
	pool, err := pgxpool.New(t.Context(), testroles.URL(t, f.db, testroles.Worker))
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	f.client, err = engine.NewClient(pool, engine.ClientConfig{})
	require.NoError(t, err)
	f.Scheduler = f.process("")
	r := &repairs{fixture: f, jobs: &storetest.Fixture{Store: f.client.Store(), T: t, DB: f.db}}
	r.worker = r.jobs.Worker()
	r.pipeline("s", "fetch", "load fetch")
	r.pipeline("a", "sum s:load")
	r.nights(1, 2)
	r.repair(r.fromLoad(), "load1<sum1")

	r.failing = "load3"
	r.nights(3)
	r.succeeds(r.Update(t.Context(), "a", func(def *schedule.Definition) error {
		def.Params = nil
		def.Document = []byte(`{"kind": "pipeline:p", "children": [{"kind": "step", "key": "sum", "once": true}]}`)
		return nil
	}, ann()))
	require.Equal(t, []string{"sum"}, column[string](f, `SELECT child_key FROM coppice.jobs WHERE once_ms = 0`))
	require.Equal(t, []string{"s"}, column[string](f, `SELECT DISTINCT schedule FROM coppice.periods WHERE expected`))

	require.NoError(t, r.Delete(t.Context(), "a", ann()))
	require.Equal(t, []string{"s"}, column[string](f, `SELECT schedule FROM coppice.periods UNION SELECT schedule FROM coppice.period_runs`))
	require.Empty(t, column[int64](f, `SELECT job_id FROM coppice.need_steps UNION SELECT job_id FROM coppice.need_edges`))
	r.work()
	require.Empty(t, column[int64](f, `SELECT id FROM coppice.jobs WHERE child_key = 'sum'`), "nothing could release it")
	testcheck.AssertInvariants(t, f.client.Store())
}
