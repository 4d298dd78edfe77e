package upgrade_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
)

// An interrupted upgrade leaves version 89, at which workers already keep the records of new runs.
func TestAResumedMigrationDoesNotLockTheRecordsOfNewRuns(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	db := testdb.NewWith(t, testdb.Empty{})
	restore(t, db, "testdata/pipelines/0.4.0.sql")
	_, err := db.Pool.Exec(ctx, earlierNights)
	require.NoError(t, err)
	m, err := migrations.ForPool(db.Pool, migrations.DefaultSchema)
	require.NoError(t, err)
	_, err = m.UpTo(ctx, 89)
	require.NoError(t, err)

	// The first run makes up a cancelled night, and the second has a period of its own.
	_, err = db.Pool.Exec(ctx, `INSERT INTO coppice.schedule_runs (schedule, cause, scheduled_at, through_at, ticks, state, job_id, started_at)
				SELECT 'sales', 'backfill', tick, tick, 1, 'completed', job, now()
				FROM (VALUES (8, 9101), (21, 9102)) AS v(day, job), make_timestamptz(2023, 1, day, 4, 0, 0, 'UTC') AS tick`)
	require.NoError(t, err)
	const newRuns = periodLines + ` WHERE root_id > 9100 ORDER BY starts_at`
	want := []string{"2023-01-07 completed", "2023-01-20 completed"}
	require.Equal(t, want, list[string](t, db.Pool, newRuns))

	worker, err := db.Pool.Begin(ctx)
	require.NoError(t, err)
	defer func() { _ = worker.Rollback(context.Background()) }()
	_, err = worker.Exec(ctx, `SELECT FROM coppice.periods WHERE root_id = 9102 FOR UPDATE`)
	require.NoError(t, err)
	_, err = m.UpTo(ctx, 90)
	require.NoError(t, err)
	require.NoError(t, worker.Commit(ctx))
	require.Equal(t, want, list[string](t, db.Pool, newRuns), "the cancelled run must not become current")
	testcheck.AssertInvariants(t, migrateWithoutLoss(t, db).Store())
}
