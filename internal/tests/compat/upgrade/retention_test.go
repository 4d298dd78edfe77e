package upgrade_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
)

// ageSQL moves every stored time two years back, which is beyond every default retention.
const ageSQL = `DO $$ DECLARE change text; BEGIN
	FOR change IN SELECT format('ALTER TABLE %1$s DISABLE TRIGGER USER; UPDATE %1$s SET %2$s; ALTER TABLE %1$s ENABLE TRIGGER USER',
			c.oid::regclass, string_agg(format('%I = %1$I - make_interval(years => 2)', attname), ', '))
		FROM pg_class c JOIN pg_attribute a ON attrelid = c.oid AND atttypid = 'timestamptz'::regtype AND attgenerated = ''
		WHERE relnamespace = 'coppice'::regnamespace AND relkind IN ('r', 'p') AND NOT relispartition AND relname <> 'history_parts' GROUP BY c.oid
	LOOP EXECUTE change; END LOOP;
END $$`

// seedRetention leaves old data, of which the release's reaper has purged all that it would without an archive. Only the dead letter in the queue
// "expired" has died since. Dead letters are named after their queues.
func seedRetention(s site) any {
	k := trees{}
	s.coppice("queue retention idle --yes --dead 2h --archive required")
	for queue, flags := range map[string]string{
		plain: "--dead forever", "archived": "--dead 1h --archive required", "archived-forever": "--archive required",
		"kept": "--dead 1h", "purged": "--dead 1h", "dismissed": "--dead 1h",
	} {
		s.coppice("queue retention --yes "+flags, queue)
		k[queue] = s.insert(`{"kind": "step", "args": "dies", "queue": "` + queue + `"}`)
	}
	// This tree completes, and only its tolerated dead letter holds its history.
	k["tolerant"] = s.insert(`{"kind": "step", "on_dead": "proceed", "children": [{"kind": "step"}, {"kind": "step", "args": "dies"}]}`)
	s.insert(chain("lives", ""))
	s.fails("", stepWorker("--until-idle --env OUTAGE=yes --queue default --queue archived --queue archived-forever --queue kept --queue purged "+
		"--queue dismissed")...)
	s.coppice("dlq keep", k["kept"])
	s.coppice("dlq dismiss --yes --why obsolete", k["dismissed"])
	s.coppice("token create revoked --role viewer")
	s.coppice("token revoke revoked")

	s.exec(ageSQL + `; UPDATE coppice.history_parts SET due_at = '-infinity'`)
	s.coppice("reaper retention --yes --keep-audit 400d --keep-errors 30d --keep-idle 30d") // the defaults of Go programs
	s.coppice("reaper run --drain")
	s.coppice("reaper run --drain") // for what the first has released
	s.coppice("queue retention expired --yes --dead 1h")
	k["expired"] = s.insert(`{"kind": "step", "queue": "expired"}`)
	s.coppice("job dead-letter --yes", k["expired"])
	s.exec(`DELETE FROM coppice.retentions; UPDATE coppice.dead_jobs SET failed_at = failed_at - interval '2 hours' WHERE queue = 'expired'`)
	return k
}

func requireEveryRetention(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	assert.Zero(t, count(t, pool, `dead_jobs WHERE queue = 'purged'`))
	assert.Zero(t, count(t, pool, `history WHERE child_key = 'a'`))
	for _, rows := range []string{
		`history WHERE on_dead = 'proceed'`, `dismissed_jobs`, `api_tokens WHERE revoked_at IS NOT NULL`, `job_logs`, `job_errors`,
		`dead_jobs WHERE kept`, `dead_jobs WHERE queue = 'archived'`, `queues WHERE name = 'idle' AND archive`,
	} {
		assert.Positive(t, count(t, pool, rows), rows)
	}
}

// finishRetention checks that reapers delete nothing that the release kept, and purge a queue that requires an archive only into one.
func finishRetention(s site, known func(any)) {
	t, pool, k := s.t, s.db.Pool, trees{}
	known(&k)
	stored := func() []string {
		return list[string](t, pool, `SELECT 'job ' || id FROM coppice.dead_jobs UNION ALL SELECT 'job ' || id FROM coppice.history
			UNION ALL SELECT 'dismissed ' || id FROM coppice.dismissed_jobs UNION ALL SELECT 'token ' || name FROM coppice.api_tokens
			UNION ALL SELECT 'error ' || job_id FROM coppice.job_errors UNION ALL SELECT 'log ' || job_id FROM coppice.job_logs`)
	}
	before := stored()
	s.coppice("migrate up")
	s.coppice("reaper run --drain")
	st, err := store.New(pool, s.db.Schema)
	require.NoError(t, err)
	withDefaults, err := reaper.New(st, reaper.Config{})
	require.NoError(t, err)
	require.NoError(t, withDefaults.Drain(t.Context(), reaper.DrainOptions{}))
	assert.ElementsMatch(t, before, append(stored(), "job "+k["expired"]))
	for queue, seconds := range map[string]string{"archived": "3600", "idle": "7200", "archived-forever": "null"} {
		settings := s.coppice("queue retention --json", queue)
		assert.Regexp(t, `"dead_retention_seconds": ?`+seconds+`\b`, settings)
		assert.Regexp(t, `"archive": ?"required"`, settings)
	}

	dir, letters := t.TempDir(), s.deadLetters()
	s.coppice("reaper run --drain --archive-dir", dir)
	assert.ElementsMatch(t, letters, append(s.deadLetters(), k["archived"]))
	archives, err := filepath.Glob(filepath.Join(dir, "*", "*.jsonl"))
	require.NoError(t, err)
	require.Len(t, archives, 1)
	record, err := os.ReadFile(archives[0])
	require.NoError(t, err)
	assert.Regexp(t, `"id": ?`+k["archived"]+`,`, string(record))
}
