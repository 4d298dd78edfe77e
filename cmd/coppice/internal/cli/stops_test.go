//go:build unix

package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/advice"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// requireStop requires that a command fails, and says how to allow the finding.
func (f *fixture) requireStop(command string, code tree.FindingCode) {
	f.t.Helper()
	got := f.runWords(command)
	require.Equal(f.t, exitFailed, got.code, got.out+got.err)
	require.Contains(f.t, got.out+got.err, "--allow "+string(code), command)
}

func (d *pipelineDir) firstDead() string { return d.column("SELECT min(id) FROM {s}.dead_jobs") }

func TestALaterRunStopsARetryOnlyIfTheFileHasNoDate(t *testing.T) {
	t.Parallel()
	failThenComplete := func(d *pipelineDir, monday, tuesday string) {
		d.serveFile()
		d.write("broken", "load")
		d.runAndServe("schedule trigger p " + monday)
		d.write("broken", "")
		d.runAndServe("schedule trigger p " + tuesday)
		d.ran("load load")
	}
	d := newServedDir(t, "name: p\nschedule: '0 0 1 1 *'\nsteps:\n"+loadStep)
	d.env[app.KeysEnv] = "k1:" + strings.Repeat("A", 43) + "="
	failThenComplete(d, "", "")
	d.requireStop("dlq retry --all --yes", tree.FindingLaterRun)
	d.serveFile()
	d.ran("")
	assert.NotContains(t, d.runWords("status").ok(), "coppice dlq retry --dry-run --all")
	d.runWords("dlq retry --dry-run " + d.firstDead()).ok()
	d.runAndServe("dlq retry --all --yes --allow later_run")
	d.ran("load")
	assert.Contains(t, d.runWords("audit --json").ok(), "later_run")

	d = newServedDir(t, yearlyPeriodsHeader+loadStep)
	failThenComplete(d, "--param day=2025-03-03", "--param day=2025-03-04")
	findings := readJSON[view.Retry](d.runWords("dlq retry --all --dry-run --json")).Findings
	require.Equal(t, []tree.FindingCode{tree.FindingLaterRun}, codesOfFindings(findings))
	d.runAndServe("dlq retry --all --yes")
	d.ran("load")
}

func TestALaterRunNeedNotHaveCompletedToStopARetry(t *testing.T) {
	t.Parallel()
	for name, startLater := range map[string]func(*pipelineDir){
		"it has failed after that step": func(d *pipelineDir) {
			d.write("broken", "mail")
			d.runAndServe("schedule trigger p")
		},
		"it is under way": func(d *pipelineDir) {
			d.runWords("queue pause p").ok()
			d.runAndServe("schedule trigger p")
		},
		"it was inserted": func(d *pipelineDir) {
			d.insertRun()
			d.serveFile()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newServedDir(t, "name: p\nschedule: '0 0 1 1 *'\nsteps:\n"+loadAndMail)
			d.serveFile()
			d.write("broken", "load")
			d.runAndServe("schedule trigger p")
			old := d.firstDead()
			d.write("broken", "")
			startLater(d)
			d.requireStop("dlq retry --all --yes", tree.FindingLaterRun)
			assert.Equal(t, old, d.column("SELECT id FROM {s}.dead_jobs"))
			verdict := advice.Checker{DB: pgdb.Of(d.store)}.Check(t.Context(), []string{"dlq", "retry", old}, 0)
			assert.Contains(t, verdict.Choices, "--allow later_run", "the status does not get past the stop by naming the job")
		})
	}
}

func TestALaterRunStopsTheRetryOfAnInsertedRunWithTheSameParams(t *testing.T) {
	t.Parallel()
	for name, startLater := range map[string]func(*pipelineDir){
		"inserted":  func(d *pipelineDir) { d.insertRun("shop=eu") },
		"triggered": func(d *pipelineDir) { d.runWords("schedule trigger p").ok() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newServedDir(t, "name: p\nparams: {shop: eu}\nsteps:\n"+loadStep)
			d.serveFile()
			d.write("broken", "load")
			d.insertRun("shop=eu")
			d.insertRun("shop=us")
			d.serveFile()
			same := d.column("SELECT min(id) FROM {s}.dead_jobs")
			d.runWords("dlq retry --all --yes --dry-run --strict").ok()
			d.write("broken", "")
			startLater(d)
			d.serveFile()
			d.requireStop("dlq retry --all --yes", tree.FindingLaterRun)
			assert.Equal(t, same, d.column("SELECT id FROM {s}.dead_jobs"), "the other shop is other work")
			d.runWords("dlq retry " + same).ok()
		})
	}
}

// newHalfDoneRows returns a report of which one row has completed and one has failed. What they need has run again since.
func newHalfDoneRows(t *testing.T) linkedPipelines {
	t.Helper()
	testspeed.Slow(t)
	d := newLinkedPipelines(t, loadStep, nil, "2025-01-01")
	d.write("q.yaml", strings.Replace(yearlyPeriodsHeader, "name: p", "name: q", 1)+`  rows: {needs: ["p:load"], each: [a, b], command: [sh, do, "{}"]}
  mail: {after: rows, command: [sh, do, mail]}
`)
	d.flags = []string{"--config", d.path("q.yaml")}
	d.serve()
	d.write("broken", "b")
	d.do("schedule backfill q --period 2025-01-01 --yes")
	d.write("broken", "")
	d.runWords("dlq retry --all --dry-run --strict").ok()
	d.do("schedule backfill p --period 2025-01-01 --rerun --yes")
	d.ran("a b load")
	return d
}

func TestAStepThatIsHalfDoneOnOldWorkDoesNotGoOn(t *testing.T) {
	t.Parallel()
	d := newHalfDoneRows(t)
	row, run := d.firstDead(), d.column("SELECT root_id FROM {s}.dead_jobs")
	d.requireStop("dlq retry --all --yes", tree.FindingOutdatedInput)
	d.requireStop("dlq retry "+row, tree.FindingOutdatedInput)
	d.requireStop("tree rerun "+run+" --from id:"+row+" --replace --yes", tree.FindingOutdatedInput)
	assert.NotContains(t, d.runWords("status").ok(), "dlq retry")

	d.runWords("tree cancel " + run + " --yes").ok()
	d.requireStop("schedule backfill q --period 2025-01-01 --yes", tree.FindingOutdatedInput)
	d.do("schedule backfill q --period 2025-01-01 --downstream --no-wait --yes")
	d.do("reaper run")
	d.ran("a b mail")
	assert.Empty(t, d.outdatedSteps())
}

func TestARunKeepsItsDeadlineWhenAnOptionalStepIsDismissed(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "deadline: 1h\n"+yearlyPeriodsHeader+`  rates: {optional: true, command: [sh, do, rates]}
  approve: {after: rates, wait_for: ok}
`)
	d.serveFile()
	d.write("broken", "rates")
	d.runAndServe(triggerPayday)
	run := d.column("SELECT root_id FROM {s}.dead_jobs")
	d.runWords("dlq dismiss --all --why unwanted --yes").ok()
	d.exec(`UPDATE {s}.jobs SET deadline_at = now() WHERE parent_id IS NULL`)
	d.runAndServe("reaper run --drain")
	assert.Equal(t, "cancelled", d.column("SELECT state FROM {s}.history WHERE id = "+run))
}

// newOutdatedMails returns two days whose mails have failed, and the first of them.
func newOutdatedMails(t *testing.T) (feeders, tree.ID) {
	t.Helper()
	testspeed.Slow(t)
	f := newFeeders(t)
	f.define("orders", "load")
	f.define("report", "total orders:load", "mail total")
	var mails []tree.ID
	for day := 1; day <= 2; day++ {
		f.start("orders", day)
		f.drain("orders")
		mails = append(mails, f.start("report", day)+2)
		f.jobs.CompleteNext(f.worker, "report", 1)
		f.jobs.Kill(f.worker, "report", 1)
	}
	return f, mails[0]
}

func TestARetryLeavesOutAStoppedTreeAndDoesTheRest(t *testing.T) {
	t.Parallel()
	f, mail := newOutdatedMails(t)
	f.start("orders", 1)
	f.drain("orders")
	f.requireStop("dlq retry --all --yes", tree.FindingOutdatedInput)
	assert.Equal(t, mail.String(), f.text(`SELECT string_agg(id::text, ' ') FROM {s}.dead_jobs`))
	f.requireStop("dlq retry --yes "+mail.String(), tree.FindingOutdatedInput)
}

func TestABulkRetryIsStoppedAtItsTurn(t *testing.T) {
	t.Parallel()
	f, mail := newOutdatedMails(t)
	operation := f.jobs.MustStartBulk(storetest.RetryAll())
	f.start("orders", 1)
	f.drain("orders")
	f.jobs.RunBulk(operation.ID)
	assert.Equal(t, mail.String(), f.text(`SELECT string_agg(id::text, ' ') FROM {s}.dead_jobs`))
	shown := f.runWords(fmt.Sprint("bulk show ", operation.ID))
	assert.Contains(t, shown.out, "outdated_input")
}

func TestARetriedJobsCompletionKeepsItsKey(t *testing.T) {
	t.Parallel()
	f := newFeeders(t)
	insert := func() tree.ID {
		return f.jobs.MustInsert(tree.New(storetest.Task{}, tree.Dedup("k"), tree.DedupFor(time.Hour)))[0]
	}
	first := insert()
	f.jobs.Kill(f.worker, tree.DefaultQueue, 1)
	second := insert()
	f.jobs.Kill(f.worker, tree.DefaultQueue, 1)
	f.runWords("dlq retry " + first.String()).ok()
	f.jobs.CompleteNext(f.worker, tree.DefaultQueue, 1)
	assert.Equal(t, first, insert(), "it is a duplicate")
	f.requireStop("dlq retry "+second.String(), tree.FindingKeysCompleted)
	f.runWords("dlq retry --allow keys_completed " + second.String()).ok()
}

func TestARetryByIDSaysFirstThatANewerJobHoldsItsKey(t *testing.T) {
	t.Parallel()
	f := newFeeders(t)
	old := f.jobs.MustInsert(tree.New(storetest.Task{}, tree.Dedup("k")))[0]
	f.jobs.Kill(f.worker, tree.DefaultQueue, 1)
	f.jobs.MustInsert(tree.New(storetest.Task{}, tree.Dedup("k")))
	f.terminal, f.stdin = true, "n\n"
	declined := f.runWords("dlq retry " + old.String())
	f.terminal = false
	assert.Contains(t, declined.out+declined.err, "both will run")
	f.jobs.RequireState(tree.Dead, old)
	got := f.runWords("dlq retry " + old.String())
	got.ok()
	assert.Contains(t, got.err, "both will run")
}

func TestARepairThatSkipsAPaymentDoesNotRepeatItsReceipt(t *testing.T) {
	t.Parallel()
	for _, once := range []string{"", "once: true, "} {
		d := newLinkedPipelines(t, loadStep, map[string]string{"q": `  pay: {needs: ["p:load"], ` + once + `command: [sh, do, pay]}
  receipt: {after: pay, command: [sh, do, receipt]}
`}, "2025-01-01")
		d.do("schedule backfill p --period 2025-01-01 --rerun --downstream --no-wait --yes" + app.TextIf(once == "", " --skip q:pay"))
		d.do("reaper run")
		d.ran("load")
	}
}

func TestAllDatesOfATriggerCountFromItsPeriod(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
schedule: "0 3 * * *"
params: {day: {date: -1d}, since: {date: -7d}}
steps:
  load: {command: [sh, do, "{day}+{since}"]}
`)
	d.serveFile()
	d.write("ran", "")
	d.runAndServe("schedule trigger p --param day=2026-02-10")
	d.ran("2026-02-10+2026-02-04")
	d.insertRun("day=2026-02-12")
	d.serveFile()
	d.ran("2026-02-12+2026-02-06")
}

func TestARetryIsStoppedIfItWouldBypassANewApprovalOrNeed(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+loadStep+"  mail: {after: load, command: [sh, do, mail]}\n")
	d.serveFile()
	d.write("broken", "mail")
	d.runAndServe(triggerPayday)
	d.edit("  mail: {after: load", "  approve: {after: load, wait_for: ok}\n  mail: {after: [load, approve]")
	d.serveFile()
	d.requireStop("dlq retry --yes "+d.firstDead(), tree.FindingChangedDefinition)

	d.write("p.yaml", yearlyPeriodsHeader+loadStep+"  mail: {after: load, needs: [previous], command: [sh, do, mail]}\n")
	d.serveFile()
	d.requireStop("dlq retry --yes "+d.firstDead(), tree.FindingChangedDefinition)
}

func TestTheAdviceAfterAFixHasAddedAnInputKeepsTheCompletedSteps(t *testing.T) {
	t.Parallel()
	d := linkedPipelines{pipelineDir: newServedDir(t, yearlyPeriodsHeader+loadStep+"  mail: {after: load, command: [sh, do, mail]}\n")}
	d.serve()
	d.write("broken", "mail")
	d.do(triggerPayday)
	d.ran("load mail")
	d.write("broken", "")
	d.edit("  mail: {after: load", "  rates: {command: [sh, do, rates]}\n  mail: {after: [load, rates]")
	d.serve()
	d.follow(d.onlyProblem().Command)
	d.do("reaper run")
	d.ran("mail rates")
	d.requireHealthy(true)
}

func TestAStepWhoseConditionIsNowFalseIsOutdated(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+`  fresh: {script: cat fresh}
  load: {if: fresh, command: [sh, do, load]}
`)
	d.write("q.yaml", strings.Replace(yearlyPeriodsHeader, "name: p", "name: q", 1)+`  mail: {needs: ["p:load"], command: [sh, do, mail]}`)
	linked := linkedPipelines{pipelineDir: d, flags: []string{"--config", d.path("q.yaml")}}
	d.write("fresh", "true")
	linked.serve()
	linked.do("schedule backfill p --period 2025-01-01 --yes")
	linked.do("schedule backfill q --period 2025-01-01 --yes")
	d.ran("load mail")
	d.write("fresh", "false")
	linked.do("schedule backfill p --period 2025-01-01 --rerun --yes")
	d.requireHealthy(false)
	assert.ElementsMatch(t, []string{"load", "mail"}, strings.Fields(d.outdatedSteps()))
	d.requireStop("schedule backfill q --period 2025-01-01 --rerun --yes", tree.FindingOutdatedInput)
	d.follow(linked.onlyProblem().Command)
	d.requireHealthy(true)
}

func (d *pipelineDir) follow(command []string) {
	d.t.Helper()
	words := strings.Join(app.Without(command, "--dry-run"), " ") + " --yes"
	d.runWords(words + app.TextIf(strings.Contains(words, "--downstream"), " --no-wait")).ok()
}

func TestTheAdviceForANewStepOfAnOldDayRunsOnlyThatStep(t *testing.T) {
	t.Parallel()
	d := newLinkedPipelines(t, loadStep+"  invoice: {after: load, command: [sh, do, invoice]}\n", nil, "2025-01-01")
	d.write("p.yaml", d.read("p.yaml")+"  tax: {after: load, command: [sh, do, tax]}\n")
	d.write("q.yaml", strings.Replace(yearlyPeriodsHeader, "name: p", "name: q", 1)+`  report: {needs: ["p:tax"], command: [sh, do, report]}`)
	d.flags = []string{"--config", d.path("q.yaml")}
	d.serve()
	d.do("schedule backfill q --period 2025-01-01 --yes")
	d.follow(d.onlyProblem().Command)
	d.do("reaper run")
	d.do("reaper run")
	d.ran("report tax")
}

func TestTheStatusNamesTheChoicesIfEveryCommandWouldRepeatWork(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "deadline: 1h\n"+yearlyPeriodsHeader+`  invoice: {command: [sh, do, invoice]}
  approve: {after: invoice, wait_for: ok}
  book: {after: approve, command: [sh, do, book]}
`)
	d.serveFile()
	d.passYears(1)
	d.serveFile()
	d.ran("invoice")
	d.exec(`UPDATE {s}.jobs SET deadline_at = now() WHERE parent_id IS NULL`)
	d.runAndServe("reaper run --drain")
	d.runAndServe("reaper run --drain")
	d.expireHistory()
	problem := linkedPipelines{pipelineDir: d}.onlyProblem()
	assert.Equal(t, []string{"schedule", "periods", "p"}, problem.Command)
	assert.Regexp(t, `your choices: ".*--rerun" to repeat .*invoice.*give-up`, problem.Text)
}

func TestTheAdviceForAToleratedRowWorks(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+`  rows: {each: [a, b, c], tolerate_ratio: 0.5, command: [sh, do, "{}"]}
  sum: {after: rows, command: [sh, do, sum]}
`)
	d.serveFile()
	d.write("broken", "b")
	d.runAndServe(triggerPayday)
	d.ran("a b c sum")
	d.write("broken", "")
	status := d.runWords("status").ok()
	_, advice, _ := strings.Cut(status, " coppice ")
	advice, _, _ = strings.Cut(advice, "\n")
	d.follow(strings.Fields(advice))
	d.runAndServe("reaper run")
	d.ran("b sum")
}

func (f *fixture) jobsFixture() *storetest.Fixture {
	return &storetest.Fixture{Store: f.store, T: f.t, DB: f.DB}
}

func TestThePlanOfACompletionNamesWhatItOutdates(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+`  rates: {optional: true, command: [sh, do, rates]}
  total: {after: rates, command: [sh, do, total]}
  mail: {after: total, command: [sh, do, mail]}
`)
	d.serveFile()
	d.write("broken", "rates")
	d.runAndServe(triggerPayday)
	got := d.runWords("dlq complete --dry-run --result 1 " + d.firstDead())
	assert.Regexp(t, `outdates.*p:total.*p:mail`, got.ok()+got.err)
}

func TestAKeptKeyCountsFromTickToTick(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	for kept, want := range map[string][]int{"24h": {1, 2, 3, 4, 5, 6}, "48h": {1, 3, 5}} {
		f := newFeeders(t)
		f.schedule("create s --cron @daily --job", `{"kind": "task", "dedup_key": "k", "dedup_for": "`+kept+`"}`).ok()
		var ran []int
		for night := 1; night <= 6; night++ {
			require.NoError(t, schedule.SkipTime(t.Context(), pgdb.Of(f.store), 24*time.Hour))
			f.release()
			for _, c := range f.jobs.MustClaim(f.worker, tree.DefaultQueue, 1) {
				f.jobs.MustSettle(f.worker, storetest.Completed(&c))
				ran = append(ran, night)
			}
		}
		assert.Equal(t, want, ran, kept)
	}
}
