package migrations_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
)

// next returns the migrator of the next release, whose migration builds an index and declares the oldest program.
func next(m *migrations.Migrator, oldest int64) *migrations.Migrator {
	version := migrations.Latest() + 1
	return m.With(fmt.Sprintf("%05d_next.sql", version), fmt.Sprintf(`-- +goose NO TRANSACTION
-- +goose Up
DROP INDEX CONCURRENTLY IF EXISTS coppice.queues_created;
CREATE INDEX CONCURRENTLY queues_created ON coppice.queues (created_at);
COMMENT ON TABLE coppice.goose_db_version IS 'Coppice schema version %d; oldest program version %d';
`, version, oldest))
}

func TestAProgramAcceptsANewerSchemaThatIsCompatible(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), testdb.New(t).Pool
	m := migrator(t, pool, migrations.DefaultSchema)
	require.NoError(t, second(next(m, migrations.Latest()).Up(ctx)))

	require.NoError(t, migrations.Check(ctx, pool, m.Schema()))
	applied, err := m.Up(ctx)
	require.NoError(t, err)
	assert.Empty(t, applied)
	version, err := m.Version(ctx)
	require.NoError(t, err)
	assert.Equal(t, migrations.Latest()+1, version)
	status, err := m.Status(ctx)
	require.NoError(t, err)
	assert.Len(t, status, int(migrations.Latest()))
	require.ErrorAs(t, second(m.DownTo(ctx, 0)), new(*migrations.NewerError), "it does not know what to drop")

	exec(t, pool, `INSERT INTO coppice.goose_db_version (version_id, is_applied) VALUES (9999, true)`)
	require.ErrorAs(t, m.Check(ctx), new(*migrations.NewerError), "the declaration is not about that version")
}

func TestAProgramRejectsANewerSchemaThatIsIncompatible(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), testdb.New(t).Pool
	m := migrator(t, pool, migrations.DefaultSchema)
	later := migrations.Latest() + 1
	require.NoError(t, second(next(m, later).Up(ctx)))
	for _, err := range []error{m.Check(ctx), second(m.Up(ctx))} {
		var newer *migrations.NewerError
		require.ErrorAs(t, err, &newer)
		assert.Equal(t, migrations.NewerError{Schema: m.Schema(), Have: later, Want: later - 1, Oldest: later}, *newer)
		assert.ErrorContains(t, err, fmt.Sprintf("needs a program built for version %d or later", later))
	}
}

// blockedBy waits until a session waits for tx, and returns its process id.
func blockedBy(t *testing.T, pool *pgxpool.Pool, tx pgx.Tx) (pid int32) {
	t.Helper()
	require.Eventually(t, func() bool {
		return pool.QueryRow(t.Context(), `SELECT pid FROM pg_stat_activity WHERE $1 = ANY (pg_blocking_pids(pid))`,
			int32(tx.Conn().PgConn().PID())).Scan(&pid) == nil
	}, time.Minute, 10*time.Millisecond)
	return pid
}

func TestIndexIsBuiltConcurrentlyAndRebuiltAfterAFailure(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), testdb.New(t).Pool
	m := next(migrator(t, pool, migrations.DefaultSchema), 1)
	tx, err := pool.Begin(ctx)
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(ctx, `INSERT INTO coppice.queues (name) VALUES ('open')`)
	require.NoError(t, err)

	var migration errgroup.Group
	migration.Go(func() error { return second(m.Up(ctx)) })
	building := blockedBy(t, pool, tx)
	exec(t, pool, `INSERT INTO coppice.queues (name) VALUES ('meanwhile')`)
	exec(t, pool, fmt.Sprintf(`SELECT pg_cancel_backend(%d)`, building))
	require.ErrorContains(t, migration.Wait(), "57014")
	require.NoError(t, tx.Commit(ctx))
	valid := func() (is bool) {
		require.NoError(t, pool.QueryRow(ctx, `SELECT indisvalid FROM pg_index
			WHERE indexrelid = 'coppice.queues_created'::regclass`).Scan(&is))
		return is
	}
	require.False(t, valid())

	require.NoError(t, second(m.Up(ctx)))
	assert.True(t, valid())
}

func TestPrintUpgradeMakesTheSameTablesAsUp(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const schema = `our "job's" -- $$`
	ctx, pool := t.Context(), database(t)
	m := migrator(t, pool, schema)
	require.NoError(t, second(m.Up(ctx)))
	want := catalog(t, pool, schema)
	require.NoError(t, second(m.DownTo(ctx, 0)))
	require.NoError(t, second(m.UpTo(ctx, 1)))

	var sql strings.Builder
	require.NoError(t, migrations.PrintUpgrade(&sql, schema, 1))
	exec(t, pool, sql.String())
	assert.Equal(t, want, catalog(t, pool, schema))
	require.NoError(t, m.Check(ctx))

	_, err := pool.Exec(ctx, sql.String())
	require.ErrorContains(t, err, fmt.Sprintf("upgrades from version 1, but the schema is at version %d", migrations.Latest()))
	require.ErrorIs(t, migrations.PrintUpgrade(&sql, schema, 0), migrations.ErrUnknownVersion)
}

func TestNothingInTheSchemaDependsOnItsNameOrLacksAReplicaIdentity(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	ctx, pool := t.Context(), database(t)
	m := migrator(t, pool, "spinney")
	require.NoError(t, second(m.UpTo(ctx, 1)))
	exec(t, pool, `CREATE TABLE spinney.history_20260101 PARTITION OF spinney.history FOR VALUES FROM ('2026-01-01Z') TO ('2026-01-02Z')`)
	require.NoError(t, second(m.Up(ctx)))
	faults := func() []string {
		rows, err := pool.Query(ctx, `SELECT proname::text FROM pg_proc WHERE pronamespace = 'spinney'::regnamespace
				AND (prosrc LIKE '%spinney%' OR proconfig::text LIKE '%spinney%')
			UNION ALL SELECT relname FROM pg_class c WHERE relnamespace = 'spinney'::regnamespace AND relkind IN ('r', 'p')
				AND relreplident = 'd' AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary)`)
		require.NoError(t, err)
		names, err := pgx.CollectRows(rows, pgx.RowTo[string])
		require.NoError(t, err)
		return names
	}
	assert.Empty(t, faults())
}

func TestReplicaWithStaleSequencesIsMigrated(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), database(t)
	m := migrator(t, pool, migrations.DefaultSchema)
	require.NoError(t, second(m.UpTo(ctx, 1)))
	exec(t, pool, `ALTER TABLE coppice.goose_db_version ALTER id RESTART`)
	require.NoError(t, second(m.Up(ctx)))
	require.NoError(t, m.Check(ctx))
}

func TestNewBulkTablesInheritThePrivilegesOnBulks(t *testing.T) {
	t.Parallel()
	pool := database(t)
	m := migrator(t, pool, migrations.DefaultSchema)
	_, err := m.UpTo(t.Context(), 1)
	require.NoError(t, err)
	exec(t, pool, "GRANT SELECT ON coppice.bulks TO PUBLIC; GRANT INSERT ON coppice.bulks TO pg_monitor")
	_, err = m.Up(t.Context())
	require.NoError(t, err)
	for _, table := range []string{"job_bulks", "rerun_bulks", "job_bulk_entries", "bulk_outcomes", "bulk_deaths", "bulk_finalizers", "bulk_superseded"} {
		var got []bool
		require.NoError(t, pool.QueryRow(t.Context(), `SELECT array_agg(has_table_privilege('pg_monitor', $1::text, p) ORDER BY n)
			FROM unnest(ARRAY['SELECT', 'INSERT', 'DELETE']) WITH ORDINALITY AS u(p, n)`, "coppice."+table).Scan(&got))
		assert.Equal(t, []bool{true, true, false}, got, table)
	}
}
