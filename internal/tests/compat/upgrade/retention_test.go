package upgrade_test

import (
	"path/filepath"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
)

// ageSQL moves every stored time five years back, which is beyond every default retention.
const ageSQL = `DO $$ DECLARE change text; BEGIN
	FOR change IN SELECT format('ALTER TABLE %1$s DISABLE TRIGGER USER; UPDATE %1$s SET %2$s; ALTER TABLE %1$s ENABLE TRIGGER USER',
			c.oid::regclass, string_agg(format('%I = %1$I - make_interval(years => 5)', attname), ', '))
		FROM pg_class c JOIN pg_attribute a ON attrelid = c.oid AND atttypid = 'timestamptz'::regtype AND attgenerated = ''
		WHERE relnamespace = 'coppice'::regnamespace AND relkind IN ('r', 'p') AND NOT relispartition GROUP BY c.oid
	LOOP EXECUTE change; END LOOP;
END $$`

// keptByTheRelease lets the release purge all that it will of its own stored data, years later. Current reapers must then delete
// nothing: neither the command, nor one that applies the default retentions.
func keptByTheRelease(old, current site, version string) {
	t, pool := old.t, old.db.Pool
	restore(t, old.db, filepath.Join("testdata", "recovery", version+".sql"))
	old.coppice("token create revoked --role viewer")
	old.coppice("token revoke revoked")
	// The tree has completed, and only a tolerated dead letter holds its history.
	tolerant := old.insert(`{"kind": "step", "queue": "t", "on_dead": "proceed",
		"children": [{"kind": "step", "queue": "t"}, {"kind": "step", "queue": "t", "args": "dies"}]}`)
	old.fails("", stepWorker("--queue t --until-idle --env OUTAGE=yes")...)
	old.exec(ageSQL + `; DELETE FROM coppice.retentions;
		UPDATE coppice.queues SET history_retention = NULL;
		INSERT INTO coppice.queues (name, idle_since) VALUES ('unused', now() - interval '500 days')`)
	finished := count(t, pool, `history`)
	old.coppice("reaper run --drain")
	old.coppice("reaper run --drain") // for what the first has released
	require.Less(t, count(t, pool, `history`), finished)
	for _, rows := range []string{
		`history WHERE id = ` + tolerant, `dismissed_jobs`, `dismissed_results`, `api_tokens WHERE revoked_at IS NOT NULL`, `job_logs`,
		`dead_jobs WHERE kind = 'run:copy'`, `dead_jobs WHERE queue = 'archived'`, `queues WHERE name = 'unused'`,
		`audit WHERE at < now() - interval '400 days'`, `job_errors WHERE at < now() - interval '400 days'`,
	} {
		require.Positive(t, count(t, pool, rows), rows)
	}

	columns := columnsOf(t, pool)
	columns["queues"], columns["schedules"] = "name", "name"             // passes update the other columns
	for _, rewritten := range []string{"history_parts", "queue_stats"} { // by every pass
		delete(columns, rewritten)
	}
	kept := rowsOf(t, pool, columns)
	assertKept := func() {
		for table, rows := range rowsOf(t, pool, columns) {
			assert.Subset(t, rows, kept[table], table)
		}
	}
	current.coppice("migrate up")
	current.coppice("reaper run --drain")
	assertKept()

	// Go programs of the release have these defaults, which its command applies only if they are set.
	old.coppice("reaper retention --yes --keep-audit 400d --keep-errors 30d --keep-idle 30d")
	old.coppice("reaper run --drain")
	old.exec(`DELETE FROM coppice.retentions`)
	kept = rowsOf(t, pool, columns)
	st, err := store.New(pool, old.db.Schema)
	require.NoError(t, err)
	r, err := reaper.New(st, reaper.Config{})
	require.NoError(t, err)
	require.NoError(t, r.Drain(t.Context(), reaper.DrainOptions{}))
	assertKept()
}
