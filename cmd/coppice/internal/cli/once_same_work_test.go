//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOnceOnlyWorkUnderAnotherNameAsks(t *testing.T) {
	t.Parallel()
	renamed := strings.NewReplacer("pay:", "transfer:", "after: pay", "after: transfer", "$pay", "$transfer").Replace(payrollPipeline)
	for name, c := range map[string]struct{ file, backfill string }{
		"step":     {renamed, backfillPayday},
		"pipeline": {strings.Replace(payrollPipeline, "name: p", "name: q", 1), strings.Replace(backfillPayday, " p ", " q ", 1)},
		"period":   {strings.Replace(payrollPipeline, "{date: 0d}", "{time: 0h}", 1), backfillPayday},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newPayroll(t, payrollPipeline)
			d.runAndServe(backfillPayday)
			d.ran("book-pay load pay")
			d.write("p.yaml", c.file)
			d.serveFile()
			assert.Contains(t, d.runAndServe(c.backfill), "has done or begun p:pay for 2025-01-01", "the plan says so")
			d.ran("load")
			require.Len(t, d.undecided(), 1)
			d.runAndServe("dlq retry --yes " + d.undecided()[0])
			d.ran("book-pay pay")

			d.runAndServe(c.backfill)
			d.ran("book-pay load")
			d.runAndServe(strings.Replace(c.backfill, "2025", "2024", 1))
			d.ran("book-pay load pay")
		})
	}
}

func TestNewOnceOnlyWorkBesideTheOldRuns(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.runAndServe(backfillPayday)
	d.ran("book-pay load pay")
	d.write("p.yaml", payrollPipeline+"  tip: {once: true, command: [sh, do, tip]}\n")
	d.serveFile()
	d.runAndServe(backfillPayday)
	d.ran("book-pay load tip")

	d.write("q.yaml", strings.Replace(payrollPipeline, "name: p", "name: q", 1))
	both := []string{"--config", d.path("q.yaml")}
	d.serveFile(both...)
	d.runWords(strings.Replace(backfillPayday, " p ", " q ", 1)).ok()
	d.serveFile(both...)
	d.ran("book-pay load pay")
}

func TestSecondTickOfADateAsks(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	d.edit("0 0 1 1 *", "0 6,18 1 1 *") // a worker runs such a file only because it knows the pipeline
	d.serveFile()
	d.run("work", "--config", d.path("p.yaml"), "--dry-run").fails(exitUsage, `"day: {time: 0h}"`)
	d.runAndServe(backfillPayday)
	d.ran("book-pay load load pay")
	assert.Len(t, d.undecided(), 1)

	d.edit("{date: 0d}", "{time: 0h}")
	d.run("work", "--config", d.path("p.yaml"), "--dry-run").ok()
	d.serveFile()
	d.runAndServe(strings.Replace(backfillPayday, "2025", "2024", 1))
	d.ran("book-pay book-pay load load pay pay")
}

func TestLocalRunOfADayPaysOnce(t *testing.T) {
	t.Parallel()
	d := newPayroll(t, payrollPipeline)
	day := func(day string, flags ...string) result { return d.start(append(flags, "--param", "day="+day)...) }
	day("2025-01-01").ok()
	d.ran("book-pay load pay")
	day("2025-01-01").ok()
	day("2025-01-01", "--new").ok()
	d.ran("book-pay book-pay load load")
	day("2024-01-01").ok()
	d.ran("book-pay load pay")
	day("2024-01-01", "--new", "--repeat", "load").fails(exitUsage, `no once-only step "load"`)
	day("2024-01-01", "--repeat", "pay").fails(exitUsage, "needs --new")
	day("2024-01-01", "--new", "--repeat", "pay").ok()
	d.ran("book-pay load pay")

	day("2025-01-01", "--env", "BANK=other").fails(exitFailed, "may have happened")
	d.ran("load")
	d.runAndServe(strings.Replace(backfillPayday, "2025", "2024", 1))
	d.ran("load")
	assert.Len(t, d.undecided(), 2, "another variable, and a worker's run, only may be the same work")
}

func TestNewLocalRunAsksAfterAnUndecidedPayment(t *testing.T) {
	t.Parallel()
	withoutDay := "steps:\n" + strings.TrimPrefix(payrollPipeline, yearlyPeriodsHeader)
	for name, file := range map[string]string{"with a day": payrollPipeline, "without": withoutDay} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newServedDir(t, file)
			d.write("crash", "pay\n")
			d.start().fails(exitFailed, "may have happened")
			d.ran("load pay")
			first := d.undecided()
			d.write("crash", "")
			d.start("--new").fails(exitFailed, "may have happened")
			d.ran("load")
			require.Len(t, d.undecided(), 2)
			assert.Equal(t, first[0], d.undecided()[0], "the first question stays")

			d.run("dlq", "retry", "--yes", d.undecided()[1]).ok()
			d.start().ok()
			d.ran("book-pay pay")
		})
	}
}

func TestLocalRunWithoutADayIsNewWorkBesideAnOldQuestion(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `steps:
  pay: {once: true, command: [sh, do, pay]}
  tip: {once: true, optional: true, script: 'sh do tip; if grep -sqx tip crash; then kill -9 $$; fi'}
`)
	d.write("crash", "tip\n")
	d.start()
	d.ran("pay tip")
	d.write("crash", "")
	d.start().ok()
	d.ran("pay tip")
	assert.Len(t, d.undecided(), 1)
}
