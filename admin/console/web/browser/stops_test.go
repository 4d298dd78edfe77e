package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestAStopLeavesWorkOutUntilItIsAllowed(t *testing.T) {
	s := newNightlySite(t, "orders")
	s.addNightly(t, schedule.Definition{Name: "report", Job: pipelineRun("report", step("total"))})
	s.runAfter(t, 24*time.Hour)
	s.runPipeline(t, "orders", "load")
	s.runPipeline(t, "report", "total")
	b := openTab(t, s.url)
	// Each part continues from the one before.
	retryPausedRun(t, s, b)
	insertBesideUnfinishedRun(b)
	triggerDecidedPeriod(t, s, b)
	skipInputs(t, s, b)
}

func retryPausedRun(t *testing.T, s nightlySite, b *tab) {
	t.Helper()
	_, err := s.scheduler.Pause(t.Context(), "orders", storetest.Actor())
	require.NoError(t, err)
	b.load("/dead-letters")
	b.click("Retry all")
	b.seeIn("dialog .notice.bad", "1 dead letter left out: the schedule is paused")
	b.review("stop-retry")
	b.click("Retry 1 job")
	b.seeIn(".toasts", "1 dead letter left out: the schedule is paused.")
	b.see("2 of 2 dead letters processed")
	b.screenshot("stop-retry-result")
	s.runPipeline(t, "report", "")

	b.visit("/dead-letters")
	b.click("Retry all")
	b.seeExactly("dialog button:disabled", "Retry 0 jobs")
	b.click("Run despite the pause")
	b.seeIn("dialog .notice.warn", "Allowed: the schedule is paused")
	b.review("stop-retry-allowed")
	b.click("Run despite the pause")
	b.seeExactly("dialog button:disabled", "Retry 0 jobs")
	b.click("Run despite the pause")
	b.click("Retry 1 job")
	b.see("1 job restored")
	b.visit("/audit")
	b.seeIn("tbody", "allow paused")
	_, err = s.scheduler.Resume(t.Context(), "orders", storetest.Actor())
	require.NoError(t, err)
}

func insertBesideUnfinishedRun(b *tab) {
	b.t.Helper()
	b.visit("/jobs")
	b.click("Insert a job")
	b.fill("Kind", "pipeline:orders")
	b.fill("Queue", "orders")
	b.fill("Args", `{"day": "2080-03-10"}`)
	b.seeIn("dialog .notice.bad", "Left out: another run of the same work is unfinished")
	b.seeExactly("dialog button:disabled", "Insert")
	b.review("stop-insert")
	b.click("Run beside the unfinished run")
	b.click("Insert")
	b.see("Inserted job")
	b.visit("/audit")
	b.seeIn("tbody", "Insert despite a stop")
	b.seeIn("tbody", `allow "pending"`)
}

func triggerDecidedPeriod(t *testing.T, s nightlySite, b *tab) {
	t.Helper()
	s.runPipeline(t, "orders", "mail")
	_, err := dlq.New(s.Client.Store()).Complete(t.Context(), storetest.Actor(), dlq.Decision{Filter: dlq.Filter{Queue: "orders"}}, []byte("1"))
	require.NoError(t, err)
	s.runPipeline(t, "orders", "")
	s.runAfter(t, 2*time.Second)
	b.visit("/schedules/orders")
	b.click("Trigger")
	b.fill("day", "2080-03-10")
	b.seeIn("dialog .notice.bad", "Left out: an operator has decided otherwise")
	b.seeExactly("dialog button:disabled", "Trigger")
	b.review("stop-trigger")
	b.click("Overrule the decision")
	b.click("Trigger")
	b.seeIn(".toasts", "Started job")
	b.visit("/audit")
	b.seeIn("tbody", `allow "decided"`)
	b.screenshot("stop-audit")
}

func skipInputs(t *testing.T, s nightlySite, b *tab) {
	t.Helper()
	s.runPipeline(t, "orders", "")
	s.runAfter(t, 24*time.Hour)
	s.runPipeline(t, "orders", "")
	b.visit(fmt.Sprint("/trees/", s.lastRun(t)))
	b.click("Rerun")
	b.click("More options")
	b.fill("Skip steps", "load")
	b.seeIn("dialog .notice.bad", "Left out: an input is absent")
	b.seeIn("dialog button:disabled", "Rerun")
	b.click("Run without the absent inputs")
	b.find("button", "", "Rerun")

	b.visit("/schedules/orders")
	b.click("Backfill")
	b.fill("Periods", "2080-03-11")
	b.click("Include periods")
	b.click("More options")
	b.fill("Skip steps", "load")
	b.seeIn("dialog .notice.bad", "Left out: an input is absent")
	b.seeExactly("dialog button:disabled", "Run 0 periods")
	b.review("stop-backfill")
	b.click("Also repeat")
	b.seeIn("dialog .notice.bad", "left out: an input is absent")
	b.seeExactly("dialog button:disabled", "Run 0 steps")
	b.screenshot("stop-downstream")
	b.click("Also repeat")
	b.click("Run without the absent inputs")
	b.click("Run 1 period")
	b.see("Started a backfill")
	b.visit("/audit")
	b.seeIn("tbody", "allow absent_input")
}
