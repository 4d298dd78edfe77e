//go:build unix

package cli

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

const repairFirstOrders = "schedule backfill orders --period 2025-03-01 --downstream"

// newFailedReport returns a run whose first step is outdated, and whose second step has died. Any undo job is ready.
func newFailedReport(t *testing.T, undoes bool) (feeders, tree.ID) {
	t.Helper()
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("report", "total orders:load", "draw total")
	if undoes {
		f.exec(`UPDATE {s}.schedules SET job = (job::jsonb || '{"on_failure": {"kind": "task", "queue": "undo"}, "on_failure_undoes": true}')::json
			WHERE name = 'report'`)
	}
	orders := f.start("orders", 1)
	report := f.start("report", 1)
	f.drain("orders")
	f.jobs.MustSettle(f.worker, storetest.Completed(&f.jobs.MustClaim(f.worker, "report", 1)[0]))
	f.jobs.Kill(f.worker, "report", 1)
	f.runWords("reaper run").ok()
	f.runWords(fmt.Sprint("tree rerun --yes ", orders)).ok()
	f.drain("orders")
	return f, report
}

// repairAsAdvised follows the status, and confirms a command that it suggests as a dry run.
func (f feeders) repairAsAdvised(wantsDryRun bool) {
	f.t.Helper()
	command := f.problems("outdated_steps")[0].Command
	require.NotContains(f.t, f.follow(command), "left out")
	require.Equal(f.t, wantsDryRun, slices.Contains(command, "--dry-run"))
	if wantsDryRun {
		f.follow(command[:len(command)-1])
	}
	f.drain("report")
	require.Empty(f.t, f.problems("outdated_steps"))
}

func TestStoppedRunWithOutdatedStepsHasWorkingAdvice(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, action := range []string{"tree cancel", "dlq dismiss", "dlq complete --result 1"} {
		t.Run(action, func(t *testing.T) {
			t.Parallel()
			f, report := newFailedReport(t, false)
			job := report
			isDecision := strings.HasPrefix(action, "dlq")
			if isDecision {
				job += 2
			}
			f.runWords(fmt.Sprint(action, " --why test --yes ", job)).ok()
			if action == "dlq dismiss" { // which by itself cancels only the run of a pipeline file
				f.runWords(fmt.Sprint("tree cancel --yes ", report)).ok()
			}
			f.drain("report")
			if _, advice, found := strings.Cut(f.runWords(repairFirstOrders+" --dry-run").ok(), "after all: coppice "); found {
				command, _, _ := strings.Cut(advice, "\n")
				require.Contains(t, f.runWords(command+" --dry-run").ok(), "report 2025-03-01: total")
			}
			f.repairAsAdvised(isDecision)
		})
	}
}

func TestStoppedRunThatWasUndoneIsLeftOutAfterItExpires(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, _ := newFailedReport(t, true)
	f.drain("undo")
	f.runWords("dlq delete --all --yes").ok()
	f.exec(`DELETE FROM {s}.history WHERE queue = 'report'`)
	require.Contains(t, f.runWords(repairFirstOrders+" --dry-run").ok(), "1 run is left out")
	f.repairAsAdvised(false)
}

func TestStoppedRunWithADeadUndoJobNeedsItsRetryFirst(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, _ := newFailedReport(t, true)
	f.jobs.Kill(f.worker, "undo", 1)
	f.define("mail", "send report:total")
	mail := f.start("mail", 1)
	retry := f.needsOf(mail + 1).Cause.Command
	require.Equal(t, retry, f.problems("outdated_steps")[0].Command)
	require.Contains(t, f.problems("unmet_need")[0].Text, strings.Join(retry, " ")+` --dry-run"`)
	f.follow(retry)
	f.drain("undo")
	f.repairAsAdvised(false)
	f.drain("mail")
	require.Equal(t, tree.Completed, f.shownJob(mail.String()).State)
}

func TestStoppedRunThatARepairRepeatsIsNotLeftToARetry(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, _ := newFailedReport(t, false)
	f.start("orders", 2)
	second := f.start("report", 2)
	f.drain("orders")
	f.jobs.Kill(f.worker, "report", 1)
	plan := f.schedule("backfill report --period 2025-03-01..2025-03-02 --downstream --dry-run").ok()
	require.Contains(t, plan, "report 2025-03-01: total, draw\n")
	require.Contains(t, plan, "note: day=2025-03-02: left out")
	require.Contains(t, plan, fmt.Sprintf("dlq retry --tree %d\n", second))
}

func TestStoppedRunContinuesFromOutdatedStepsOnlyIfAllowed(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, report := newFailedReport(t, false)
	f.runWords(fmt.Sprint("tree cancel --yes ", report)).ok()
	const backfill = "backfill report --period 2025-03-01 --dry-run --json"
	require.Contains(t, f.schedule(backfill).ok(), "it left out 1 period (outdated_input)")
	require.Contains(t, f.schedule(backfill+" --allow outdated_input").ok(), "would run on outdated work")
	require.NotContains(t, f.schedule(backfill+" --downstream").ok(), "outdated work")
	require.NotContains(t, f.schedule(backfill+" --rerun").ok(), "outdated work")
}

func TestStoppedRunThatWasUndoneAndDismissedIsExplained(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, _ := newFailedReport(t, true)
	f.drain("undo")
	f.runWords("dlq dismiss --all --why test --yes").ok()
	require.Contains(t, f.problems("outdated_steps")[0].Text, "no command does that safely, because an operator has dismissed")
}

func TestStoppedRunWithACancelledUndoJobIsRerun(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, _ := newFailedReport(t, true)
	f.runWords("job cancel --queue undo --yes").ok()
	f.repairAsAdvised(true)
}

func TestAdviceRunsAPeriodThatWasGivenUpAfterADismissal(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, report := newFailedReport(t, false)
	f.runWords("dlq dismiss --all --why test --yes").ok()
	f.runWords(fmt.Sprint("tree cancel --yes ", report)).ok()
	f.schedule("give-up report --period 2025-03-01 --why test --yes").ok()
	_, advice, _ := strings.Cut(f.runWords(repairFirstOrders+" --dry-run").ok(), "given up; to run it after all: coppice ")
	command, _, _ := strings.Cut(advice, "\n")
	require.Contains(t, f.runWords(command+" --dry-run").ok(), "report 2025-03-01: total\n")
	f.expireHistory()
	f.follow(strings.Fields(command))
	f.drain("report")
	require.Equal(t, "completed", f.jobs.QueryText(`SELECT state FROM coppice.periods WHERE schedule = 'report'`))
}
