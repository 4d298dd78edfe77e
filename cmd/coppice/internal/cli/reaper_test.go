package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/democmd"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
)

func TestReaperRunRecordsPassesThatStatusLists(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	require.Contains(t, f.run("reaper", "status").err, "no reaper has run")
	require.Contains(t, f.run("reaper", "status", "--pass", "purges").err, `no passes named "purges" found`)
	require.Equal(t, "[]\n", f.run("reaper", "status", "--json").ok())
	f.exec(`INSERT INTO {s}.dead_jobs (id, root_id, state, kind, queue, reason, args, failed_at)
		SELECT i, i, 'dead', 'k', 'media', 'fatal', '1', now() - interval '8 days' FROM generate_series(1, 2100) i`)
	f.exec(`INSERT INTO {s}.queues (name, dead_retention) VALUES ('media', '7 days')`)
	f.exec(`UPDATE {s}.dead_jobs SET kept = id = 1`)
	status := f.run("reaper", "status").ok()
	require.Regexp(t, `(?s)dead_letters .* 2,099 for 1d\S* +1 +forever \(media: 7d\)\n.*dead_letters, 1: kept as evidence`, status)
	f.exec(`UPDATE {s}.dead_jobs SET kept = false`)
	got := lines(f.run("reaper", "run").ok())
	require.Regexp(t, `^PASS +STARTED +DURATION +ROWS +HOST/PID +QUEUES +ERROR$`, got[0])
	require.Regexp(t, `^purge +20\S+ \S+ UTC +\S+ +1,000 +\S+/\d+ +media$`, got[3])
	passes := readJSON[[]view.Pass](f.run("reaper", "run", "--drain", "--json"))
	require.Len(t, passes, 4)
	require.Equal(t, int64(1100), passes[2].Rows)
	require.NotNil(t, passes[2].Seconds)
	last := readJSON[[]view.Pass](f.run("reaper", "status", "--json", "--pass", "purge", "--limit", "2"))
	require.Equal(t, []int64{1100, 1000}, []int64{last[0].Rows, last[1].Rows})
	require.Equal(t, []string{"media"}, last[0].Queues)
	require.Len(t, lines(f.run("reaper", "status", "--limit", "20").ok()), 9)
	require.Positive(t, readJSON[view.Storage](f.run("reaper", "status", "--storage", "--json")).Bytes)
	f.run("reaper", "status", "--storage", "--pass", "purge").fails(2, "cannot be combined")
	require.Regexp(t, `audit +forever \(not set; no reaper`, f.run("reaper", "retention").ok())
	require.Len(t, readJSON[[]view.ReaperRetentionDetail](f.run("reaper", "retention", "--json")), 3)
	require.Len(t, readJSON[[]view.ReaperRetentionDetail](f.run("reaper", "retention", "--json", "--all")), 8)
	f.run("reaper", "status", "--limit", "0").fails(2, "--limit")
	f.exec(`ALTER TABLE {s}.dead_jobs RENAME TO lost`)
	failed := f.run("reaper", "run")
	failed.fails(1, "dead_jobs")
	require.Contains(t, failed.out, "purge")
	require.Contains(t, f.run("reaper", "status").ok(), "dead_jobs", "the failed pass is shown although nothing can be counted")
	f.exec(`ALTER TABLE {s}.lost RENAME TO dead_jobs`)
}

func TestOldErrorsAndAuditRowsArePurgedOnlyWithKeepFlags(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO {s}.audit (at, action, actor) VALUES (now() - interval '500 days', 'pause', 'ann');
		INSERT INTO {s}.job_errors (at, job_id, root_id, attempt, round, outcome, error)
		VALUES (now() - interval '500 days', 1, 1, 1, 0, 'error', 'old')`)
	left := func() (n [2]int) {
		require.NoError(t, f.Pool.QueryRow(t.Context(),
			`SELECT (SELECT count(*) FROM coppice.job_errors), (SELECT count(*) FROM coppice.audit WHERE actor = 'ann')`).Scan(&n[0], &n[1]))
		return n
	}
	demos, err := reaper.New(f.store, democmd.ReaperConfig())
	require.NoError(t, err)
	require.NoError(t, demos.Drain(t.Context(), reaper.DrainOptions{}))
	f.run("reaper", "run", "--drain").ok()
	require.Equal(t, [2]int{1, 1}, left())
	f.run("reaper", "retention", "--yes", "--keep-errors", "30d", "--keep-audit", "600d").ok()
	f.run("reaper", "run", "--drain").ok()
	require.Equal(t, [2]int{0, 1}, left())
	f.run("reaper", "retention", "--yes", "--keep-audit", "400d", "--keep-idle", "30d").ok()
	f.run("reaper", "run").ok()
	require.Equal(t, [2]int{0, 0}, left())
	f.run("reaper", "retention", "--keep-audit", "0").fails(exitUsage, "omit it")
}

func TestADryRunOfTheReaperOnlyCounts(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insert("dead_jobs", row{"id": 1, "queue": "mail"})
	f.exec(`UPDATE coppice.dead_jobs SET failed_at = now() - interval '2 days'`)
	f.run("queue", "retention", "mail", "--dead", "1d", "-y").ok()
	require.Equal(t, "1 dead letter past retention; no changes made\n", f.run("reaper", "run", "--drain", "--dry-run").ok())
	f.run("dlq", "show", "1").ok()
}
