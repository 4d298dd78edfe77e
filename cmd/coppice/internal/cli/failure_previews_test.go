package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func (f *fixture) shownJob(id string) view.Job {
	f.t.Helper()
	return readJSON[view.Job](f.run("job", "show", id, "--json"))
}

// insertSaga inserts a root with the given fields of a document.
func (f *fixture) insertSaga(t *testing.T, fields string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "tree.json")
	require.NoError(t, os.WriteFile(file, []byte(`{"kind": "order", `+fields+`}`), 0o600))
	f.run("tree", "insert", file).ok()
}

func TestEveryDryRunNamesTheUndoJobThatWouldStart(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	const undo = `"on_missing": "cancel", "on_failure": {"kind": "refund", "queue": "pay"}, "on_failure_undoes": true, `
	f.insertSaga(t, undo+`"children": [{"kind": "charge"}, {"kind": "coppice.signal", "wait_for": {"name": "approve"}}]`)
	f.insertSaga(t, undo+`"on_failure_when": ["cancelled"], "children": [{"kind": "ship"}]`)
	dryRun := func(command string) string { return f.run(append(strings.Fields(command), "--dry-run")...).ok() }
	require.NotContains(t, dryRun("job dead-letter 5")+dryRun("signal send 3")+dryRun("tree hold 1"), "refund")
	f.run("job", "dead-letter", "5", "--yes").ok()
	f.exec(`UPDATE coppice.dead_jobs SET failed_at = now() - interval '1 day'`)
	require.Contains(t, dryRun("queue retention default --dead 1h --json"), "refund")
	f.run("queue", "retention", "default", "--dead", "1h", "--yes").ok()
	for _, command := range []string{
		"tree cancel 2", "tree dead-letter 1", "job cancel 2", "job dead-letter 2", "job cancel --kind charge", "signal reject 3",
		"signal reject --signal approve", "dlq delete --all", "dlq dismiss 5", "reaper run",
	} {
		require.Contains(t, dryRun(command), "this starts 1 undo job: refund in queue pay for tree ", command)
		require.Contains(t, dryRun(command+" --json"), `"failure_jobs"`, command)
	}
	require.Contains(t, dryRun("tree cancel --all"), "2 undo jobs")
	f.exec(`UPDATE coppice.jobs SET deadline_at = now() WHERE id = 1`)
	require.Contains(t, dryRun("reaper run"), "2 undo jobs", "one for the purge, and one for the deadline")
	f.exec(`UPDATE coppice.jobs SET deadline_at = NULL WHERE id = 1; UPDATE coppice.jobs SET seal_by = now() WHERE id = 3`)
	require.Contains(t, dryRun("reaper run"), "2 undo jobs", "one for the purge, and one for the signal's timeout")
	require.Contains(t, f.callAPI("/jobs/3/signal", `{"reject": true, "dry_run": true}`), "failure_jobs")

	f.callAPI("/schedules", `{"name": "s", "cron": "@yearly", "job": {"kind": "k", "max_attempts": 1, "on_failure": {"kind": "notify"}}}`)
	f.run("schedule", "trigger", "s").ok()
	require.NotContains(t, f.callAPI("/schedules/s/trigger", `{"dry_run": true}`), "failure_jobs")
	require.Contains(t, f.callAPI("/schedules/s/trigger", `{"overlap": "cancel", "dry_run": true}`), "failure_jobs")
}

func TestAFailureJobFollowsAMoveOrIsNamed(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.insertSaga(t, `"queue": "old", "on_failure": {"kind": "clean", "queue": "old", "args": [1e309, "<é>"],
		"children": [{"kind": "page", "queue": "alerts"}]}`)
	require.Contains(t, f.run("tree", "move", "1", "--to-queue", "new", "--dry-run").ok(), "does not move 1 failure job: page in queue alerts")
	f.run("tree", "move", "1", "--to-queue", "new").ok()
	f.run("tree", "dead-letter", "1", "--yes").ok()
	require.Equal(t, []string{"new", "alerts"}, []string{f.shownJob("2").Queue, f.shownJob("3").Queue})
	require.Contains(t, string(f.shownJob("2").Args), "1e309")

	require.Contains(t, f.run("dlq", "move", "1", "--to-queue", "alerts", "--retry").ok(), "does not move 1 failure job: job 2 (clean) in queue new")
	f.run("tree", "cancel", "1", "--yes").ok()
	require.Equal(t, "alerts", f.shownJob("4").Queue)
}

func TestUndismissWarnsOfThePurgeThatFollows(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, kept, failed_at)
		SELECT i, i, 'dead', 'k', 'default', 'fatal', '1', i = 3, now() - (i - 1) * interval '1 day' FROM generate_series(1, 3) i`)
	f.run("dlq", "dismiss", "--all", "--why", "obsolete", "--yes").ok()
	f.run("queue", "retention", "default", "--dead", "1h", "--yes").ok()
	require.NotContains(t, f.run("dlq", "undismiss", "1", "3", "--dry-run").ok(), "retention")
	require.EqualValues(t, 1, f.callAPI("/dead-letters/undismiss", `{"ids": [1, 2, 3], "dry_run": true}`)["expired"])
	for _, flag := range []string{"--dry-run", "--yes"} {
		require.Contains(t, f.run("dlq", "undismiss", "--all", flag).ok(), "1 dead letter is past its queue's retention")
	}
}

func TestDeletingAnUndoJobWarns(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insertSaga(t, `"on_failure": {"kind": "refund"}, "on_failure_undoes": true`)
	f.run("job", "dead-letter", "1", "--yes").ok()
	f.run("job", "dead-letter", "2", "--yes").ok()
	require.NotContains(t, f.run("dlq", "delete", "1", "--dry-run").ok(), "undo")
	for _, flag := range []string{"--dry-run", "--yes"} {
		require.Contains(t, f.run("dlq", "delete", "2", flag).ok(), "1 undo job can then never complete")
	}
}

func TestATriggerDoesNotClaimToCancelAnUndoJob(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.callAPI("/schedules", `{"name": "s", "cron": "@yearly", "overlap": "cancel",
		"job": {"kind": "k", "on_failure": {"kind": "refund"}, "on_failure_undoes": true}}`)
	f.run("schedule", "trigger", "s").ok()
	require.Contains(t, f.run("schedule", "trigger", "s").err, "--yes")
	f.run("job", "dead-letter", "1", "--yes").ok()
	require.Contains(t, f.run("schedule", "trigger", "s").ok(), "run queued")
}
