//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/tree"
)

const courseSteps = `  list: {script: cat courses}
  courses:
    each: list
    steps:
      export: {script: 'sh do "export-$1"'}
      notify: {after: export, script: 'sh do "notify-$1" > /dev/null; echo "$export sent"'}
  sum: {after: courses, script: 'sh do sum > /dev/null; cp "$COPPICE_INPUTS_FILE" inputs'}
`

// newCourses returns a pipeline with the rows a and b, which a worker has declared. Each edit is a text and its replacement.
func newCourses(t *testing.T, edits ...string) *pipelineDir {
	t.Helper()
	d := newPayroll(t, yearlyPeriodsHeader+strings.NewReplacer(edits...).Replace(courseSteps))
	d.write("courses", "a\nb\n")
	return d
}

func newLocalCourses(t *testing.T, edits ...string) *pipelineDir {
	t.Helper()
	d := newServedDir(t, "params: {day: {date: 0d}}\nsteps:\n"+strings.NewReplacer(edits...).Replace(courseSteps))
	d.write("courses", "a\nb\n")
	return d
}

// rowJob returns the id of a row in the latest tree, or that of one of its steps.
func (d *pipelineDir) rowJob(row, kind string) string {
	return d.column(`SELECT max(id) FROM (SELECT id, kind, args FROM {s}.history UNION ALL SELECT id, kind, args FROM {s}.dead_jobs
		UNION ALL SELECT id, kind, args FROM {s}.jobs) j WHERE args ->> 'line' = '` + row + `' AND kind = '` + kind + `'`)
}

func (d *pipelineDir) currentRun() string { return d.column("SELECT root_id FROM {s}.periods") }

const (
	outerOptions = "    each: list\n"
	onceNotify   = "notify: {once: true, "
)

func TestRetryContinuesARowAtItsFailedStep(t *testing.T) {
	t.Parallel()
	d := newCourses(t)
	d.write("broken", "notify-a")
	d.runAndServe(triggerPayday)
	d.ran("export-a export-b notify-a notify-b")
	assert.Equal(t, "p:courses/notify", d.column("SELECT kind FROM {s}.dead_jobs"))
	row := d.shownJob(d.rowJob("a", "p:courses/notify")).Row
	assert.Equal(t, []any{"courses", 1, "notify", d.rowJob("a", "p:courses")}, []any{row.Step, row.Number, row.Inner, row.Job.String()})

	d.write("broken", "")
	d.runAndServe("dlq retry --all --yes")
	d.ran("notify-a sum")
	assert.JSONEq(t, `{"courses": ["export-a sent", "export-b sent"]}`, d.read("inputs"))

	d.runAndServe("tree rerun --yes " + d.currentRun() + " --from id:" + d.rowJob("b", "p:courses"))
	d.ran("export-b notify-b sum")
	d.runAndServe("tree rerun --yes " + d.currentRun() + " --from id:" + d.rowJob("a", "p:courses/notify"))
	d.ran("notify-a sum")
	assert.JSONEq(t, `{"courses": ["export-a sent", "export-b sent"]}`, d.read("inputs"))
	d.run("status", "--exit-code").ok()
}

func TestRowsFinishInTurnUnderTheOuterLimit(t *testing.T) {
	t.Parallel()
	d := newCourses(t, outerOptions, outerOptions+"    max_running: 1\n")
	d.write("do", `mkdir running; echo "$1" >> ran; sleep 0.02; rmdir running || echo overlap >> ran`)
	d.write("courses", "a\nb\nc\nd\ne\nf\n")
	d.runAndServe(triggerPayday)
	ran := d.read("ran")
	assert.NotContains(t, ran, "overlap")
	assert.Len(t, strings.Fields(ran), 13)
	assert.Less(t, strings.Index(ran, "notify-a"), strings.Index(ran, "export-f"), "a row does not wait for the others")
	assert.Equal(t, "p:courses", d.column("SELECT DISTINCT limit_key FROM {s}.history WHERE kind LIKE '%/%'"))
}

func TestToleratedRowFailsOnlyAfterItsOtherBranch(t *testing.T) {
	t.Parallel()
	// The branch can end only once the export of its row is dead.
	branch := `      wait: {script: 'until grep -qx export-a ran; do sleep 0.02; done; sleep 0.2'}
      side: {after: wait, script: 'sh do "side-$1"'}
  sum:`
	d := newCourses(t, outerOptions, outerOptions+"    tolerate: 1\n", "  sum:", branch)
	d.write("p.yaml", d.read("p.yaml")+"on_failure: {command: [sh, do, alert]}\nconcurrency: 4\n")
	d.serveFile()
	d.write("broken", "export-a")
	d.runAndServe(triggerPayday)
	d.ran("export-a export-b notify-b side-a side-b sum")
	assert.JSONEq(t, `{"courses": [null, {"notify": "export-b sent", "side": "side-b"}]}`, d.read("inputs"))
	assert.Equal(t, "p:courses/export:attempts_spent p:courses/notify:fail_fast p:courses:fail_fast",
		d.column("SELECT kind || ':' || reason FROM {s}.dead_jobs"))

	d.write("broken", "export-a\nnotify-b")
	d.runAndServe("schedule trigger p --param day=2025-01-02")
	d.ran("alert export-a export-b notify-b side-a side-b")
	d.write("broken", "")
	d.runAndServe("dlq retry --yes --all")
	d.ran("export-a notify-a notify-b sum")
	assert.JSONEq(t, `{"courses": [{"notify": "export-a sent", "side": "side-a"}, {"notify": "export-b sent", "side": "side-b"}]}`, d.read("inputs"))
}

// newFailedCourses returns a run that has stalled on two dead rows, of which it tolerates one.
func newFailedCourses(t *testing.T) *pipelineDir {
	t.Helper()
	d := newCourses(t, outerOptions, outerOptions+"    tolerate: 1\n")
	d.write("broken", "export-a\nexport-b")
	d.runAndServe(triggerPayday)
	d.ran("export-a export-b")
	d.write("broken", "")
	return d
}

func TestDeadRowReturnsAsAWhole(t *testing.T) {
	t.Parallel()
	d := newFailedCourses(t)
	d.runAndServe("dlq retry --yes --only --kind p:courses/export")
	d.ran("export-a export-b notify-a notify-b sum")

	d = newFailedCourses(t)
	d.runAndServe("dlq retry --yes --only " + d.rowJob("a", "p:courses/export"))
	d.ran("export-a notify-a sum")
}

func TestDeadRowWithoutOneOfItsStepsDiesAgain(t *testing.T) {
	t.Parallel()
	d := newFailedCourses(t)
	d.runAndServe("dlq dismiss --yes --why test " + d.rowJob("a", "p:courses/export"))
	d.run("dlq", "retry", "--yes", "--all").fails(exitFailed, "the retry is incomplete")
	d.serveFile()
	d.ran("export-b notify-b sum")
	assert.JSONEq(t, `{"courses": [null, "export-b sent"]}`, d.read("inputs"))
}

func TestRowWithStepsCannotBeEdited(t *testing.T) {
	t.Parallel()
	d := newFailedCourses(t)
	for _, kind := range []string{"p:courses", "p:courses/export"} {
		assert.Contains(t, d.run("dlq", "edit", d.rowJob("a", kind), "--set", "line=c", "--retry").err, "correct the row in its list")
	}
}

const onceCourses = `  courses: {each: [a, b], once: true, script: 'sh do "notify-$1"'}
`

func TestOnceOnlyCommandThatBecomesAnInnerStepAsks(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, yearlyPeriodsHeader+onceCourses)
	d.write("courses", "a\nb\n")
	d.write("broken", "notify-b")
	d.runAndServe(triggerPayday)
	d.ran("notify-a notify-b")
	d.write("broken", "")
	d.edit(`once: true, script: 'sh do "notify-$1"'}`, `steps: {notify: {once: true, script: 'sh do "notify-$1"'}}}`)
	d.serveFile()
	d.runAndServe("tree rerun --yes --replace " + d.currentRun())
	d.ran("")
	assert.Len(t, d.undecided(), 2)
}

func TestLocalRunAsksAboutOnceOnlyWorkInAnotherShape(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string][2]string{
		"inner step": {`once: true, script: 'sh do "notify-$1"'}`, `steps: {notify: {once: true, script: 'sh do "notify-$1"'}}}`},
		"renamed":    {"courses:", "classes:"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newServedDir(t, "params: {day: {date: 0d}}\nsteps:\n"+onceCourses)
			d.start().ok()
			d.ran("notify-a notify-b")
			d.edit("steps:\n", "steps:\n  pay: {once: true, command: [sh, do, pay]}\n")
			d.start().ok()
			d.ran("pay")
			d.edit("  pay: {once: true, command: [sh, do, pay]}\n", "")
			d.start().ok()
			d.edit(edit[0], edit[1])
			d.start().fails(exitFailed, "may have happened")
			d.ran("")
		})
	}
}

func TestOptionalStepDiesOfAFailedRow(t *testing.T) {
	t.Parallel()
	d := newCourses(t, outerOptions, outerOptions+"    optional: true\n")
	d.write("broken", "export-a")
	d.runAndServe(triggerPayday)
	d.ran("export-a export-b notify-b sum")
	assert.Contains(t, d.column("SELECT error FROM {s}.dead_jobs WHERE child_key = 'courses'"), "1 of 2 rows did not complete")
	d.write("broken", "")
	d.runAndServe("dlq retry --yes --all")
	d.ran("export-a notify-a")
}

func TestDismissingAnInnerStepCancelsTheRunUnlessItsRowIsTolerated(t *testing.T) {
	t.Parallel()
	d := newCourses(t)
	d.write("broken", "export-a")
	d.runAndServe(triggerPayday)
	assert.Contains(t, d.runAndServe("dlq dismiss --yes --all --why test"), "cancel")
	d.ran("export-a export-b notify-b")
	assert.Equal(t, "cancelled", d.column("SELECT state FROM {s}.history WHERE parent_id IS NULL"))

	d.edit("  sum: {after: courses,", "  ok: {after: courses, wait_for: ok}\n  sum: {after: [ok, courses],")
	d.edit(outerOptions, outerOptions+"    tolerate: 1\n")
	d.serveFile()
	d.runAndServe("schedule trigger p --param day=2025-01-02")
	d.runAndServe("dlq delete --yes --all")
	d.runAndServe("signal send --yes " + d.column("SELECT id FROM {s}.jobs WHERE child_key = 'ok'"))
	d.ran("export-a export-b notify-b sum")
}

func TestInnerConditionsWithEncryption(t *testing.T) {
	t.Parallel()
	d := newCourses(t, "      notify: {after: export,", `      due: {script: 'if [ "$1" = a ]; then echo true; else echo false; fi'}
      notify: {if: due, after: export,`)
	d.withKeys(func() { d.runAndServe(triggerPayday) })
	d.ran("export-a export-b notify-a sum")
	assert.JSONEq(t, `{"courses": ["export-a sent", null]}`, d.read("inputs"))
	assert.False(t, d.stores("export-a"))
}

func TestOnceOnlyInnerStepIsKnownByItsNameAndRow(t *testing.T) {
	t.Parallel()
	d := newCourses(t, "notify: {", onceNotify)
	d.runAndServe(triggerPayday)
	d.ran("export-a export-b notify-a notify-b sum")

	d.write("courses", "b\na\n")
	assert.Contains(t, d.runAndServe(backfillPayday), "will not repeat the once-only steps")
	d.ran("export-a export-b sum")
	assert.JSONEq(t, `{"courses": ["export-b sent", "export-a sent"]}`, d.read("inputs"))
	d.runAndServe("tree rerun --yes " + d.currentRun() + " --from id:" + d.rowJob("a", "p:courses"))
	d.ran("export-a sum")
	d.runAndServe("tree rerun --yes --repeat notify " + d.currentRun() + " --from id:" + d.rowJob("a", "p:courses"))
	d.ran("export-a notify-a sum")
	d.runAndServe(backfillPayday + " --repeat courses")
	d.ran("export-a export-b notify-a notify-b sum")

	d.edit("      notify:", "      tell:")
	d.serveFile()
	d.runAndServe(backfillPayday)
	d.ran("export-a export-b")
	assert.Len(t, d.undecided(), 2, "it may be the same work under another name")
}

func TestRepairOfAToleratedRowRunsItsOnceOnlyStep(t *testing.T) {
	t.Parallel()
	d := newCourses(t, outerOptions, outerOptions+"    tolerate: 2\n", "notify: {", onceNotify)
	d.write("courses", "a\nb\nc\n")
	d.write("broken", "export-b\nnotify-c")
	d.runAndServe(triggerPayday)
	d.ran("export-a export-b export-c notify-a notify-c sum")

	d.write("broken", "")
	d.runAndServe("tree rerun --yes " + d.currentRun() + " --from id:" + d.rowJob("b", "p:courses/export"))
	d.ran("export-b notify-b sum") // notify-c may have happened
	assert.JSONEq(t, `{"courses": ["export-a sent", "export-b sent", null]}`, d.read("inputs"))

	d.write("courses", "a\nb\nc\nd\n")
	d.runAndServe(backfillPayday)
	d.ran("export-a export-b export-c export-d sum") // and d may be an old row in another form
}

func TestRenamedOuterStepAsksAboutItsOnceOnlySteps(t *testing.T) {
	t.Parallel()
	d := newCourses(t, "notify: {", onceNotify)
	d.runAndServe(triggerPayday)
	d.ran("export-a export-b notify-a notify-b sum")
	d.edit("  courses:", "  classes:")
	d.edit("after: courses", "after: classes")
	d.serveFile()
	d.runAndServe(backfillPayday)
	d.ran("export-a export-b")
	assert.Len(t, d.undecided(), 2)
}

func TestExpiredResultOfAOnceOnlyInnerStepStopsABackfill(t *testing.T) {
	t.Parallel()
	d := newCourses(t, "export: {", "export: {once: true, ")
	d.runAndServe(triggerPayday)
	d.expireHistory()
	d.requireStop(backfillPayday, "absent_input")
}

func TestInnerStepThatBecomesOnceOnlyProtectsOldRuns(t *testing.T) {
	t.Parallel()
	d := newCourses(t)
	d.write("broken", "export-b")
	d.runAndServe(triggerPayday)
	d.ran("export-a export-b notify-a")
	d.edit("notify: {", onceNotify)
	d.write("broken", "")
	d.serveFile()

	d.runAndServe("tree rerun --yes --replace " + d.currentRun() + " --from id:" + d.rowJob("a", "p:courses"))
	d.ran("export-a export-b")
	assert.Len(t, d.undecided(), 2)
	assert.Contains(t, d.column("SELECT error FROM {s}.dead_jobs"), "before the step was once-only")
}

func TestRowsThatLackANewConditionAreStopped(t *testing.T) {
	t.Parallel()
	d := newCourses(t)
	d.write("broken", "export-b")
	d.runAndServe(triggerPayday)
	d.ran("export-a export-b notify-a")
	d.write("broken", "")
	d.edit("      notify: {", "      wanted: {script: 'test $1 = b && echo no || echo yes'}\n      notify: {if: wanted, ")
	d.serveFile()

	rerun := "tree rerun --yes --replace " + d.currentRun() + " --from "
	d.requireStop("dlq retry --yes "+d.firstDead(), tree.FindingChangedDefinition)
	d.requireStop("dlq retry --yes --all", tree.FindingChangedDefinition)
	d.requireStop(rerun+"id:"+d.rowJob("a", "p:courses"), tree.FindingChangedDefinition)
	d.runAndServe(rerun + "courses") // which lists new rows
	d.ran("export-a export-b notify-a sum")
	d.runAndServe("tree rerun --yes " + d.currentRun() + " --from id:" + d.rowJob("a", "p:courses"))
	d.ran("export-a notify-a sum")
}

func TestRowsAreRetriedIfOnlyCompletedStepsHaveANewDependency(t *testing.T) {
	t.Parallel()
	d := newCourses(t)
	d.write("broken", "notify-b")
	d.runAndServe(triggerPayday)
	d.ran("export-a export-b notify-a notify-b")
	d.write("broken", "")
	d.edit("      export: {", "      prepare: {script: 'true'}\n      export: {after: prepare, ")
	d.serveFile()
	d.runAndServe("dlq retry --yes --all")
	d.ran("notify-b sum")
}

func TestLocalRunContinuesItsRows(t *testing.T) {
	t.Parallel()
	d := newLocalCourses(t)
	assert.Contains(t, d.start("--dry-run").ok(), "# courses/notify, after export\n")
	d.write("broken", "notify-b")
	d.start().fails(exitFailed, "--- courses/notify, row 2: b")
	d.ran("export-a export-b notify-a notify-b")
	d.start().fails(exitFailed, "courses failed")
	d.ran("notify-b")

	for _, step := range []string{"one", "two"} { // each makes a new tree
		d.addStep(step)
		d.start().fails(exitFailed, "continuing as tree")
		d.ran("notify-b")
	}
	d.write("broken", "")
	d.start().ok()
	d.ran("notify-b sum")
	assert.JSONEq(t, `{"courses": ["export-a sent", "export-b sent"]}`, d.read("inputs"))
}

func TestLocalRunGivesCompletedRowsANewInnerStep(t *testing.T) {
	t.Parallel()
	d := newLocalCourses(t, "notify: {", `wanted: {script: 'test $1 != c && echo yes || echo no'}
      notify: {if: wanted, `)
	d.write("courses", "a\nb\nc\n")
	d.write("broken", "notify-b")
	d.start().fails(exitFailed, "courses failed")
	d.ran("export-a export-b export-c notify-a notify-b")

	d.edit("      notify: {", "      file: {after: export, script: 'sh do \"file-$1-$export\"'}\n      notify: {")
	d.start().fails(exitFailed, "continuing as tree")
	d.ran("file-a-export-a file-b-export-b file-c-export-c notify-b")

	d.addStep("one") // in another new tree, the rows lack nothing
	d.write("broken", "")
	d.start().ok()
	d.ran("notify-b sum")
}

func TestLocalRunToleratesRowsAndRemembersOnceOnlySteps(t *testing.T) {
	t.Parallel()
	d := newLocalCourses(t, outerOptions, outerOptions+"    tolerate: 1\n", "notify: {", onceNotify)
	d.write("broken", "export-a\nexport-b")
	got := d.start()
	got.fails(exitFailed, "--- courses/export, row 2: b")
	assert.NotContains(t, got.err, "--- courses/notify")
	d.write("broken", "")
	d.start().ok()
	d.ran("export-a export-a export-b export-b notify-a notify-b sum")
	d.start().ok()
	d.ran("export-a export-b sum")
	d.start("--new", "--repeat", "courses").ok()
	d.ran("export-a export-b notify-a notify-b sum")
}
