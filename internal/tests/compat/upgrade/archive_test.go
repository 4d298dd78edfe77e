package upgrade_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

// archivedQueues runs the release's reaper where queue a and an idle queue require archiving, and b does not.
func archivedQueues(t *testing.T, db *testdb.DB, old, current programs) {
	t.Helper()
	s := site{t, db, current, plain}
	succeed(t, on(t, db.URL, old.coppice, "migrate", "up"))
	worker, _ := besideTheRelease(t, db, old, current, t.TempDir()+"/no-outage")
	s.coppice("queue retention a --dead 1h --archive required")
	s.coppice("queue retention idle --archive required")
	s.coppice("queue retention b --dead 1h")
	s.exec(`INSERT INTO coppice.dead_jobs (id, root_id, queue, kind, args, state, reason, failed_at)
		SELECT id, id, queue, 'k', '{}', 'dead', 'fatal', now() - interval '1 year'
		FROM (SELECT nextval('coppice.job_ids') AS id, queue FROM unnest('{a,a,b}'::text[]) queue) d;
		INSERT INTO coppice.job_errors (job_id, root_id, at, attempt, round, outcome, error)
		SELECT id, id, failed_at, 1, 0, 'error', 'x' FROM coppice.dead_jobs;
		UPDATE coppice.queues SET idle_since = now() - interval '1 year'`)
	since := list[string](t, db.Pool, `SELECT now()::text`)[0]
	eventually(t, "the release has run each pass", func() bool {
		return len(list[string](t, db.Pool, `SELECT DISTINCT name FROM coppice.passes
			WHERE started_at > $1::text::timestamptz AND ended_at IS NOT NULL`, since)) == 4
	})
	worker.stop(t)
	require.Zero(t, count(t, db.Pool, `passes WHERE error LIKE '%archiving%'`))
	require.Equal(t, []string{"a", "a"}, list[string](t, db.Pool, `SELECT queue FROM coppice.dead_jobs`))
	require.Equal(t, 2, count(t, db.Pool, `job_errors`))
	require.Equal(t, 2, count(t, db.Pool, `queues WHERE archive`))
	s.coppice("reaper run --archive-dir", t.TempDir())
	require.Zero(t, count(t, db.Pool, `dead_jobs`))
	s.coppice("queue retention a --archive none --yes")
	require.Equal(t, 2, count(t, db.Pool, `queues WHERE dead_retention = '1 hour'`))
}

// archivedRetention has 0.2.0 change the retention of a queue that requires archiving, and run its reaper there.
func archivedRetention(old, current site) {
	current.coppice("migrate up")
	current.coppice("queue retention a --dead 1h --archive required")
	current.exec(`INSERT INTO coppice.dead_jobs (id, root_id, queue, kind, args, state, reason, failed_at)
		SELECT id, id, 'a', 'k', '{}', 'dead', 'fatal', now() - interval '1 year' FROM nextval('coppice.job_ids') id`)
	for _, c := range [][2]string{{"2h", "7200"}, {"forever", "null"}} {
		old.coppice("queue retention a --yes --dead", c[0])
		old.coppice("reaper run")
		require.Equal(old.t, 1, count(old.t, old.db.Pool, `dead_jobs`))
		require.Regexp(old.t, `"dead_retention_seconds": ?`+c[1], current.coppice("queue retention a --json"))
		require.Regexp(old.t, `(?s)"dead_retention_seconds": ?`+c[1]+`.*"archive": ?"required"`, current.coppice("queue list --json"))
	}
}
