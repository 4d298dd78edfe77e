package migrations_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
)

func TestUpgradeWaitsForAVacuumWithoutBlockingWriters(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	ctx, pool := t.Context(), database(t)
	m := migrator(t, pool, migrations.DefaultSchema)
	awaitedLock := func(version int64, table string) (mode string) {
		require.NoError(t, second(m.UpTo(ctx, version-1)))
		vacuum, err := pool.Begin(ctx)
		require.NoError(t, err)
		defer func() { _ = vacuum.Rollback(context.Background()) }()
		require.NoError(t, second(vacuum.Exec(ctx, `LOCK coppice.`+table+` IN SHARE UPDATE EXCLUSIVE MODE`)))

		var migration errgroup.Group
		migration.Go(func() error { return second(m.UpTo(ctx, version)) })
		require.Eventually(t, func() bool {
			return vacuum.QueryRow(ctx, `SELECT mode FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))`).Scan(&mode) == nil
		}, time.Minute, 10*time.Millisecond)
		require.NoError(t, vacuum.Commit(ctx))
		require.NoError(t, migration.Wait())
		return mode
	}
	for _, c := range []struct {
		version int64
		table   string
	}{{78, "failures"}, {86, "dead_jobs"}, {96, "jobs"}, {100, "results"}, {101, "audit"}} {
		assert.Equal(t, "ShareUpdateExclusiveLock", awaitedLock(c.version, c.table), "migration %d", c.version)
	}
}

func TestPrintedUpgradeHasTheCorrectedLocks(t *testing.T) {
	t.Parallel()
	var sql strings.Builder
	require.NoError(t, migrations.PrintUpgrade(&sql, migrations.DefaultSchema, 89))
	assert.Equal(t, 1, strings.Count(sql.String(), `LOCK TABLE "coppice".audit IN SHARE UPDATE EXCLUSIVE MODE`))
}
