//go:build unix

package cli

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestStatusReportsEachOriginOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("report", "total orders:load", "draw total")
	f.define("mail", "send report:draw")
	orders := f.start("orders", 1)
	report := f.start("report", 1)
	mail := f.start("mail", 1)
	drain := func() { f.drain("orders", "report", "mail") }
	drain()
	requireOne := func(text string, flags ...string) []string {
		t.Helper()
		problems := f.problems("outdated_steps", flags...)
		require.Len(t, problems, 1)
		require.Contains(t, problems[0].Text, text)
		return problems[0].Command
	}

	f.runWords(fmt.Sprint("tree rerun --yes --skip draw ", report)).ok()
	drain()
	f.follow(requireOne("2 steps in 2 runs of 2 pipelines, because report:draw for 2025-03-01 was skipped"))
	require.Empty(t, f.problems("outdated_steps"))

	require.Contains(t, f.runWords(fmt.Sprint("tree rerun --dry-run ", orders)).ok(), "outdates 3 steps")
	f.runWords(fmt.Sprint("tree rerun --yes ", orders)).ok()
	drain()
	requireOne("orders:load for 2025-03-01 has a new run, which has outdated 3 steps in 2 runs")
	require.NotContains(t, fmt.Sprint(f.problems("outdated_steps", "--queue", "mail")), "report")
	require.Contains(t, requireOne("1 step in 1 run of mail", "--queue", "mail"), "waive")
	require.Contains(t, f.schedule("periods mail").err, "backfill report --period 2025-03-01 --downstream")
	f.follow(f.needsOf(mail + 1).Repair)
	drain()
	require.Empty(t, f.problems("outdated_steps"))
}

func TestADayStaysDoneIfItsRerunIsCancelledUnstarted(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+"  invoice: {command: [sh, do, invoice]}\non_failure: {command: [sh, do, alert]}\n")
	current := func() string { return d.column("SELECT root_id FROM {s}.periods") }
	d.serveFile()
	d.runWords("schedule trigger p --param day=2025-01-01").ok()
	d.serveFile().ok()
	d.ran("invoice")
	good := current()
	d.runWords("tree rerun --yes " + good).ok()
	cancelled := d.runWords("tree cancel --yes " + current())
	require.Contains(t, cancelled.ok()+cancelled.err, "failure job")
	require.Equal(t, good, current())
	d.runWords("schedule backfill p --missing --yes").ok()
	d.serveFile().ok()
	d.ran("alert")
	d.run("status", "--strict").ok()
}

func TestAWaiverPassesTheGate(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("rates", "load")
	f.define("report", "total orders:load", "convert total rates:load")
	orders := f.start("orders", 1)
	f.start("report", 1)
	f.drain("orders", "report")
	f.schedule("waive rates --strict --dry-run").ok()
	f.runWords(fmt.Sprint("tree rerun --yes ", orders)).ok()
	f.schedule("waive rates --strict --why closed --yes").fails(exitFailed, "would run on outdated work")
	waived := f.schedule("waive rates --why closed --yes")
	require.Contains(t, waived.ok(), "waived 1 need")
	require.Contains(t, waived.err, "would run on outdated work")
}

func TestStatusSuggestsOnlyARepairThatWorks(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("report", "tidy", "total orders:load", "draw total")
	rerun := fmt.Sprint("tree rerun --yes ", f.start("orders", 1))
	f.start("report", 1)
	f.drain("orders", "report")
	outdate := func() {
		f.runWords(rerun).ok()
		f.drain("orders")
	}

	outdate()
	f.schedule("backfill report --period 2025-03-01 --rerun --yes").ok()
	require.Empty(t, f.problems("outdated_steps"), "the repeat has been asked for")
	f.drain("report", "report")

	for _, advice := range []string{"--skip", "waive"} { // as the definition loses its last step, draw and then total
		f.exec(`UPDATE {s}.schedules SET job = (job::jsonb #- '{children,-1}')::json WHERE name = 'report'`)
		outdate()
		problems := slices.DeleteFunc(f.problems("outdated_steps"), func(p view.StatusProblem) bool { return !p.NeedsAttention })
		require.Len(t, problems, 1)
		require.Contains(t, problems[0].Command, advice)
		f.follow(problems[0].Command)
		f.drain("report")
		f.run("status", "--strict").ok()
	}
}

func TestStatusSuggestsRunningANeededDayThatNeverRan(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("report", "total orders:load")
	day := time.Now().AddDate(0, 0, -13).Format(time.DateOnly)
	f.schedule("trigger report --yes --param day=" + day).ok()
	f.release()
	command := f.problems("unmet_need")[0].Command
	require.Equal(t, []string{"schedule", "backfill", "orders", "--period", day}, command)
	f.follow(command)
	f.drain("orders", "report")
	require.Equal(t, "completed", f.jobs.QueryText(`SELECT state FROM coppice.periods WHERE schedule = 'report' AND value = $1`, day))
}

func TestOutdatedSpreadsThroughAPeriodThatWasGivenUp(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("report", "total orders:load", "approve total")
	f.define("export", "copy report:total")
	orders := f.start("orders", 1)
	report := f.start("report", 1)
	f.start("export", 1)
	f.drain("orders", "report", "export")
	f.runWords(fmt.Sprint("tree cancel --yes ", report)).ok()
	f.schedule("give-up report --missing --why no --yes").ok()
	f.runWords(fmt.Sprint("tree rerun --yes ", orders)).ok()
	f.drain("orders")
	problems := f.problems("outdated_steps")
	require.Len(t, problems, 1)
	require.Contains(t, problems[0].Text, "1 step in 1 run of export")
	f.follow(problems[0].Command)
	require.Empty(t, f.problems("outdated_steps"))
}

func TestDismissingAnOptionalStepOutdatesNothing(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+"  extra: {optional: true, command: [sh, do, extra]}\n  last: {after: extra, command: [sh, do, last]}\n")
	d.serveFile()
	for _, broken := range []string{"", "extra"} {
		d.write("broken", broken)
		d.runWords("schedule trigger p --param day=2025-01-01").ok()
		d.serveFile()
		d.ran("extra last")
	}
	d.runWords("dlq dismiss --all --why no --yes").ok()
	require.Empty(t, d.outdatedSteps())
}

func TestAnAcceptanceDoesNotCoverALaterRetryOfAnInputInTheSameTree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+"  extra: {optional: true, command: [sh, do, extra]}\n  last: {after: extra, command: [sh, do, last]}\n")
	d.serveFile()
	d.runWords("schedule trigger p --param day=2025-01-01").ok()
	d.serveFile().ok()
	d.ran("extra last")

	d.write("broken", "extra")
	d.runWords("tree rerun --from extra --skip last --yes " + d.column("SELECT root_id FROM {s}.periods")).ok()
	d.serveFile()
	d.ran("extra")
	require.NotEmpty(t, d.outdatedSteps())
	d.runWords("schedule waive p --outdated --why unchanged --yes").ok()
	require.Empty(t, d.outdatedSteps())

	d.write("broken", "")
	d.runWords("dlq retry --all --reopen --yes").ok()
	d.serveFile().ok()
	d.ran("extra")
	require.NotEmpty(t, d.outdatedSteps(), "last has not read the result of the retry")
}

func TestThePlanOfACancellationSaysWhetherItReleasesSteps(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "fetch", "load fetch")
	f.define("report", "total orders:load")
	good := f.start("orders", 1)
	f.drain("orders")
	for _, started := range []bool{false, true} {
		f.runWords(fmt.Sprint("tree rerun --yes ", good)).ok()
		f.start("report", 1)
		f.release()
		plan := fmt.Sprintf("goes back to tree %d, and 1 step in 1 run of report will use that older work", good)
		if started {
			f.jobs.CompleteNext(f.worker, "orders", 1)
			plan = "leaves 1 step in 1 run of report without what they need"
		}
		cancel := "tree cancel " + f.jobs.QueryText(`SELECT root_id::text FROM coppice.periods WHERE schedule = 'orders'`)
		require.Contains(t, f.runWords(cancel+" --dry-run").ok(), plan)
		f.runWords(cancel + " --yes").ok()
		f.drain("report")
		require.Equal(t, started, f.jobs.QueryText(`SELECT state FROM coppice.periods WHERE schedule = 'report'`) == "running")
	}
}

func TestASkipDoesNotHideAFailedRepeat(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("report", "total orders:load")
	good := f.start("orders", 1)
	f.drain("orders")
	f.runWords(fmt.Sprint("tree rerun --yes ", good)).ok()
	f.jobs.Kill(f.worker, "orders", 1)
	f.runWords("tree rerun --skip load --replace --yes " + f.jobs.QueryText(`SELECT root_id::text FROM coppice.periods`)).ok()
	f.drain("orders")
	require.False(t, f.problems("outdated_steps")[0].NeedsAttention, "nothing is built on it yet")

	f.requireStop("schedule trigger report --param day=2025-03-01 --yes", tree.FindingOutdatedInput)
	f.schedule("trigger report --param day=2025-03-01 --yes --allow outdated_input").ok()
	f.drain("report")
	problem := f.problems("outdated_steps")[0]
	require.True(t, problem.NeedsAttention)
	require.Contains(t, problem.Text, "may be half overwritten; that has outdated 2 steps")
	f.follow(problem.Command)
	require.Empty(t, f.problems("outdated_steps"))
}

func TestStatusSuggestsNoRunThatCannotHelp(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("report", "total orders:load")
	f.start("orders", 1)
	f.start("report", 1)
	f.drain("orders", "report")

	const day = `{"name": "day", "date": "-1d"}`
	const redefine = `UPDATE {s}.schedules SET cron = '@manual', params = '[` + day + `, %s]' WHERE name = 'orders'`
	f.exec(fmt.Sprintf(redefine, `{"name": "mode", "default": "usual"}`))
	f.schedule("trigger orders --param day=2025-03-01 --param mode=full --yes").ok()
	f.jobs.Kill(f.worker, "orders", 1)
	require.Contains(t, f.problems("possibly_outdated")[0].Command, "retry", "a rerun would use the half-written work")
	f.runWords("dlq retry --all --yes").ok()
	f.drain("orders")
	require.Contains(t, f.problems("possibly_outdated")[0].Command, "rerun")
	accept := quotedCommands(f.problems("possibly_outdated")[0].Text)
	require.Equal(t, []string{"schedule waive orders --period 2025-03-01 --outdated --why REASON"}, accept)
	require.Contains(t, f.runWords(accept[0]+" --dry-run").ok(), "would waive 1 outdated need")
	f.exec(`UPDATE {s}.period_steps SET once = true WHERE name = 'total'`)
	require.Contains(t, f.problems("possibly_outdated")[0].Command, "waive", "the step is once-only in its run, though no longer in the file")

	f.exec(fmt.Sprintf(redefine, `{"name": "mode"}`))
	f.start("report", 2)
	f.release()
	problem := f.problems("blocked_steps")[0]
	require.Contains(t, problem.Text, "its param mode has no default")
	f.follow(problem.Command)
}

func TestTheAdviceKeepsTheSkipOfALastStep(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("report", "total orders:load", "mail total")
	rerun := fmt.Sprint("tree rerun --yes ", f.start("orders", 1))
	f.start("report", 1)
	for _, command := range []string{rerun + " --downstream --skip report:mail", rerun} {
		f.drain("orders", "report")
		f.runWords(command).ok()
	}
	f.drain("orders")
	f.follow(f.problems("outdated_steps")[0].Command)
	f.drain("report")
	require.Equal(t, "1", f.jobs.QueryText(`SELECT count(*)::text FROM coppice.history WHERE child_key = 'mail' AND NOT skipped`))
	f.run("status", "--strict").ok()
}
