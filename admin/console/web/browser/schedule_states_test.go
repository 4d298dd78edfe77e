package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// runAll runs what it can of some pipelines, in their order. Steps with the key failing die.
func (s nightlySite) runAll(t *testing.T, failing string, names ...string) {
	t.Helper()
	for _, name := range names {
		s.runAfter(t, 2*time.Second)
		s.runPipeline(t, name, failing)
	}
	s.runAfter(t, 2*time.Second)
}

func (b *tab) seeDays(days ...string) {
	b.t.Helper()
	b.until(js(`JSON.stringify([...document.querySelectorAll(".weeks [data-mark]")].map((mark) => mark.title.replace(/ \d+[dhm].*/, ""))) === JSON.stringify(%s)`, days))
}

func TestOldDaysAreTriggeredAndBackfilled(t *testing.T) {
	s := newNightlySite(t, "orders")
	s.addNightly(t, schedule.Definition{Name: "report", Job: pipelineRun("report", needing("total", "orders", "load"))})
	s.runAfter(t, 24*time.Hour)
	s.runAll(t, "", "orders", "report")
	b := openTab(t, s.url)

	b.load("/schedules/orders")
	b.click("Trigger")
	b.seeIn("dialog", "this outdates the steps that were built on the earlier run of orders for 2080-03-10: report:total for 2080-03-10")
	b.review("trigger-outdates")
	b.fill("day", "2080-02-25")
	b.until(`!document.querySelector("dialog").innerText.includes("outdates")`)
	b.click("Trigger")
	b.seeIn(".toasts", "Started job")
	s.runAll(t, "", "orders")
	b.seeDays("2080-02-25: completed", "2080-03-10: completed")
	b.visit("/pipelines?day=2080-03-01")
	b.seeStates("No period", "orders")

	s.skip(t, 3*24*time.Hour) // the scheduler runs only the latest tick
	s.runAll(t, "", "orders", "report")
	b.visit("/schedules/report")
	b.click("Make up all")
	b.click("Run 2 periods")
	b.seeIn(".legend", "2 not started")
	s.runAll(t, "", "report", "report")
	const backfill = ".card:has(.legend) :is(.badge, .legend li)"
	b.seeExactly(backfill, "Waiting", "2 waiting")
	b.seeIn(".findings", "This blocks 2 steps in 2 runs of report")
	b.review("backfill-waiting")

	b.visit("/schedules/orders")
	b.click("Make up all")
	b.click("Run 2 periods")
	b.seeIn(".legend", "2 not started")
	s.runAll(t, "", "orders")
	s.runAll(t, "load", "orders")
	b.seeExactly(backfill, "Failed", "1 completed", "1 failed")
	b.review("backfill-failed")
}

func TestACalendarWithoutRecentPeriodsOpensOnItsNewest(t *testing.T) {
	s := newNightlySite(t, "orders")
	b := openTab(t, s.url)
	b.load("/schedules/orders")
	b.click("Trigger")
	b.fill("day", "2079-11-15")
	b.click("Trigger")
	b.seeIn(".toasts", "Started job")
	s.runAll(t, "", "orders")
	b.load("/schedules/orders")
	b.seeDays("2079-11-15: completed")
	b.see("November 2079")
	b.click("Later weeks")
	b.find(".weeks button", "", "2080-03-01")
	b.seeCount(".weeks [data-mark]", 0)
}

func TestPlansOfOneRunMarkOnceOnlyWork(t *testing.T) {
	s := newNightlySite(t, "orders")
	s.addNightly(t, schedule.Definition{Name: "pay", Job: pipelineRun("pay", step("load"), step("send", "load").With(tree.Once()))})
	s.runAfter(t, 24*time.Hour)
	s.runAll(t, "", "pay")
	const marked = "send (once-only, not repeated)"
	b := openTab(t, s.url)
	b.load("/schedules/pay")
	b.click("Trigger")
	b.seeIn("dialog .plan-work", marked)

	stored, err := s.scheduler.Get(t.Context(), "pay")
	require.NoError(t, err)
	run := fmt.Sprint("/trees/", stored.Last.JobID)
	b.visit(run)
	b.click("Rerun")
	b.seeIn("dialog .plan-work", marked)
	b.click("Repeat once-only work")
	b.click("Repeat send")
	b.until("!" + textOf("dialog .plan-work") + js(".includes(%s)", marked))

	// An effect that a handler has recorded refuses the plan, until the user accepts it.
	s.fixture(t).Exec(`UPDATE coppice.history SET steps = '{"charge": 1}' WHERE child_key = 'load'`)
	b.visit(run)
	b.click("Rerun")
	b.seeExactly("dialog [type=submit]:disabled", "Rerun")
	b.click("Repeat once-only effects")
	b.find("button", "", "Rerun 3 jobs")
}

func TestRunsThatLackAStepAreNotDone(t *testing.T) {
	s := newNightlySite(t, "orders")
	tolerant := pipelineRun("feeds", step("prices"), step("stock")).With(tree.OnDead(tree.Proceed))
	s.addNightly(t, schedule.Definition{Name: "feeds", Job: tolerant})
	s.addNightly(t, schedule.Definition{Name: "report", Job: pipelineRun("report", needing("total", "feeds", "prices"))})
	s.runAfter(t, 24*time.Hour)
	s.runAll(t, "", "orders", "feeds", "report")
	b := openTab(t, s.url)

	b.load("/pipelines?day=2080-03-10&focus=feeds")
	b.click("Run this day again")
	b.click("Run 3 steps")
	b.see("2 of 2 trees processed")
	s.runAll(t, "stock", "feeds", "report")
	b.seeExactly(".page-header .badge, .legend li", "Incomplete", "1 completed", "1 incomplete")
	b.seeCount(`td a[aria-label="2080-03-10: incomplete"]`, 1)
	b.review("repair-incomplete")

	s.skip(t, 2*24*time.Hour)
	s.runAll(t, "", "feeds")
	b.visit("/schedules/feeds")
	b.click("Make up all")
	b.click("Run 1 period")
	b.seeIn(".legend", "1 not started")
	s.runAll(t, "stock", "feeds")
	b.seeExactly(".card:has(.legend) :is(.badge, .legend li)", "Incomplete", "1 incomplete")
}

func TestAFailureThatBlocksOtherDays(t *testing.T) {
	s := newNightlySite(t, "orders")
	s.addNightly(t, schedule.Definition{
		Name: "trend", Job: pipelineRun("trend", step("fit").With(tree.Needs(tree.Need{Schedule: "orders", Step: "load", From: "-1d", To: "-1d"}))),
	})
	for _, failing := range []string{"", "load", ""} {
		s.runAfter(t, 24*time.Hour)
		s.runAll(t, failing, "orders", "trend")
	}
	b := openTab(t, s.url)
	const problem = "orders:load for 2080-03-11 has failed"
	b.load("/")
	b.seeIn(".findings", problem)
	s.insertDead(t, anyJob{"task", "{}"}, storetest.Actor())
	b.seeIn(".findings", "1 other dead letter")
	b.click("Retry all 2")
	b.find("button", "", "Retry 2 jobs")
	b.visit("/pipelines?day=2080-03-12&focus=orders")
	b.seeStates("Failed on Mar 11", "orders")
	b.seeCount(".graph .stuck > path", 1)
	b.seeIn(".findings", problem)
	b.seeIn(".pipeline-chips", "It blocks 2 pipelines")
	b.review("other-day-failed")
	b.click("Show in the graph")
	b.seeIn("h2", "March 11")
	b.seeStates("Completed", "trend")
	b.seeIn(".pipeline-chips", "It blocks 2 pipelines")
	b.click("trend: Waiting")
	b.seeIn("h2", "March 12")
}

func TestThePagesOfABlockedScheduleAndAPausedQueue(t *testing.T) {
	s := newNightlySite(t, "orders")
	_, err := s.scheduler.Update(t.Context(), "orders", func(d *schedule.Definition) error {
		d.ContinueOnFailure = false
		return nil
	}, storetest.Actor())
	require.NoError(t, err)
	for range 2 {
		s.runAfter(t, 24*time.Hour)
		s.runAll(t, "load", "orders")
	}
	b := openTab(t, s.url)
	b.load("/schedules")
	b.seeIn("tbody", "Blocked")
	b.click("orders")
	b.seeIn(".page-header", "Blocked")
	assert.NotContains(t, evaluate[string](b, textOf("main")), "Active")
	b.seeIn(".findings", "Schedule orders starts nothing while its run")
	b.review("schedule-blocked")
	b.click("Retry the run")
	b.click("Retry 1 job")
	b.see("1 job restored")

	_, err = s.Client.Store().PauseQueue(t.Context(), "orders", storetest.Actor())
	require.NoError(t, err)
	b.visit("/queues?name=orders")
	b.seeExactly(".page-header .badge", "Paused")
	b.seeIn(".findings", "Paused by me")
	b.review("queue-paused")
	b.click("Resume")
	b.seeIn("dialog", "the input was wrong")
	b.click("Resume")
	b.seeExactly(".page-header .badge", "Active")
}

// isInView returns a script that reports whether all of an element is inside the window and its graph.
func isInView(element string) string {
	return `((e) => e && [document.documentElement, e.closest(".graph, .sidebar-content")].every((frame) => {
		const box = e.getBoundingClientRect();
		const view = frame === document.documentElement ? new DOMRect(0, 0, innerWidth, innerHeight) : frame.getBoundingClientRect();
		return box.left >= view.left - 1 && box.right <= view.right + 1 && box.top >= view.top - 1 && box.bottom <= view.bottom + 1;
	}))(` + element + `)`
}

func TestTheRepairOfTenPipelines(t *testing.T) {
	s := newNightlySite(t, "orders")
	names := []string{"orders"}
	for i := range 9 {
		name := fmt.Sprint("stage-", i+1)
		s.addNightly(t, schedule.Definition{Name: name, Job: pipelineRun(name, needing("load", names[i], "load"))})
		names = append(names, name)
	}
	s.runAfter(t, 24*time.Hour)
	s.runAll(t, "", names...)
	b := openTab(t, s.url)

	const selected = `document.querySelector("[data-node][aria-current]")`
	b.do(chromedp.EmulateViewport(390, 860))
	b.load("/pipelines?day=2080-03-10&focus=stage-8")
	b.until(isInView(selected))
	b.click("stage-7: Completed")
	b.click("stage-6: Completed")
	b.seeIn("[data-node][aria-current]", "stage-6")
	b.until(isInView(selected))
	b.tabTo(selected)
	for range 6 {
		b.press(kb.ArrowLeft)
		b.until(isInView("document.activeElement"))
	}
	b.press(kb.Enter)
	b.do(chromedp.EmulateViewport(1360, 860))

	b.click("Run this day again")
	b.seeIn("dialog .plan-headline", "of 10 pipelines")
	b.seeCount("dialog [data-node]", 0) // the table has them, at a size that can be read
	b.click("Run 12 steps")
	b.see("10 of 10 trees processed")
	s.runAll(t, "", names[:3]...)
	s.runAll(t, "load", names[3])
	b.seeExactly(".page-header .badge, .legend li", "Failed", "3 completed", "1 failed", "6 waiting")
	b.seeCount(`td a[aria-label="2080-03-10: waiting"]`, 6)
	assert.GreaterOrEqual(t, evaluate[float64](b, `document.querySelector("[data-node]").getBoundingClientRect().width`), 120.0)
	b.review("repair-ten")
	b.click("2080-03-10: failed")
	b.seeIn("h1", "stage-3")
	b.visit("/bulks")
	b.seeIn("tbody", "3 completed, 1 failed, 6 waiting")
	b.review("repair-list")
}

func TestATickDuringAPauseAndAtAClockChange(t *testing.T) {
	s := newNightlySite(t)
	start := time.Date(2080, time.March, 30, 0, 0, 0, 0, time.UTC) // Berlin's clock skips from 02:00 to 03:00 on the 31st
	_, err := s.scheduler.Create(t.Context(), schedule.Definition{
		Name: "orders", Cron: "30 2 * * *", Zone: "Europe/Berlin", Start: start, Params: []schedule.Param{{Name: "day", Date: "0d"}},
		Job: pipelineRun("orders", step("load")),
	}, storetest.Actor())
	require.NoError(t, err)
	s.skip(t, time.Until(start)+12*time.Hour)
	s.runAll(t, "", "orders")
	b := openTab(t, s.url)
	b.load("/schedules/orders")
	s.skip(t, 24*time.Hour)
	s.runAll(t, "", "orders")
	b.seeDays("2080-03-30: completed", "2080-03-31: completed")
	b.seeIn(".run-grid", "2080-03-31 03:00:00 GMT+2")

	b.click("Pause")
	b.click("Pause")
	b.seeIn(".page-header", "Paused")
	s.runAfter(t, 24*time.Hour)
	b.click("Resume")
	b.click("Resume")
	b.seeIn(".toasts", "Resumed")
	s.runAfter(t, 24*time.Hour)
	s.runAll(t, "", "orders")
	b.seeDays("2080-03-30: completed", "2080-03-31: completed", "2080-04-01: skipped", "2080-04-02: completed")
	b.press("r")
	b.seeIn(".run-grid", "The schedule was paused")
	b.seeExactly(".page-header .badge", "Active")
}
