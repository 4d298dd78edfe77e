package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
)

func TestAReaperByHandAndWhatItDid(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	require.Contains(t, w.run("reaper", "status").err, "no reaper has run")
	require.Contains(t, w.run("reaper", "status", "--pass", "purges").err, `no passes named "purges" found`)
	require.Equal(t, "[]\n", w.run("reaper", "status", "--json").ok())
	w.exec(`INSERT INTO {s}.dead_jobs (id, root_id, state, kind, queue, reason, args, failed_at)
		SELECT i, i, 'dead', 'k', 'media', 'fatal', '1', now() - interval '8 days' FROM generate_series(1, 2100) i`)
	w.exec(`INSERT INTO {s}.queues (name, dead_retention) VALUES ('media', '7 days')`)
	got := lines(w.run("reaper", "run").ok())
	require.Regexp(t, `^PASS +STARTED +DURATION +ROWS +HOST/PID +QUEUES +ERROR$`, got[0])
	require.Regexp(t, `^purge +20\S+ \S+ UTC +\S+ +1,000 +\S+/\d+ +media$`, got[3])
	passes := readJSON[[]view.Pass](w.run("reaper", "run", "--drain", "--json"))
	require.Len(t, passes, 4)
	require.Equal(t, int64(1100), passes[2].Rows)
	require.NotNil(t, passes[2].Seconds)
	last := readJSON[[]view.Pass](w.run("reaper", "status", "--json", "--pass", "purge", "--limit", "2"))
	require.Equal(t, []int64{1100, 1000}, []int64{last[0].Rows, last[1].Rows})
	require.Equal(t, []string{"media"}, last[0].Queues)
	require.Len(t, lines(w.run("reaper", "status").ok()), 9)
	w.run("reaper", "status", "--limit", "0").fails(2, "--limit")
	w.exec(`ALTER TABLE {s}.dead_jobs RENAME TO lost`)
	failed := w.run("reaper", "run")
	failed.fails(1, "dead_jobs")
	require.Contains(t, failed.out, "purge")
	w.exec(`ALTER TABLE {s}.lost RENAME TO dead_jobs`)
}

func TestAQueuesRetentionIsShownAndSet(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	set := func(args ...string) view.Retention {
		return readJSON[view.Retention](w.run(append([]string{"queue", "retention", "mail", "--json", "--yes"}, args...)...))
	}
	require.Equal(t, []string{"queue         mail", "dead letters  forever", "floor         none", "history       7d00h (default)"},
		lines(w.run("queue", "retention", "mail").ok()))
	day := (24 * time.Hour).Seconds()
	require.Equal(t, view.Retention{Queue: "mail", HistorySeconds: 7 * day, HistoryDefault: true}, set())
	require.Equal(t, view.Retention{
		Queue: "mail", DeadSeconds: new(90 * day), FloorSeconds: new(30 * day), HistorySeconds: 1.5 * day, Changed: true,
	}, set("--dead", "90d", "--dead-floor", "720h", "--history", "1d12h", "--why", "auditors", "--actor", "ann"))
	require.False(t, set("--dead", "90d").Changed)
	w.run("queue", "retention", "mail", "--dead", "29d").fails(1, "must keep dead letters for at least 30d00h; 29d00h is below that floor (see --dead-floor)")
	require.InDelta(t, 1, *set("--dead", "1s", "--dead-floor", "none").DeadSeconds, 0)
	require.Contains(t, w.run("queue", "retention", "mail", "--dead-floor", "2h").ok(), "dead letters  2h00m (raised to the floor)")
	require.Zero(t, set("--history-none").HistorySeconds)
	require.True(t, set("--history-default", "--dead-forever").HistoryDefault)
	require.Nil(t, set().DeadSeconds)
	for args, says := range map[[2]string]string{
		{"--dead", "0"}:                    "use --dead-forever",
		{"--dead=-5m", ""}:                 "use --dead-forever",
		{"--dead", "0d"}:                   "use --dead-forever",
		{"--dead-floor", "0s"}:             "use --dead-floor none",
		{"--dead-floor", "soon"}:           `--dead-floor: invalid duration "soon"`,
		{"--history", "-1d"}:               "use --history-none",
		{"--history", "0"}:                 "use --history-none",
		{"--history", "week"}:              `invalid duration "week"`,
		{"--history", "1d-2h"}:             "invalid duration",
		{"--history", "999999999d"}:        "out of range",
		{"--dead=1h", "--dead-forever"}:    "cannot be used together",
		{"--history=1h", "--history-none"}: "cannot be used together",
		{"--dead=1h", "--dead-floor=2h"}:   "less than the floor",
	} {
		list := []string{"queue", "retention", "mail"}
		for _, arg := range args {
			if arg != "" {
				list = append(list, arg)
			}
		}
		w.run(list...).fails(exitUsage, says)
	}
	w.run("queue", "retention", "mail", "--dead", "4000d").fails(exitUsage, "at most 3650d")
	var audit string
	require.NoError(t, w.Pool.QueryRow(t.Context(), `SELECT string_agg(action, ' ' ORDER BY id) FROM `+w.Schema+`.audit WHERE actor = 'ann' AND reason = 'auditors'`).Scan(&audit))
	require.Equal(t, "dead_floor dead_retention history_retention", audit)
}

func TestARetentionThatWouldPurgeWhatIsThereAsksFirst(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.put("dead_jobs", row{"id": 7, "queue": "mail", "failed_at": time.Now().Add(-24 * time.Hour)})
	w.run("queue", "retention", "mail", "--dead", "2h").fails(exitUsage, "pass --yes")
	require.Nil(t, readJSON[view.Retention](w.run("queue", "retention", "mail", "--json")).DeadSeconds)
	set := w.run("queue", "retention", "mail", "--dead", "2h", "--yes")
	require.Contains(t, set.ok(), "dead letters  2h00m")
	require.Contains(t, set.err, "1 dead letter of queue mail would be permanently deleted, starting with the next reaper pass.")
	require.Contains(t, w.run("queue", "retention", "mail", "--dead-floor", "3650d").ok(), "raised to the floor", "which outvotes the retention")
	for _, floor := range []string{"none", "3h"} {
		w.run("queue", "retention", "mail", "--dead-floor", floor).fails(exitUsage, "1 dead letter of queue mail would be permanently deleted")
	}
	w.run("queue", "retention", "mail", "--dead", "3650d").ok()
	w.run("queue", "retention", "mail", "--dead-floor", "none").ok()
	w.run("queue", "retention", "mail", "--dead-floor", "3h").ok()
	w.run("queue", "retention", "mail", "--dead", "2h").fails(exitFailed, "must keep dead letters for at least 3h00m") // and asks nobody about it

	for _, shorter := range []string{"--history=6d", "--history-none"} {
		w.run("queue", "retention", "mail", shorter).fails(exitUsage, "finished jobs of queue mail, with their results,")
	}
	w.run("queue", "retention", "mail", "--history", "8d").ok()
	w.run("queue", "retention", "mail", "--history-default").fails(exitUsage, "would be permanently deleted, starting with the next reaper pass.")
	w.run("queue", "retention", "mail", "--history-default", "--yes").ok()
	w.run("queue", "retention", "mail", "--history-default").ok()

	w.run("dlq", "keep", "7").ok()
	w.run("queue", "retention", "mail", "--dead", "3h").ok()
	for _, which := range []string{"7", "--all"} {
		w.run("dlq", "unkeep", which).fails(exitUsage, "1 dead letter is past its queue's retention, and would be permanently deleted")
	}
	require.Equal(t, "1 dead letter released\n", w.run("dlq", "unkeep", "7", "--yes").ok())
}

// TestWhoeverHasDeadLettersPurgedHearsOfTheFinalizersThatRunWithoutThem, as who deletes them does.
func TestWhoeverHasDeadLettersPurgedHearsOfTheFinalizersThatRunWithoutThem(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.put("jobs", row{"id": 1, "state": "waiting", "round": 1, "dead": 2, "stalled_at": "now"})
	w.put("dead_jobs", row{"id": 2, "root_id": 1, "parent_id": 1, "queue": "mail", "failed_at": "2026-01-01"})
	w.put("dead_jobs", row{"id": 3, "root_id": 1, "parent_id": 1, "queue": "mail", "failed_at": "2026-01-01", "kept": true})
	const goesOn = " would be permanently deleted, starting with the next reaper pass; " +
		"1 waiting finalizer would run without them once otherwise unblocked."
	w.run("queue", "retention", "mail", "--dead", "2h").fails(exitUsage, "1 dead letter of queue mail"+goesOn)
	w.run("queue", "retention", "mail", "--dead", "2h", "--yes").ok()
	w.run("dlq", "unkeep", "--queue", "mail").fails(exitUsage, "1 dead letter is past its queue's retention, and"+goesOn)
}

func TestCommandsRemoveOldErrorsAndAuditOnlyWhenToldTo(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.exec(`INSERT INTO {s}.audit (at, action, actor) VALUES (now() - interval '500 days', 'pause', 'ann');
		INSERT INTO {s}.job_errors (at, job_id, root_id, attempt, round, outcome, error) VALUES (now() - interval '500 days', 1, 1, 1, 0, 'error', 'old')`)
	left := func() (n [2]int) {
		require.NoError(t, w.Pool.QueryRow(t.Context(),
			`SELECT (SELECT count(*) FROM coppice.job_errors), (SELECT count(*) FROM coppice.audit)`).Scan(&n[0], &n[1]))
		return n
	}
	st, err := store.New(w.Pool, w.Schema)
	require.NoError(t, err)
	demos, err := reaper.New(st, demoReaper())
	require.NoError(t, err)
	require.NoError(t, demos.Drain(t.Context(), reaper.DrainOptions{}))
	w.run("reaper", "run", "--drain").ok()
	require.Equal(t, [2]int{1, 1}, left())
	w.run("reaper", "run", "--drain", "--keep-errors", "30d", "--keep-audit", "600d").ok()
	require.Equal(t, [2]int{0, 1}, left())
	w.run("reaper", "run", "--keep-audit", "400d", "--keep-idle", "30d").ok()
	require.Equal(t, [2]int{0, 0}, left())
	w.run("reaper", "run", "--keep-audit", "0").fails(exitUsage, "omit it")
}
