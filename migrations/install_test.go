package migrations_test

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/migrations"
)

// contentsSQL describes what catalog omits: every object's name and privileges, and all rows and sequence values. It includes the order of
// each table's indexes, by which the planner breaks ties. The order of columns does not matter, because statements name them.
const contentsSQL = `WITH relation AS (SELECT * FROM pg_class WHERE relnamespace = 'jobs'::regnamespace)
	SELECT 'object ' || pg_describe_object(classid, objid, objsubid) FROM pg_depend
	WHERE refclassid = 'pg_namespace'::regclass AND refobjid = 'jobs'::regnamespace
	UNION ALL
	SELECT format('schema %s %s', nspowner, nspacl) FROM pg_namespace WHERE nspname = 'jobs'
	UNION ALL
	SELECT format('relation %s %s %s %s %s %s %s', relname, relowner, relacl, relpersistence,
		pg_get_partkeydef(oid), pg_get_expr(relpartbound, oid), (SELECT reloptions FROM pg_class WHERE oid = r.reltoastrelid))
	FROM relation r
	UNION ALL
	SELECT format('column %s %s %s', relname, to_jsonb(a) - '{attrelid,atttypid,attnum,atthasmissing,attmissingval}'::text[], col_description(r.oid, attnum))
	FROM relation r JOIN pg_attribute a ON attrelid = r.oid AND attnum > 0 AND NOT attisdropped
	UNION ALL
	SELECT format('index %s %s %s %s', relname, rank() OVER (PARTITION BY indrelid ORDER BY indexrelid), indisvalid, indisreplident)
	FROM relation r JOIN pg_index ON indexrelid = r.oid
	UNION ALL
	SELECT format('%s %s', pg_get_triggerdef(t.oid), tgenabled) FROM relation r JOIN pg_trigger t ON tgrelid = r.oid
	UNION ALL
	SELECT format('function %s %s %s', oid::regprocedure, proowner, proacl) FROM pg_proc WHERE pronamespace = 'jobs'::regnamespace
	UNION ALL
	SELECT format('type %s %s %s', typname, typbasetype, typacl) FROM pg_type WHERE typnamespace = 'jobs'::regnamespace
	UNION ALL
	SELECT format('sequence %s', s) FROM pg_sequences s WHERE schemaname = 'jobs'
	UNION ALL
	SELECT format('rows %s %s', relname,
		query_to_xml(format($$SELECT to_jsonb(t) - 'tstamp' AS row FROM %s t ORDER BY 1$$, oid::regclass), false, false, ''))
	FROM relation WHERE relkind = 'r'
	ORDER BY 1`

func contents(t *testing.T, pool *pgxpool.Pool) []string {
	t.Helper()
	rows, err := pool.Query(t.Context(), contentsSQL)
	require.NoError(t, err)
	lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err)
	return append(lines, catalog(t, pool, "jobs")...)
}

// transactions counts the transactions that recorded the versions.
func transactions(t *testing.T, pool *pgxpool.Pool) (n int64) {
	t.Helper()
	require.NoError(t, pool.QueryRow(t.Context(), `SELECT count(DISTINCT xmin::text) FROM jobs.goose_db_version`).Scan(&n))
	return n
}

func TestTheSchemaFolderEqualsTheMigratedSchema(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, setup := range map[string]string{
		"usual privileges": `SELECT`,
		"default privileges": `ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
			ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS TO pg_monitor;
			ALTER DEFAULT PRIVILEGES GRANT SELECT, INSERT ON TABLES TO pg_monitor;
			ALTER DEFAULT PRIVILEGES GRANT USAGE ON SEQUENCES TO pg_monitor`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			migrated := database(t)
			exec(t, migrated, setup)
			require.NoError(t, second(migrator(t, migrated, "jobs").UpTo(t.Context(), 1)))
			require.NoError(t, second(migrator(t, migrated, "jobs").Up(t.Context())))
			require.Equal(t, migrations.Latest()+1, transactions(t, migrated))

			installed := database(t)
			exec(t, installed, setup)
			require.NoError(t, second(migrator(t, installed, "jobs").Up(t.Context())))
			require.EqualValues(t, 1, transactions(t, installed))

			assert.Equal(t, contents(t, migrated), contents(t, installed))
		})
	}
}

// A concurrent index build would wait for this snapshot.
func TestInstallDoesNotWaitForOtherTransactions(t *testing.T) {
	t.Parallel()
	pool := database(t)
	tx, err := pool.BeginTx(t.Context(), pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
	require.NoError(t, err)
	defer tx.Rollback(t.Context())
	require.NoError(t, second(tx.Exec(t.Context(), `SELECT count(*) FROM pg_class`)))

	config := pool.Config()
	config.ConnConfig.RuntimeParams["statement_timeout"] = "30s"
	applied, err := migrator(t, connect(t, config), "jobs").Up(t.Context())
	require.NoError(t, err)
	assert.Len(t, applied, int(migrations.Latest()))
}

func TestFailedInstallLeavesNoTables(t *testing.T) {
	t.Parallel()
	pool := database(t)
	exec(t, pool, `CREATE SCHEMA jobs; CREATE TABLE jobs.rerun_bulks ()`)
	m := migrator(t, pool, "jobs")

	applied, err := m.Up(t.Context())
	require.ErrorContains(t, err, `"rerun_bulks" already exists`)
	assert.Empty(t, applied)
	assert.Equal(t, []string{"rerun_bulks"}, tables(t, pool, "jobs"))

	exec(t, pool, `DROP TABLE jobs.rerun_bulks`)
	require.NoError(t, second(m.Up(t.Context())))
	require.NoError(t, m.Check(t.Context()))
}
