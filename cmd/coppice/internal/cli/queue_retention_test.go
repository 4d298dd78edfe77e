package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestQueueRetentionIsShownAndSet(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	set := func(args ...string) view.Retention {
		return readJSON[view.RetentionChange](f.run(append([]string{"queue", "retention", "mail", "--json", "--yes"}, args...)...)).Retention
	}
	require.Equal(t, []string{"queue         mail", "dead letters  forever", "floor         none", "history       7d (default)"},
		lines(f.run("queue", "retention", "mail").ok()))
	day := (24 * time.Hour).Seconds()
	require.Equal(t, view.Retention{Queue: "mail", Archive: "none", HistorySeconds: 7 * day, HistoryDefault: true}, set())
	require.Equal(t, view.Retention{
		Queue: "mail", Archive: "none", DeadSeconds: new(90 * day), FloorSeconds: new(30 * day), HistorySeconds: 1.5 * day, Changed: true,
	}, set("--dead", "90d", "--dead-floor", "720h", "--history", "1d12h", "--why", "auditors", "--actor", "ann"))
	require.False(t, set("--dead", "90d").Changed)
	f.run("queue", "retention", "mail", "--dead", "29d").fails(1,
		"must keep dead letters for at least 30d; 29d is below that floor (see --dead-floor)")
	require.InDelta(t, 1, *set("--dead", "1s", "--dead-floor", "none").DeadSeconds, 0)
	require.Contains(t, f.run("queue", "retention", "mail", "--dead-floor", "2h").ok(), "dead letters  2h (raised to the floor)")
	require.Zero(t, set("--history=none").HistorySeconds)
	require.True(t, set("--history=default", "--dead=forever").HistoryDefault)
	require.Nil(t, set().DeadSeconds)
	for args, want := range map[[2]string]string{
		{"--dead", "0"}:                  "use --dead forever",
		{"--dead=-5m", ""}:               "use --dead forever",
		{"--dead", "0d"}:                 "use --dead forever",
		{"--dead-floor", "0s"}:           "use --dead-floor none",
		{"--dead-floor", "soon"}:         `--dead-floor: invalid duration "soon"`,
		{"--history", "-1d"}:             "use --history none",
		{"--history", "0"}:               "use --history none",
		{"--history", "week"}:            `invalid duration "week"`,
		{"--history", "1d-2h"}:           "invalid duration",
		{"--history", "999999999d"}:      "out of range",
		{"--dead=1h", "--dead-floor=2h"}: "less than the floor",
	} {
		list := []string{"queue", "retention", "mail"}
		for _, arg := range args {
			if arg != "" {
				list = append(list, arg)
			}
		}
		f.run(list...).fails(exitUsage, want)
	}
	f.run("queue", "retention", "mail", "--dead", "4000d").fails(exitUsage, "at most 3650d")
	var audit string
	require.NoError(t, f.Pool.QueryRow(t.Context(),
		`SELECT string_agg(action, ' ' ORDER BY id) FROM `+f.Schema+`.audit WHERE actor = 'ann' AND reason = 'auditors'`).Scan(&audit))
	require.Equal(t, "dead_floor dead_retention history_retention", audit)
}

func TestRetentionThatWouldPurgeRowsNeedsConfirmation(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.insert("dead_jobs", row{"id": 7, "queue": "mail", "failed_at": time.Now().Add(-24 * time.Hour)})
	f.run("queue", "retention", "mail", "--dead", "2h").fails(exitUsage, "pass --yes")
	require.Nil(t, readJSON[view.Retention](f.run("queue", "retention", "mail", "--json")).DeadSeconds)
	set := f.run("queue", "retention", "mail", "--dead", "2h", "--yes")
	require.Contains(t, set.ok(), "dead letters  2h")
	require.Contains(t, set.err, "1 dead letter of queue mail that died more than 2h ago will be permanently deleted, starting with the next reaper pass.")
	require.Contains(t, f.run("queue", "retention", "mail", "--dead-floor", "3650d").ok(),
		"raised to the floor", "the floor overrides the retention")
	for _, floor := range []string{"none", "3h"} {
		f.run("queue", "retention", "mail", "--dead-floor", floor).fails(exitUsage,
			"1 dead letter of queue mail that died more than")
	}
	f.run("queue", "retention", "mail", "--dead", "3650d").ok()
	f.run("queue", "retention", "mail", "--dead-floor", "none").ok()
	f.run("queue", "retention", "mail", "--dead-floor", "3h").ok()
	f.run("queue", "retention", "mail", "--dead", "2h").fails(exitFailed, "must keep dead letters for at least 3h") // without a prompt

	for _, shorter := range []string{"--history=6d", "--history=none"} {
		f.run("queue", "retention", "mail", shorter).fails(exitUsage, "finished jobs of queue mail, with their results,")
	}
	f.run("queue", "retention", "mail", "--history", "8d").ok()
	f.run("queue", "retention", "mail", "--history=default").fails(exitUsage,
		"would be permanently deleted, starting with the next reaper pass.")
	f.run("queue", "retention", "mail", "--history=default", "--yes").ok()
	f.run("queue", "retention", "mail", "--history=default").ok()

	f.run("dlq", "keep", "7").ok()
	f.run("queue", "retention", "mail", "--dead", "3h").ok()
	for _, which := range []string{"7", "--all"} {
		f.run("dlq", "unkeep", which).fails(exitUsage, "1 dead letter is past its queue's retention, and would be permanently deleted")
	}
	require.Equal(t, "1 dead letter no longer kept\n", f.run("dlq", "unkeep", "7", "--yes").ok())
}

func TestPurgePromptsMentionUnblockedFinalizers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insert("jobs", row{"id": 1, "state": "waiting", "round": 1, "dead": 2, "stalled_at": "now"})
	f.insert("dead_jobs", row{"id": 2, "root_id": 1, "parent_id": 1, "queue": "mail", "failed_at": "2026-01-01"})
	f.insert("dead_jobs", row{"id": 3, "root_id": 1, "parent_id": 1, "queue": "mail", "failed_at": "2026-01-01", "kept": true})
	const goesOn = " would be permanently deleted, starting with the next reaper pass; " +
		"1 waiting finalizer would run without them once otherwise unblocked."
	f.run("queue", "retention", "mail", "--dead", "2h").fails(exitUsage, "1 dead letter of queue mail that died more than 2h ago"+goesOn)
	f.run("queue", "retention", "mail", "--dead", "2h", "--yes").ok()
	f.run("dlq", "unkeep", "--queue", "mail").fails(exitUsage, "1 dead letter is past its queue's retention, and"+goesOn)
}
