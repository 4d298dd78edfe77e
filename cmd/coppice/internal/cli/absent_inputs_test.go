//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// loadSteps has a step that reads a result, and steps that follow a silent and an optional one.
const loadSteps = `  extract: {script: echo rows}
  load: {after: extract, script: 'sh do "load-$extract"'}
  mail: {script: "true"}
  hint: {optional: true, script: echo hint}
  tidy: {after: [mail, hint], script: sh do tidy}
`

func TestNoPathRunsAStepWithoutASkippedResult(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPayroll(t, yearlyPeriodsHeader+loadSteps)
	d.runWords(backfillPayday+" --skip mail").fails(exitFailed, "without the result of mail") // nothing is known about it yet
	d.runAndServe(triggerPayday)
	d.ran("load-rows tidy")
	for _, command := range []func() string{
		d.rerunPayday,
		func() string { return backfillPayday },
		func() string { return d.rerunPayday() + " --downstream" },
		func() string { return backfillPayday + " --downstream" },
		func() string { return "tree rerun --yes --again --where schedule=p" },
	} {
		got := d.runWords(command() + " --skip extract")
		assert.NotZero(t, got.code, command())
		assert.Contains(t, got.out+got.err, "would run without the result of extract (skipped)", command())
		assert.Contains(t, got.out+got.err, "allow absent_input")
		assert.Empty(t, d.column("SELECT id FROM {s}.jobs"))
		d.runWords(command() + " --dry-run --skip mail --skip hint").ok()
		d.runWords(command() + " --dry-run --skip extract --skip load").ok()
		d.runWords(command() + " --dry-run --skip extract --allow absent_input").ok()
	}
	d.runAndServe("schedule backfill p --period 2024-01-01 --yes --skip mail") // another period has shown that it has no result
	d.ran("load-rows tidy")

	rerun := func() string { return "tree rerun --yes " + d.column("SELECT max(root_id) FROM {s}.periods") }
	d.runAndServe(rerun() + " --skip extract --allow absent_input")
	d.ran("load- tidy")
	assert.Contains(t, d.column("SELECT detail::text FROM {s}.audit WHERE action = 'rerun'"), "absent_input")
	d.runWords(rerun()+" --from load").fails(exitFailed, "without the result of extract")
	d.runAndServe(rerun() + " --from extract")
	d.ran("load-rows")
}

func TestARerunOutsideSchedulesStopsForASkippedResult(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nsteps:\n"+loadSteps)
	d.write("tree.json", `{"kind": "coppice.group", "children": [{"kind": "job", "key": "extract", "args": "rows"}, {"kind": "job", "key": "mail"},
		{"kind": "job", "key": "load", "after": ["extract"]}, {"kind": "job", "key": "tidy", "after": ["mail"]}]}`)
	serve := func() { d.run("work", "--until-idle", "--kind", "job", "--", "sh", "-c", "grep rows || :").ok() }
	rerun := func() string { return "tree rerun --yes " + d.column("SELECT max(root_id) FROM {s}.history") }
	d.run("tree", "insert", d.path("tree.json")).ok()
	serve()
	d.runWords(rerun()+" --skip extract").fails(exitFailed, "(load) would run without the result of")
	d.runWords(rerun() + " --skip mail").ok()
	serve()
	d.runWords(rerun() + " --from tidy --dry-run").ok()
	d.runWords(rerun() + " --skip extract --allow absent_input").ok()
	serve()
	d.runWords(rerun()+" --from load").fails(exitFailed, "(load) would run without the result of")
}

func TestAnExpiredResultOfAOnceOnlyStepStopsItsReaders(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.runAndServe(triggerPayday)
	d.ran("book-pay load pay")
	d.expireHistory()
	insert := "tree insert " + d.path("p.yaml") + " --param day=2025-01-01"
	for _, command := range []string{triggerPayday, insert, backfillPayday, backfillPayday + " --downstream"} {
		got := d.runWords(command)
		assert.NotZero(t, got.code, command)
		assert.Contains(t, got.out+got.err, "would run without the result of pay (expired)", command)
		assert.Empty(t, d.column("SELECT id FROM {s}.jobs"))
	}
	for _, command := range []string{triggerPayday, insert} {
		assert.Contains(t, d.runAndServe(command+" --allow absent_input"), "without the result of pay")
		d.ran("book- load")
		d.acceptOutdated()
	}
}

func TestTheResultOfAOnceOnlyStepStaysForAnUnfinishedRunOfItsPeriod(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.runAndServe(triggerPayday)
	d.runAndServe("schedule trigger p --param day=2025-01-02")
	d.ran("book-pay book-pay load load pay pay")
	d.write("broken", "load\n")
	d.runAndServe(backfillPayday)
	d.expireHistory()
	assert.Equal(t, "1", d.column("SELECT count(*) FROM {s}.history"), "only that day's payment stays")
	d.write("broken", "")
	d.write("ran", "")
	assert.NotContains(t, d.runAndServe("dlq retry --all --yes"), "expired")
	d.ran("book-pay load")
	d.expireHistory()
	assert.Empty(t, d.column("SELECT id FROM {s}.history"))
}

func TestALocalRunDoesNotContinueWithoutAnExpiredResult(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "params: {day: {date: 0d}}\nsteps:\n"+strings.TrimPrefix(payrollPipeline, yearlyPeriodsHeader))
	const day = "--param=day=2025-01-01"
	d.start(day).ok()
	d.write("broken", "load\n")
	d.start(day, "--new").fails(exitFailed, "load failed")
	d.expireHistory()
	d.write("broken", "")
	d.write("ran", "")
	d.start(day).fails(exitFailed, "book would run without the result of the once-only step pay (expired)")
	d.ran("")
	d.start(day, "--allow", "absent_input").ok()
	d.ran("book- load")
}

func TestALocalRunStopsForAnExpiredResultOfAOnceOnlyStep(t *testing.T) {
	t.Parallel()
	const file = `params: {day: {date: 0d}}
steps:
  pay: {once: true, script: 'sh do pay >&2; echo 7'}
  mail: {once: true, script: 'sh do mail >&2'}
  book: {after: [pay, mail], script: 'sh do "book-$pay"'}
`
	d := newServedDir(t, file)
	const day = "--param=day=2025-01-01"
	d.start(day).ok()
	d.ran("book-7 mail pay")
	d.start(day, "--new").ok()
	d.ran("book-7")
	d.expireHistory()
	d.start(day, "--new").fails(exitFailed, "book would run without the result of the once-only step pay (expired)")
	d.ran("")
	d.start(day, "--new", "--allow", "absent_input").ok()
	d.ran("book-")
	d.start("--param=day=2025-01-02", "--new").ok()
	d.ran("book-7 mail pay")
}
