package upgrade_test

import (
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

// behindOldWorkers returns the steps of a dump that waited only for older workers to stop. The migration starts them.
func behindOldWorkers(t *testing.T, pool *pgxpool.Pool) []int64 {
	t.Helper()
	return list[int64](t, pool, `SELECT id FROM coppice.jobs j WHERE seal_by = '2210-01-01Z' AND to_jsonb(j) ->> 'waits_for' IS NULL`)
}

// expectPlainValues reads the seal deadlines and the retentions of a dump's jobs. The function that it returns checks them after the
// migration: those that stood for something else have become plain values, and all others are the same.
func expectPlainValues(t *testing.T, pool *pgxpool.Pool, started []int64) (check func()) {
	t.Helper()
	tables, dismissed := []string{"jobs", "dead_jobs", "history"}, `(SELECT 0 AS id, 0 AS keep_ms) d`
	if list[bool](t, pool, `SELECT to_regclass('coppice.dismissed_jobs') IS NOT NULL`)[0] {
		tables, dismissed = append(tables, "dismissed_jobs"), `coppice.dismissed_jobs d`
	}
	read := func(values, table string) []string {
		return list[string](t, pool, `SELECT ROW(id, `+values+`)::text FROM coppice.`+table+` j WHERE id <> ALL ($1) ORDER BY id`, started)
	}
	want := map[string][]string{}
	for _, table := range tables {
		want[table] = read(`CASE WHEN seal_by = '2210-01-01Z' THEN 'decryption' WHEN seal_by > '2200-01-01Z' AND NOT sealed THEN 'dependencies' END,
			CASE WHEN seal_by < CASE kind WHEN 'coppice.signal' THEN created_at + interval '9 years' ELSE '2200-01-01Z' END THEN seal_by END`, table)
	}
	retentions := read(`coalesce((SELECT ROW(true, d.keep_ms)::text FROM `+dismissed+` WHERE d.id = j.id),
		ROW(CASE WHEN error LIKE 'dismissed: %' THEN true END, keep_ms)::text)`, "history")
	return func() {
		t.Helper()
		for _, table := range tables {
			assert.Equal(t, want[table], read(`blocked_on, seal_by`, table), table)
		}
		assert.Equal(t, retentions, read(`ROW(dismissed, keep_ms)::text`, "history"))
		assert.Equal(t, len(started), count(t, pool, `jobs WHERE id = ANY ($1) AND state = 'ready' AND blocked_on IS NULL AND seal_by IS NULL`, started))
	}
}

func TestAnOldProgramCanInsertAnyJobButABlockedOne(t *testing.T) {
	t.Parallel()
	db := testdb.NewWith(t, testdb.Empty{})
	restore(t, db, filepath.Join("testdata", "blocked", "0.6.0.sql"))
	migrateWithoutLoss(t, db)
	insertOpenFor := func(interval string) error { // as 0.6.0 does
		_, err := db.Pool.Exec(t.Context(), `INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args, round, sealed, seal_by)
			VALUES (1000000, 1000000, 'waiting', 'default', 'step', '{}', 1, false, now() + $1::text::interval)`, interval)
		return err
	}
	require.ErrorContains(t, insertOpenFor("250 years"), "jobs_program_too_old_for_dependencies")
	require.NoError(t, insertOpenFor("3650 days"))
}
