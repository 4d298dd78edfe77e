package testdb

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/migrations"
)

// copyBackSQL copies what the schema coppice has room for from the schema newer, without firing triggers.
const copyBackSQL = `DO $$
DECLARE
  r record;
BEGIN
  FOR r IN SELECT c.relname, string_agg(quote_ident(a.attname), ', ') AS columns
    FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''
    WHERE c.relnamespace = 'coppice'::regnamespace AND c.relkind IN ('r', 'p') AND NOT c.relispartition AND c.relname <> 'goose_db_version'
      AND EXISTS (SELECT FROM pg_attribute n WHERE n.attrelid = to_regclass('newer.' || quote_ident(c.relname)) AND n.attname = a.attname)
    GROUP BY 1
  LOOP
    EXECUTE format('ALTER TABLE coppice.%1$I DISABLE TRIGGER USER; DELETE FROM coppice.%1$I;
      INSERT INTO coppice.%1$I (%2$s) OVERRIDING SYSTEM VALUE SELECT %2$s FROM newer.%1$I;
      ALTER TABLE coppice.%1$I ENABLE TRIGGER USER', r.relname, r.columns);
  END LOOP;
  FOR r IN SELECT n.* FROM pg_sequences n JOIN pg_sequences o USING (sequencename)
    WHERE n.schemaname = 'newer' AND o.schemaname = 'coppice' AND sequencename NOT LIKE 'goose%'
  LOOP
    EXECUTE format('ALTER SEQUENCE coppice.%I MINVALUE %s MAXVALUE %s START %s RESTART %s',
      r.sequencename, r.min_value, r.max_value, r.start_value, coalesce(r.last_value + 1, r.start_value));
  END LOOP;
END $$;
DROP SCHEMA newer CASCADE;
UPDATE coppice.workers SET expires_at = least(expires_at, now())`

// Rewind replaces Coppice's tables with those of an earlier version, which keep the rows, and the columns that both versions have.
// It lets a test migrate data that the current code has written. The leases of workers end, as an upgrade requires.
func Rewind(t testing.TB, pool *pgxpool.Pool, version int64) {
	t.Helper()
	const onThisNode = "SET LOCAL citus.enable_ddl_propagation = off; "
	_, err := pool.Exec(t.Context(), onThisNode+"ALTER SCHEMA coppice RENAME TO newer")
	require.NoError(t, err)
	m, err := migrations.ForPool(pool, Schema)
	require.NoError(t, err)
	_, err = m.UpTo(t.Context(), version)
	require.NoError(t, err)
	_, err = pool.Exec(t.Context(), onThisNode+copyBackSQL)
	require.NoError(t, err)
	pool.Reset()
}
