//go:build unix

package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// payrollPipeline has a payment between two ordinary steps. A program whose name is in the file "crash" is killed after its work.
const payrollPipeline = yearlyPeriodsHeader + `  load: {command: [sh, do, load]}
  pay: {after: load, once: true, script: 'sh do pay; if grep -sqx pay crash; then kill -9 $$; fi'}
  book: {after: pay, script: 'sh do "book-$pay"'}
`

const payRowsPipeline = yearlyPeriodsHeader + `  list: {script: cat people}
  pay: {each: list, once: true, script: 'sh do "$1" || echo not_done > "$COPPICE_OUTCOME_FILE"; if grep -sqx "$1" crash; then kill -9 $$; fi'}
  book: {after: pay, command: [sh, do, book]}
`

const (
	triggerPayday  = "schedule trigger p --param day=2025-01-01"
	backfillPayday = "schedule backfill p --period 2025-01-01 --rerun --yes"
)

func newPayroll(t *testing.T, pipeline string) *pipelineDir {
	t.Helper()
	d := newServedDir(t, pipeline)
	d.serveFile()
	return d
}

func (d *pipelineDir) rerunPayday() string {
	return "tree rerun --yes " + d.column("SELECT root_id FROM {s}.periods")
}

func (d *pipelineDir) acceptOutdated() {
	d.runWords("schedule waive p --outdated --why paid --yes").ok()
}

// undecided returns the dead letters that wait for a decision.
func (d *pipelineDir) undecided() []string {
	return strings.Fields(d.column("SELECT id FROM {s}.dead_jobs WHERE reason = 'effect_in_flight' ORDER BY id"))
}

func TestNoPathRepeatsAOnceOnlyStep(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.runAndServe(triggerPayday)
	d.ran("book-pay load pay")
	for _, command := range []func() string{
		d.rerunPayday,
		func() string { return backfillPayday },
		func() string { return triggerPayday + " --yes" },
		func() string { return "tree rerun --yes --where args.day=2025-01-01" },
	} {
		assert.Contains(t, d.runAndServe(command()), "once-only, and will not be repeated", command())
		d.ran("book-pay load")
		assert.Contains(t, d.runWords(backfillPayday).err, "schedule waive --job", "the payment is outdated")
		d.acceptOutdated()
	}
	d.insertRun("day=2025-01-01")
	d.serveFile()
	d.ran("book-pay load")
	d.acceptOutdated()

	d.expireHistory()
	d.runAndServe(backfillPayday + " --allow absent_input")
	assert.NotContains(t, strings.Fields(d.read("ran")), "pay", "the record outlasts the history")
	d.write("ran", "")

	d.runAndServe("schedule trigger p --param day=2025-01-02")
	d.ran("book-pay load pay")
}

func TestOnlyRepeatOverridesAOnceOnlyStep(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.runAndServe(triggerPayday)
	d.ran("book-pay load pay")
	d.runAndServe(d.rerunPayday() + " --repeat-once-only")
	d.ran("book-pay load")
	for _, command := range []func() string{
		d.rerunPayday,
		func() string { return backfillPayday },
		func() string { return d.rerunPayday() + " --downstream" },
	} {
		refused := d.runWords(command() + " --repeat pya")
		assert.NotZero(t, refused.code)
		assert.Contains(t, refused.err, "pya")
		assert.NotContains(t, d.runAndServe(command()+" --repeat pay"), "will not be repeated")
		d.serveFile()
		d.ran("book-pay load pay")
		d.runAndServe(d.rerunPayday())
		d.ran("book-pay load")
	}
}

func TestAnInterruptedOnceOnlyStepWaitsForADecision(t *testing.T) {
	t.Parallel()
	for decision, want := range map[string]string{"dlq retry --yes ": "book-pay pay", `dlq complete --yes --why paid --result "bank" `: "book-bank"} {
		t.Run(decision, func(t *testing.T) {
			t.Parallel()
			d := newPayroll(t, payrollPipeline)
			d.write("crash", "pay\n")
			d.runAndServe(triggerPayday)
			d.ran("load pay")
			d.write("crash", "")
			pay := d.undecided()
			require.Len(t, pay, 1)
			assert.Regexp(t, `work of job `+pay[0]+` \(p:pay\) may have happened.*\n.* dlq show `+pay[0], d.runWords("status").ok())

			for _, blind := range []string{"dlq retry --all --yes", "dlq retry --all --yes --again", "dlq retry --yes --tree " + d.column("SELECT root_id FROM {s}.periods")} {
				got := d.runWords(blind)
				assert.Contains(t, got.out+got.err, "may have happened", blind)
				d.serveFile()
				d.ran("")
				require.Equal(t, pay, d.undecided(), blind)
			}
			d.exec(`UPDATE {s}.dead_jobs SET failed_at = failed_at - interval '10 years'`)
			d.runWords("reaper run --drain").ok()
			require.Equal(t, pay, d.undecided(), "retention spares it")

			d.runAndServe(decision + pay[0])
			d.ran(want)
			d.runAndServe(backfillPayday)
			assert.NotContains(t, strings.Fields(d.read("ran")), "pay")
			assert.Empty(t, d.undecided())
		})
	}
}

func TestABackfillRepeatsADayWhosePaymentWasCompletedByHand(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.write("crash", "pay\n")
	d.runAndServe(triggerPayday)
	d.ran("load pay")
	d.runAndServe(`dlq complete --yes --result 7 ` + d.undecided()[0])
	d.ran("book-7")
	d.runAndServe(backfillPayday + " --downstream")
	d.ran("book-7 load")

	const backfillNextDay = "schedule backfill p --period 2024-01-01 --rerun --yes"
	d.runAndServe(backfillNextDay)
	d.ran("load pay")
	d.runAndServe(`dlq complete --yes --result 8 ` + d.undecided()[0])
	d.ran("book-8")
	d.write("p.yaml", strings.Replace(payrollPipeline, "once: true, ", "", 1))
	d.serveFile()
	d.runWords(backfillNextDay).fallsShort(t, "decided by an operator") // nothing would keep the payment from running
	d.write("p.yaml", payrollPipeline)
	d.serveFile()
	d.runAndServe(backfillNextDay)
	d.ran("book-8 load")
}

func TestGivingUpOnAnInterruptedOnceOnlyStepDecidesNothing(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.write("crash", "pay\n")
	d.runAndServe(triggerPayday)
	d.ran("load pay")
	for _, verb := range []string{"dismiss --why unknown", "delete"} {
		d.runAndServe("dlq " + verb + " --yes " + d.undecided()[0])
		d.write("ran", "")
		assert.Contains(t, d.runAndServe(triggerPayday+" --yes"), "may have happened", verb)
		d.ran("load")
		require.Len(t, d.undecided(), 1, verb)
	}
}

func TestOnceOnlyRowsAreKnownByTheirContent(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, payRowsPipeline)
	d.env["COPPICE_ENCRYPTION_KEYS"] = "k1:" + strings.Repeat("A", 42) + "E=" // under which equal rows are stored differently
	d.serveFile()
	d.write("people", "ann\nbob\ncid\n")
	d.write("crash", "bob\n")
	d.write("broken", "cid\n")
	d.runAndServe(triggerPayday)
	d.ran("ann bob cid")
	bob := d.undecided()
	require.Len(t, bob, 1)

	d.write("crash", "")
	d.write("broken", "")
	d.runWords("dlq retry --all --yes").fails(exitFailed, "dead letter "+bob[0]+" stays")
	d.serveFile()
	d.ran("cid")
	d.runAndServe("dlq retry --yes " + bob[0])
	d.ran("bob book")

	d.write("people", "cid\ndan\nbob\nann\n")
	d.runAndServe(backfillPayday)
	d.ran("")
	dan := d.undecided()
	require.Len(t, dan, 1, "a new row may be an old one with a correction")
	d.runAndServe("dlq retry --yes " + dan[0])
	d.ran("book dan")
	d.acceptOutdated()
	d.runAndServe(d.rerunPayday())
	d.ran("book")
}

func TestOnceCoversTheRunsFromBeforeItWasAdded(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, strings.Replace(payrollPipeline, "once: true, ", "", 1))
	d.runAndServe(triggerPayday)
	d.ran("book-pay load pay")
	d.write("p.yaml", payrollPipeline)
	d.serveFile()
	d.runAndServe(d.rerunPayday())
	d.ran("book-pay load")
	d.acceptOutdated()
	d.runAndServe(backfillPayday)
	d.ran("book-pay load")
}

func TestAPlanSaysThatRowsFromBeforeOnceWillAsk(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, strings.Replace(payRowsPipeline, "once: true, ", "", 1))
	d.write("people", "ann\nbob\n")
	d.runAndServe(triggerPayday)
	d.ran("ann bob book")
	d.write("p.yaml", payRowsPipeline)
	d.serveFile()
	assert.Contains(t, d.runAndServe(backfillPayday), "so each of its rows will ask")
	d.ran("")
	assert.Len(t, d.undecided(), 2)
}

func TestTheAdviceForAnOutdatedOnceOnlyStepIsToAcceptIt(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.runAndServe(triggerPayday)
	d.ran("book-pay load pay")
	assert.Contains(t, d.runAndServe(d.rerunPayday()+" --from load --downstream"), "load, pay (once-only, not repeated)\n")
	d.serveFile()
	d.ran("load")

	assert.Contains(t, d.run("tree", "show", d.column("SELECT root_id FROM {s}.periods")).ok(), "--repeat p:pay")
	problems := slices.DeleteFunc(readJSON[view.Status](d.run("status", "--json")).Problems, func(p view.StatusProblem) bool { return !p.NeedsAttention })
	require.Len(t, problems, 1)
	require.Contains(t, problems[0].Text, "once-only")
	require.Contains(t, problems[0].Command, "waive")
	d.run(append(problems[0].Command, "--yes", "--why", "paid")...).ok()
	d.run("status", "--strict").ok()
}

func TestALocalRunRemembersItsOnceOnlySteps(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, payrollPipeline)
	d.write("crash", "pay\n")
	d.start().fails(exitFailed, "may have happened")
	d.ran("load pay")
	d.write("crash", "")
	pay := d.undecided()
	require.Len(t, pay, 1)
	d.start().fails(exitFailed, "dlq retry "+pay[0])
	d.ran("")

	d.addStep("added")
	d.start().fails(exitFailed, "may have happened")
	d.ran("")
	require.Len(t, d.undecided(), 2, "the old tree's question stays, since the new tree might lack the step")
	d.runWords("dlq retry --yes " + d.undecided()[1]).ok()
	d.write("broken", "book-pay\n")
	d.start().fails(exitFailed, "book")
	d.ran("book-pay pay")

	d.write("broken", "")
	d.start("--from", "load").ok()
	d.ran("book-pay load")
}

func TestOnceWarnsOfAPipelineWithoutPeriods(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	assert.NotContains(t, d.start("--dry-run").err, "new work")
	assert.NotContains(t, d.start("--dry-run").err, "several ticks")
	d.edit("params: {day: {date: 0d}}\n", "")
	assert.Contains(t, d.start("--dry-run").err, "each tick, trigger or insert is new work")
}

func TestANewRowOfAnUnfinishedStepAsksOnlyIfAPaidRowIsGone(t *testing.T) {
	t.Parallel()
	for people, want := range map[string]struct {
		ran  string
		asks int
	}{
		"ann\nbob\ncy\n":   {"cy", 1}, // bob was interrupted
		"ann.0\nbob\ncy\n": {"", 3},
		"ann\nbob.0\n":     {"", 1},
	} {
		t.Run(people, func(t *testing.T) {
			t.Parallel()
			d := newPayroll(t, payRowsPipeline)
			d.write("people", "ann\nbob\n")
			d.write("crash", "bob\n")
			d.runAndServe(triggerPayday)
			d.ran("ann bob")
			d.write("people", people)
			d.write("crash", "")
			assert.Contains(t, d.runWords(backfillPayday+" --dry-run").err, "a row of p:pay for 2025-01-01 may have happened")
			d.runAndServe(backfillPayday)
			d.ran(want.ran)
			assert.Len(t, strings.Fields(d.column("SELECT id FROM {s}.dead_jobs WHERE error LIKE 'not run%'")), want.asks)
		})
	}
}

func TestAToleratedOnceOnlyRowCanStillBePaid(t *testing.T) {
	t.Parallel()
	const pipeline = yearlyPeriodsHeader + `  pay:
    each: [ann, bob]
    once: true
    tolerate: 1
    script: 'if [ $1 = bob ]; then sh status; fi; sh do $1'
`
	for name, c := range map[string]struct{ status, decision, ran string }{
		"it failed":               {`echo not_done > "$COPPICE_OUTCOME_FILE"; exit 1`, "", "bob"},
		"it was killed, and paid": {"exit 137", "dlq complete ID --result null --why paid --yes", ""},
		"it was killed, not paid": {"exit 137", "tree rerun 1 --from id:ID --repeat id:ID --yes", "bob"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newPayroll(t, pipeline)
			d.write("status", c.status)
			d.runAndServe(triggerPayday)
			d.ran("ann")
			d.write("status", "")
			bob := d.column("SELECT id FROM {s}.dead_jobs")
			if c.decision != "" {
				d.runAndServe(strings.ReplaceAll(c.decision, "ID", bob))
			}
			d.runAndServe(backfillPayday)
			d.ran(c.ran)
			assert.Empty(t, d.column("SELECT id FROM {s}.dead_jobs WHERE error LIKE 'not run%'"))
		})
	}
}

func TestTheAdviceToCompleteAPaymentInventsNoResult(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.write("crash", "pay\n")
	d.runAndServe(triggerPayday)
	pay := d.undecided()[0]
	advice := "dlq complete " + pay + " --result JSON --why REASON"
	require.Contains(t, d.do("dlq show %s", pay), advice)

	d.runWords(advice+" --yes").fails(exitUsage, "pass what the job would have returned")
	require.Len(t, d.undecided(), 1)
	d.runWords(strings.Replace(advice, "JSON", "null", 1) + " --yes").ok()
	require.Empty(t, d.column("SELECT id FROM {s}.dead_jobs"))
}

func TestEitherDeadLetterOfAReplacedRunDecidesButNotBoth(t *testing.T) {
	t.Parallel()
	const complete = `dlq complete --yes --why paid --result "bank" `
	for name, first := range map[string]int{"the old one": 0, "the new one": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newPayroll(t, payrollPipeline)
			d.write("crash", "pay\n")
			d.runAndServe(triggerPayday)
			d.runAndServe(backfillPayday)
			d.ran("load load pay")
			letters := d.undecided()
			require.Len(t, letters, 2)
			assert.NotContains(t, d.run("status").out, "dlq retry --dry-run --tree", "that retry would be refused")

			d.runAndServe(complete + letters[first])
			if first == 0 {
				assert.Regexp(t, `job `+letters[0]+` has completed its once-only work.*\n(.*\n)?.* dlq retry `+letters[1], d.run("status").out)
				assert.NotContains(t, d.runAndServe("dlq retry --yes "+letters[1]), "may have happened")
			} else {
				again := d.runWords(complete + letters[0])
				assert.Equal(t, 1, again.code)
				assert.Contains(t, again.out+again.err, "superseded")
			}
			d.ran("book-bank")

			d.acceptOutdated()
			assert.NotContains(t, d.runAndServe(d.rerunPayday()+" --downstream --no-wait"), "run again")
			assert.NotContains(t, strings.Fields(d.read("ran")), "pay")
		})
	}
}

func TestTheSecondDeadLetterOfAFinishedPeriodIsDeletedAndNotRetried(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.write("crash", "pay\n")
	d.runAndServe(triggerPayday)
	d.runAndServe(triggerPayday + " --yes --overlap allow")
	letters := d.undecided()
	require.Len(t, letters, 2)
	d.runAndServe(`dlq complete --yes --why paid --result "bank" ` + letters[0])
	d.ran("book-bank load load pay")

	status := d.run("status").out
	assert.NotContains(t, status, "dlq retry", "that would book the payment again")
	assert.Contains(t, status, "dlq delete "+letters[1])
	d.runAndServe("dlq delete --yes " + letters[1])
	d.ran("")
	assert.Regexp(t, `dead letters +none`, d.run("status").out)
}

func TestAnUndecidedJobDoesNotHideOtherMissingPeriods(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.write("crash", "pay\n")
	d.runAndServe(backfillPayday)
	assert.NotContains(t, d.run("status").out, "missing period")

	d.runAndServe("dlq dismiss --yes --why unknown " + d.undecided()[0])
	d.runAndServe("schedule backfill p --period 2024-01-01 --yes")
	assert.Regexp(t, `(?s)may have happened.*2 missing periods|2 missing periods.*may have happened`, d.run("status").out)
}

func TestAPlanAfterTheSkipOfAnUndecidedStepSaysOnlyThatItWillAsk(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.write("crash", "pay\n")
	d.runAndServe(backfillPayday)
	d.runAndServe(backfillPayday + " --skip pay --allow absent_input")
	plan := d.runWords(backfillPayday + " --dry-run")
	assert.Contains(t, plan.out+plan.err, "will wait as a dead letter for your decision")
	assert.NotContains(t, plan.out+plan.err, "without the result")
}

func TestTheRerunOfAnUndecidedOrphanIsSkippedIfAnotherJobHasPaid(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.write("crash", "pay\n")
	d.runAndServe(triggerPayday)
	d.write("crash", "")
	orphan := d.undecided()[0]
	d.do("tree cancel 1 --yes")
	d.runAndServe(triggerPayday + " --yes")
	d.runAndServe("dlq retry --yes " + d.undecided()[1])
	d.ran("book-pay load load pay pay")

	d.runAndServe(strings.ReplaceAll("tree rerun 1 --from id:ID --repeat id:ID --yes --allow outdated_input", "ID", orphan))
	d.ran("book-pay")
}

func TestTheStatusQuotesNoRerunOfAnOrphanThatWouldBeStopped(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.write("crash", "pay\n")
	d.runAndServe(triggerPayday)
	d.write("crash", "")
	rerun := strings.ReplaceAll("tree rerun 1 --from id:ID --repeat id:ID", "ID", d.undecided()[0])
	d.do("tree cancel 1 --yes")
	d.write("p.yaml", strings.Replace(payrollPipeline, "pay: {after: load,", "approve: {wait_for: ok}\n  pay: {after: [load, approve],", 1))
	d.serveFile()
	require.Equal(t, exitFailed, d.runWords(rerun+" --dry-run").code)

	quoted := quotedCommands(d.run("status").out)
	require.NotContains(t, quoted, rerun)
	require.Contains(t, quoted, rerun+" --allow changed_definition")
}

func TestAnUndecidedOrphanIsToldHowToRun(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.write("crash", "pay\n")
	d.runAndServe(triggerPayday)
	d.ran("load pay")
	d.write("crash", "")
	pay := d.undecided()[0]
	assert.Contains(t, d.run("status").out, "retry it by its ID")

	d.do("tree cancel 1 --yes")
	rerun := strings.ReplaceAll("tree rerun 1 --from id:ID --repeat id:ID", "ID", pay)
	assert.Contains(t, d.run("status").out, rerun)
	assert.Contains(t, d.runWords("dlq retry --yes "+pay).out, rerun)
	d.runAndServe(rerun + " --yes")
	d.ran("book-pay pay")
}

func TestAnUndecidedRowDoesNotWaitForItsUndecidedStep(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, "name: p\nparams: {day: {date: 0d}, mode: usual}\nsteps:\n"+
		"  pay: {each: [ann, bob], once: true, tolerate: 2, script: sh do $1, finalizer: [sh, do, total]}\n")
	d.runAndServe(triggerPayday)
	d.ran("ann bob total")
	d.runAndServe(triggerPayday + " --param mode=full") // which only may be the same work
	asking := d.undecided()
	require.Len(t, asking, 3)
	step, ann, bob := asking[0], asking[1], asking[2]
	assert.Contains(t, d.run("status").out, "work of job "+ann)
	assert.Contains(t, d.runWords("dlq retry --yes "+step).out, "work of job "+ann)

	d.runAndServe("dlq retry --yes " + ann)
	d.ran("ann")
	require.Equal(t, []string{step, bob}, d.undecided(), "the retry has decided only about its own job")
	d.runAndServe("dlq retry --yes " + bob)
	d.ran("bob")
	d.runAndServe("dlq retry --yes " + step)
	d.ran("total")
}

func TestANewParamDoesNotMakeAnInvoiceNewWork(t *testing.T) {
	t.Parallel()
	const pipeline = "name: p\nparams: {day: {date: 0d}, invoice: {required: true}}\nsteps:\n  pay: {once: true, script: sh do $invoice}\n"
	const trigger = "schedule trigger p --param day=2025-01-01 --param invoice="
	d := newPayroll(t, pipeline)
	d.runAndServe(trigger + "7")
	assert.Contains(t, d.runWords(trigger+"7 --dry-run").err, "will not be repeated")
	d.runAndServe(trigger + "8")
	d.ran("7 8")
	d.write("p.yaml", strings.Replace(pipeline, "}}\n", "}, verbose: no}\n", 1))
	d.serveFile()
	d.runAndServe(trigger + "7")
	d.ran("")
	assert.Len(t, d.undecided(), 1)
}
