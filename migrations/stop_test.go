package migrations_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
)

// register adds a live worker in a way that every version accepts.
const register = `INSERT INTO coppice.workers (id, expires_at, pid, name, host, queues, kinds)
	VALUES (nextval('coppice.worker_ids'), now() + interval '1 hour', 77, 'mailer', 'app-1', '{}', '{}');`

func versionOf(t *testing.T, m *migrations.Migrator) int64 {
	t.Helper()
	version, err := m.Version(t.Context())
	require.NoError(t, err)
	return version
}

func TestLiveWorkersRefuseAnUpgradeBeforeItsFirstMigration(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	ctx, pool := t.Context(), database(t)
	m := migrator(t, pool, migrations.DefaultSchema)
	require.NoError(t, m.CheckStopped(ctx), "a missing schema has no workers")
	require.NoError(t, second(m.UpTo(ctx, 1)))
	exec(t, pool, strings.Repeat(register, 22))

	var printed strings.Builder
	require.NoError(t, migrations.PrintUpgrade(&printed, m.Schema(), 1))
	require.ErrorIs(t, m.CheckStopped(ctx), migrations.ErrWorkersRunning)
	for _, err := range []error{second(m.Up(ctx)), testdb.ExecScript(ctx, pool, printed.String())} {
		require.ErrorContains(t, err, `workers are running: "mailer" (host app-1, pid 77), "mailer"`)
		require.ErrorContains(t, err, "and 2 more. ")
	}
	assert.EqualValues(t, 1, versionOf(t, m))
	require.NoError(t, second(m.UpTo(ctx, 26)), "these need no stop")

	exec(t, pool, `UPDATE coppice.workers SET expires_at = now()`)
	require.NoError(t, second(m.Up(ctx)))
	exec(t, pool, register)
	require.NoError(t, m.CheckStopped(ctx), "nothing is pending")
}

// strictPool is a pool whose defaults would hide a late commit from the migration, and cancel a long conversion.
func strictPool(t *testing.T, pool *pgxpool.Pool) *pgxpool.Pool {
	t.Helper()
	config := pool.Config()
	config.ConnConfig.RuntimeParams["default_transaction_isolation"] = "repeatable read"
	config.ConnConfig.RuntimeParams["statement_timeout"] = "1min"
	return connect(t, config)
}

func TestAWorkerThatRegistersAfterTheEarlyCheckRefusesTheUpgrade(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	ctx, pool := t.Context(), database(t)
	m := migrator(t, strictPool(t, pool), migrations.DefaultSchema)
	require.NoError(t, second(m.UpTo(ctx, 151)))
	registration, err := pool.Begin(ctx)
	require.NoError(t, err)
	defer registration.Rollback(ctx)
	require.NoError(t, second(registration.Exec(ctx, register)))

	var migration errgroup.Group
	migration.Go(func() error { return second(m.Up(ctx)) })
	blockedBy(t, pool, registration)
	require.NoError(t, registration.Commit(ctx))
	require.ErrorIs(t, migration.Wait(), migrations.ErrWorkersRunning)
	assert.EqualValues(t, 151, versionOf(t, m))

	exec(t, pool, `DELETE FROM coppice.workers;
		CREATE TABLE seen (settings text, unlocked text[]);
		CREATE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO seen SELECT current_setting('transaction_isolation') || ' ' || current_setting('statement_timeout'), ARRAY(
				SELECT relname FROM pg_class c WHERE relnamespace = 'coppice'::regnamespace AND relkind IN ('r', 'p') AND oid <> TG_RELID
				AND NOT EXISTS (SELECT FROM pg_locks WHERE pid = pg_backend_pid() AND relation = c.oid AND mode = 'AccessExclusiveLock'));
			RETURN NEW;
		END $$;
		CREATE TRIGGER look BEFORE INSERT ON coppice.goose_db_version FOR EACH ROW EXECUTE FUNCTION look()`)
	require.NoError(t, second(m.UpTo(ctx, 152)))
	var seen string
	require.NoError(t, pool.QueryRow(ctx, `SELECT settings || ' ' || unlocked::text FROM seen`).Scan(&seen))
	assert.Equal(t, "read committed 0 {}", seen)
}
