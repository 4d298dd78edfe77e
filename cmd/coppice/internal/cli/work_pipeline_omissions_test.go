//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// runAndServe runs a command and then a worker, and returns all that the command printed.
func (d *pipelineDir) runAndServe(command string) string {
	d.t.Helper()
	got := d.runWords(command)
	printed := got.ok() + got.err
	d.serveFile()
	return printed
}

func TestBackfillNamesTheRunsOfItsPeriodsWithOtherParams(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
schedule: "0 0 1 1 *"
params: {day: {date: 0d}, before: {date: -1d}}
steps:
  post: {command: [sh, do, post]}
`)
	d.serveFile()
	d.runAndServe("schedule trigger p --param day=2024-01-01 --param before=2020-01-01")
	warning := "2024-01-01, which tree " + d.column("SELECT root_id FROM {s}.period_runs")
	plan := func(options string) string {
		got := d.runWords("schedule backfill p --dry-run --period " + options)
		return got.ok() + got.err
	}
	require.Contains(t, plan("2024-01-01..2025-01-01"), warning)
	require.Contains(t, plan("2024-01-01 --downstream"), warning)
	require.NotContains(t, plan("2025-01-01"), "other params")

	d.exec("UPDATE {s}.period_runs SET named_value = NULL") // as 0.4.0 leaves it
	require.Contains(t, plan("2024-01-01"), warning)

	d.exec(`UPDATE {s}.period_runs SET named_value = '2024-01-01', due_at = now(); DELETE FROM {s}.history;
		INSERT INTO {s}.periods (schedule, starts_at, position, kind, value, tick, state, reason, expected)
		VALUES ('p', '2024-01-01Z', 0, 'date', '2024-01-01', '2024-01-01Z', 'skipped', 'missed', true)`)
	d.runWords("reaper run --drain").ok()
	require.Contains(t, plan("2024-01-01 --missing"), warning, "the record outlasts the history")
}

func TestStatusSuggestsNoDeletionUntilTheLaterRunHasCompleted(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+"  pay: {command: [sh, do, pay]}\n")
	d.serveFile()
	d.write("broken", "pay")
	d.runAndServe("schedule trigger p --param day=2024-01-01")
	d.write("broken", "")
	later := strings.TrimSpace(d.run("tree", "insert", d.path("p.yaml"), "--param", "day=2024-01-01", "--allow", "pending").ok())
	status := d.run("status").out
	require.NotContains(t, status, "dlq delete")
	require.Regexp(t, "superseded.*tree show "+later, status)
	d.serveFile()
	require.Contains(t, d.run("status").out, "dlq delete")
}

func TestStatusSuggestsNoBackfillOfARenamedPipeline(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+"  pay: {command: [sh, do, pay]}\n")
	d.serveFile()
	d.exec("UPDATE {s}.schedules SET cursor_at = '2023-06-01Z', due_at = '2024-01-01Z', seen_at = '2023-06-01Z', served_until_idle = false")
	require.Contains(t, d.run("status").out, "schedule backfill p", "its workers may only be down")

	d.exec(`INSERT INTO {s}.workers (id, expires_at, pid, name, host, queues, kinds, pipelines)
		VALUES (99, now() + interval '1 hour', 1, 'w', 'h', '{renamed}', '{pipeline:renamed}', '{}')`)
	const advice = "schedule periods p --missing"
	status := d.run("status").out
	require.NotContains(t, status, "schedule backfill")
	require.Contains(t, status, advice)
	require.Contains(t, d.runWords(advice).ok(), "2024-01-01")
}

func TestStatusNotesATreeThatAPurgeLetComplete(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO {s}.queues (name, dead_retention) VALUES ('q', '1 day');
		INSERT INTO {s}.jobs (id, root_id, parent_id, state, kind, queue, args, round, pending, dead, stalled_at) VALUES
		(1, 1, NULL, 'waiting', 'k', 'q', '{}', 1, 1, 0, NULL), (2, 1, 1, 'waiting', 'k', 'q', '{}', 1, 0, 1, now());
		INSERT INTO {s}.dead_jobs (id, root_id, parent_id, state, reason, kind, queue, args, failed_at) VALUES
		(3, 1, 2, 'dead', 'fatal', 'k', 'q', '{}', now() - interval '2 days'), (4, 4, NULL, 'dead', 'fatal', 'k', 'q', '{}', now() - interval '2 days');
		SELECT setval('{s}.job_ids', 100)`)
	f.run("reaper", "run", "--drain").ok()
	f.run("work", "--queue", "q", "--kind", "k", "--until-idle", "--", "true").ok()
	const note = "1 tree of queue q completed with work missing, because retention purged dead children (ids: 1)"
	require.Equal(t, exitFailed, f.run("status", "--exit-code").code)
	require.Contains(t, f.run("tree", "list", "--incomplete").ok(), "without some of its work")
	status := f.run("status").ok()
	require.Contains(t, status, note)
	require.Contains(t, status, "audit --tree 1")
	require.Contains(t, f.run("audit", "--tree", "1").ok(), "purge")

	f.exec("UPDATE {s}.audit SET at = at - interval '25 hours'")
	require.NotContains(t, f.run("status").ok(), note)
}
