package migrations_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
)

// Ways in which an application takes its lock.
const (
	sessionLock     = `SELECT pg_advisory_lock(-42)`
	transactionLock = `BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_advisory_xact_lock(4, -2)`
)

// upUnderLock migrates while one replica holds a lock, and the others wait for it. They use all connections of the migrator's pool.
func upUnderLock(t *testing.T, db *pgxpool.Pool, lock string, replicas int, build func(*pgxpool.Pool) *migrations.Migrator) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	config := db.Config()
	config.MaxConns = int32(replicas)
	pool := connect(t, config)
	defer pool.Close()
	holder, err := pool.Acquire(ctx)
	require.NoError(t, err)
	defer holder.Release()
	require.NoError(t, second(holder.Exec(ctx, lock)))

	const unlock = `ROLLBACK; SELECT pg_advisory_unlock_all()`
	var others errgroup.Group
	for range replicas - 1 {
		others.Go(func() error { return second(pool.Exec(ctx, lock+";"+unlock)) })
		awaitSession(t, db, `wait_event = 'advisory'`)
	}
	_, err = build(pool).Up(ctx)
	require.NoError(t, second(holder.Exec(ctx, unlock)))
	require.NoError(t, others.Wait())
	return err
}

func awaitSession(t *testing.T, db *pgxpool.Pool, condition string) {
	t.Helper()
	require.Eventually(t, func() bool {
		return db.QueryRow(t.Context(), `SELECT FROM pg_stat_activity WHERE datname = current_database() AND `+condition).Scan() == nil
	}, 2*time.Minute, 50*time.Millisecond)
}

// withIndex returns a migrator whose last migration indexes the table extra.
func withIndex(t *testing.T, pool *pgxpool.Pool) *migrations.Migrator {
	t.Helper()
	return migrator(t, pool, "coppice").With(fmt.Sprintf("%05d_index.sql", migrations.Latest()+1), `-- +goose NO TRANSACTION
-- +goose Up
DROP INDEX CONCURRENTLY IF EXISTS "coppice".extra_n;
CREATE INDEX CONCURRENTLY extra_n ON "coppice".extra (n);
`)
}

func TestMigrationFinishesUnderTheApplicationsLock(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := database(t)
	current := func(pool *pgxpool.Pool) *migrations.Migrator { return migrator(t, pool, "coppice") }
	require.NoError(t, upUnderLock(t, db, sessionLock, 2, current))
	want := catalog(t, db, "coppice")
	for _, c := range []struct {
		from     int64
		lock     string
		replicas int
	}{{1, sessionLock, 2}, {51, transactionLock, 1}} {
		require.NoError(t, second(current(db).DownTo(t.Context(), 0)))
		require.NoError(t, second(current(db).UpTo(t.Context(), c.from)))
		require.NoError(t, upUnderLock(t, db, c.lock, c.replicas, current))
		assert.Equal(t, want, catalog(t, db, "coppice"))
	}
}

func TestUpgradeThatCannotFinishNamesTheApplicationsLock(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		pages int
		lock  string
		want  string
	}{
		"large table":  {9000, sessionLock, "which waits for advisory lock -42 of process"},
		"locked table": {0, transactionLock + `; DELETE FROM coppice.extra`, "which holds advisory lock (4, -2)"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := database(t)
			require.NoError(t, second(migrator(t, db, "coppice").Up(t.Context())))
			exec(t, db, fmt.Sprintf(`CREATE UNLOGGED TABLE coppice.extra WITH (fillfactor = 10) AS
				SELECT n, repeat('x', 500) FROM generate_series(1, %d) n`, c.pages))
			later := func(pool *pgxpool.Pool) *migrations.Migrator { return withIndex(t, pool) }
			require.ErrorContains(t, upUnderLock(t, db, c.lock, 2, later), c.want)

			require.NoError(t, upUnderLock(t, db, sessionLock, 1, later))
			require.NoError(t, db.QueryRow(t.Context(), `SELECT FROM pg_index WHERE indrelid = 'coppice.extra'::regclass AND indisvalid`).Scan())
		})
	}
}

func TestIndexBuildKeepsWaitingForAnUnrelatedTransaction(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := database(t)
	require.NoError(t, second(migrator(t, db, "coppice").Up(t.Context())))
	exec(t, db, `CREATE TABLE coppice.extra (n integer)`)
	holder, err := db.Acquire(t.Context())
	require.NoError(t, err)
	defer holder.Release()
	require.NoError(t, second(holder.Exec(t.Context(), sessionLock)))
	dump, err := db.Begin(t.Context())
	require.NoError(t, err)
	defer dump.Rollback(t.Context())
	require.NoError(t, second(dump.Exec(t.Context(), `SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; TABLE coppice.queues`)))

	m := withIndex(t, db)
	var upgrade errgroup.Group
	upgrade.Go(func() error { return second(m.Up(t.Context())) })
	awaitSession(t, db, `wait_event = 'virtualxid' AND query_start < now() - interval '3 seconds'`)
	// The build would also wait for the migration lock's transaction, if that ran queries.
	awaitSession(t, db, `state = 'idle in transaction' AND state_change < now() - interval '3 seconds'
		AND pid IN (SELECT pid FROM pg_locks WHERE locktype = 'advisory')`)
	require.NoError(t, dump.Rollback(t.Context()))
	require.NoError(t, upgrade.Wait())
}
