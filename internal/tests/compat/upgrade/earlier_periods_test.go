package upgrade_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
)

// earlierNights gives the stored schedule "sales" a past in which it ran daily, and makes it forget its stalled run. January 3 was
// backfilled by a run that it has forgotten too, and January 9 was rerun by one.
const earlierNights = `DELETE FROM coppice.schedule_runs WHERE job_id = 1;
	INSERT INTO coppice.audit (at, action, actor, detail) VALUES ('2023-06-01', 'schedule_update', 'ann',
		'{"schedule": "sales", "before": {"cron": "0 4 * * *", "params": [{"name": "day", "date": "0d"}]}}');
	UPDATE coppice.schedules SET covered = '{1672718400000000,1672804800000000}' || covered, runs_started = 500
	WHERE name = 'sales' AND set_config('coppice.knows_schedule_params', 'on', true) = 'on';
	INSERT INTO coppice.reruns (root_id, original_id, work_id) VALUES (9004, 9004, 9004), (9005, 9004, 9005);
	INSERT INTO coppice.schedule_runs (schedule, cause, scheduled_at, through_at, ticks, state, reason, job_id, started_at)
	SELECT 'sales', 'tick', tick, tick + (n - 1) * interval '24 hours', n, state, reason, job, CASE WHEN job > 0 THEN tick END
	FROM (VALUES (1, 4, 'skipped', 'missed', NULL), (5, 1, 'skipped', 'paused', NULL), (6, 1, 'completed', NULL, 9001),
		(7, 1, 'cancelled', NULL, 9002), (8, 1, 'running', NULL, 9003), (9, 1, 'cancelled', NULL, 9004)) AS v(day, n, state, reason, job),
		make_timestamptz(2023, 1, day, 4, 0, 0, 'UTC') AS tick`

const periodLines = `SELECT concat_ws(' ', value, state, reason, CASE WHEN missing THEN 'missing' END) FROM coppice.periods`

func TestTheMigrationRecordsOnlyKnownOutcomes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.NewWith(t, testdb.Empty{})
	restore(t, db, "testdata/pipelines/0.4.0.sql")
	_, err := db.Pool.Exec(t.Context(), earlierNights)
	require.NoError(t, err)
	client := migrateWithoutLoss(t, db)
	require.Equal(t, []string{
		"2023-01-01 skipped missed missing", "2023-01-02 skipped missed missing", "2023-01-04 skipped missed missing", "2023-01-05 skipped paused",
		"2023-01-06 completed", "2023-01-07 cancelled missing", "2023-01-08 ended", "2023-01-09 ended", tickDay + " stalled missing",
	}, list[string](t, db.Pool, periodLines+` ORDER BY starts_at`))
	require.Equal(t, []string{"shops completed", "extract stalled", "load pending"},
		list[string](t, db.Pool, `SELECT name || ' ' || state FROM coppice.period_steps WHERE root_id = 1 ORDER BY job_id`))
	require.Equal(t, 7, count(t, db.Pool, `period_runs WHERE kind IS NULL`), "the triggers for other regions, and a rerun of one")
	require.Equal(t, []string{"sales"}, list[string](t, db.Pool, `SELECT name FROM coppice.schedules WHERE covered_before = covered`))
	testcheck.AssertInvariants(t, client.Store())
}

// Package schedule tests that such a check frees the step.
func TestTheMigrationChecksStepsThatWaitForAPeriodThatNeverExisted(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.NewWith(t, testdb.Empty{})
	restore(t, db, "testdata/periods/0.5.0.sql")
	_, err := db.Pool.Exec(t.Context(), `UPDATE coppice.need_edges SET starts_at = '2024-02-20Z', tick = '2024-02-21 03:00Z'
		WHERE upstream = 'orders' AND job_id IN (SELECT job_id FROM coppice.need_steps WHERE waiting_since IS NOT NULL);
		UPDATE coppice.schedules SET updated_at = created_at + interval '1 second' WHERE name = 'orders';
		DELETE FROM coppice.need_checks`)
	require.NoError(t, err)
	m, err := migrations.ForPool(db.Pool, db.Schema)
	require.NoError(t, err)
	_, err = m.UpTo(t.Context(), 151)
	require.NoError(t, err)
	const checksOfOrders = `need_checks WHERE upstream = 'orders' AND starts_at IS NULL`
	before := count(t, db.Pool, checksOfOrders)
	_, err = m.Up(t.Context())
	require.NoError(t, err)
	require.Equal(t, before+1, count(t, db.Pool, checksOfOrders))
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	testcheck.AssertInvariants(t, client.Store())
}
