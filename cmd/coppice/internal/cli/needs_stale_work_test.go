//go:build unix

package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

const yearlyPeriodsHeader = `name: p
schedule: "0 0 1 1 *"
params: {day: {date: 0d}}
steps:
`

func TestAnOutdatedStepThatItsConditionSkipsStaysOutdated(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+`  fresh: {script: 'cat "fresh$day"'}
  load: {if: fresh, needs: [previous], command: [sh, do, load]}
`)
	do := func(command, outdated string) {
		t.Helper()
		d.runWords(command).ok()
		d.serveFile().ok()
		require.Equal(t, outdated, d.outdated(func(s tree.StepRef) string { return s.Period }), command)
	}
	d.serveFile()
	for _, day := range []string{"2024-01-01", "2025-01-01"} {
		d.write("fresh"+day, "true")
		do("schedule trigger p --param day="+day, "")
		d.ran("load")
	}
	d.expireHistory()
	d.write("fresh2025-01-01", "false")
	const repair = "schedule backfill p --period 2024-01-01 --downstream --yes"
	do(repair+" --rerun", "2025-01-01")
	do(repair, "2025-01-01") // the condition is reused, so the step is skipped at once
	d.ran("load")
	require.Contains(t, d.run("status").out, "outdated")
	do("schedule waive p --outdated --why fine --yes", "")
}

func TestUndoingWorkOutdatesTheStepsBuiltOnIt(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load", "mail load")
	f.define("report", "total orders:load")
	f.exec(`UPDATE {s}.schedules SET job = (job::jsonb || '{"on_failure": {"kind": "task", "queue": "orders"}, "on_failure_undoes": true}')::json
		WHERE name = 'orders'`)
	undo := func(day int) []string {
		f.start("orders", day)
		f.jobs.MustSettle(f.worker, storetest.Completed(&f.jobs.MustClaim(f.worker, "orders", 1)[0]))
		f.start("report", day)
		f.drain("report")
		require.Empty(t, f.problems("outdated_steps"))
		f.jobs.Kill(f.worker, "orders", 1)
		f.runWords("reaper run").ok()
		f.drain("orders")
		problems := f.problems("outdated_steps")
		require.Len(t, problems, 1)
		require.Contains(t, problems[0].Text, "was undone, which has outdated 1 step")
		return problems[0].Command
	}
	require.Contains(t, f.follow(undo(1)), "2 of 2 trees rerun")
	f.drain("orders", "report")
	undo(2)
	f.schedule("waive orders --outdated --why fine --yes").ok()
	f.drain("report")
	require.Empty(t, f.problems("outdated_steps"))
}

func TestRetryOfAnOptionalConditionNamesTheRerunOfItsBranch(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+`  fresh: {optional: true, command: [sh, do, fresh]}
  load: {if: fresh, command: [sh, do, load]}
`)
	d.write("broken", "fresh")
	d.serveFile()
	d.runWords("schedule trigger p").ok()
	d.serveFile()
	d.ran("fresh")
	d.write("broken", "")
	got := d.runWords("dlq retry --all --yes")
	rerun := regexp.MustCompile(`tree rerun \d+ --from \d+`).FindString(got.ok() + got.err)
	require.NotEmpty(t, rerun)
	d.serveFile().ok()
	d.ran("fresh")
	d.runWords(rerun + " --yes").ok()
	d.serveFile().ok()
	d.ran("fresh load")
}

// outdated lists one field of all outdated steps, in order.
func (f *fixture) outdated(field func(tree.StepRef) string) string {
	f.t.Helper()
	found, err := standing.ReadOutdated(f.t.Context(), pgdb.Of(f.store), pgdb.Of(f.store).Autocommit())
	require.NoError(f.t, err)
	return strings.Join(pgdb.SortedUnique(pgdb.Column(found.Steps, func(s *standing.OutdatedStep) string { return field(s.StepRef) })), " ")
}

func (f *fixture) outdatedSteps() string {
	return f.outdated(func(s tree.StepRef) string { return s.Step })
}
