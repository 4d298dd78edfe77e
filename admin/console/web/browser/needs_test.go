package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// copies is how many pipelines need orders, besides report. With export, 77 depend on it.
const copies = 75

func needing(key, pipeline, needed string) *tree.Node {
	return step(key).With(tree.Needs(tree.Need{Schedule: pipeline, Step: needed}))
}

// addNightly creates a schedule with the ticks and the clock of orders.
func (s nightlySite) addNightly(t *testing.T, def schedule.Definition) {
	t.Helper()
	orders, err := s.scheduler.Get(t.Context(), "orders")
	require.NoError(t, err)
	def.Cron = orders.Cron
	def.Zone = orders.Zone
	def.Start = orders.Start
	def.ContinueOnFailure = true
	def.Params = []schedule.Param{{Name: "day", Date: "-1d", Description: "The day of the orders"}}
	_, err = s.scheduler.Create(t.Context(), def, storetest.Actor())
	require.NoError(t, err)
	s.fixture(t).Exec(`UPDATE coppice.schedules s SET clock_offset_us = o.clock_offset_us, due_at = o.due_at
		FROM coppice.schedules o WHERE o.name = 'orders' AND s.name = $1`, def.Name)
}

// drain runs all that it can of the pipelines, in their order. Steps with the key failing die.
func (s nightlySite) drain(t *testing.T, failing string) {
	t.Helper()
	for _, name := range []string{"orders", "report", "export", "copy"} {
		s.runAfter(t, 2*time.Second)
		s.runPipeline(t, name, failing)
	}
}

func TestPipelinesThatNeedEachOther(t *testing.T) {
	s := newNightlySite(t, "orders")
	s.addNightly(t, schedule.Definition{
		Name: "report", Job: pipelineRun("report", needing("total", "orders", "load"), step("mail", "total")),
		Description: "Adds up <b>orders</b>\nAsk the finance team.", StepDescriptions: map[string]string{"total": "One row for each shop"},
	})
	s.addNightly(t, schedule.Definition{Name: "export", Job: pipelineRun("export", needing("send", "report", "total"))})
	for i := range copies {
		s.addNightly(t, schedule.Definition{Name: fmt.Sprintf("shop-%02d", i), Job: pipelineRun("copy", needing("copy", "orders", "load"))})
	}
	s.runAfter(t, 24*time.Hour)
	s.drain(t, "load")
	b := openTab(t, s.url)
	// Each part continues from the one before.
	followWaitingCell(t, s, b)
	repeatOutdatedSteps(t, s, b)
	waiveGivenUpNeed(t, s, b)
	editDescriptions(b)
	markOptionalAndSkippedSteps(t, s, b)
}

func TestResumingAQueueShowsOutdatedInputs(t *testing.T) {
	s := newNightlySite(t, "orders")
	s.addNightly(t, schedule.Definition{Name: "report", Job: pipelineRun("report", needing("total", "orders", "load"), step("mail", "total"))})
	s.runAfter(t, 24*time.Hour)
	s.drain(t, "")
	st := s.Client.Store()
	_, err := st.PauseQueue(t.Context(), "report", storetest.Actor())
	require.NoError(t, err)
	report, err := s.scheduler.Get(t.Context(), "report")
	require.NoError(t, err)
	_, err = st.RerunTree(t.Context(), report.Last.JobID, store.RerunOptions{FromKey: "mail"}, storetest.Actor())
	require.NoError(t, err)
	_, err = st.RerunTree(t.Context(), s.lastRun(t), store.RerunOptions{}, storetest.Actor())
	require.NoError(t, err)
	s.runPipeline(t, "orders", "")
	s.runAfter(t, 2*time.Second)

	b := openTab(t, s.url)
	b.load("/queues")
	b.click("Resume")
	b.seeIn("dialog", "report:mail for 2080-03-10 would run on outdated work")
	b.review("resume-outdated")
}

func followWaitingCell(t *testing.T, s nightlySite, b *tab) {
	t.Helper()
	s.identity.Store(&api.Identity{Actor: "partner", Role: api.RoleOperator, Queues: []string{"export"}})
	b.load("/schedules/export")
	b.seeIn(".pipeline-list", "Outside your queues")
	require.NotContains(t, evaluate[string](b, textOf(".schedule-needs")), "report")
	b.click("send: blocked, waits for a need")
	b.seeIn(".need-chain", "outside your queues")
	require.NotRegexp(t, "orders:|Retry", evaluate[string](b, "document.body.innerHTML"))
	b.screenshot("needs-scoped")

	s.signIn("guest", api.RoleViewer)
	b.load("/")
	b.seeIn(".findings", "of 78 pipelines")
	b.screenshot("needs-overview")
	b.click("Show the cause")
	b.seeIn(".notice", "of 78 pipelines")
	b.see("and 68 more")
	b.screenshot("needs-dead-letter")
	b.visit("/schedules/orders")
	b.see("Needed by 76 pipelines")
	b.seeCount(".pipeline-list li", 3)
	b.click("Show all")
	b.seeCount(".pipeline-list li", copies+1)
	b.screenshot("needs-many")
	b.click("report")
	b.seeExactly(".pipeline-list .small", "total needs load", "send needs total")
	b.seeExactly(".run-cell.has-cause", "Waiting", "Waiting")
	b.click("export")
	b.until(control("button", "", "send: blocked") + ` && (found.focus(), true)`)
	b.press(kb.Enter)
	b.seeIn("dialog", "connecting to load") // the log of the cause
	b.seeCount("dialog :is(.need-actions, .card-header) button", 0)
	b.click("Open job")
	b.seeIn(".need-chain", "which waits for orders:load for 2080-03-10")
	b.screenshot("needs-job")
	b.click("Show in tree")
	b.seeIn(".need-chain", "waits for report:total")
	b.screenshot("needs-tree")

	s.signIn("on-call", api.RoleAdmin)
	b.load("/schedules/export")
	b.click("send: blocked")
	b.seeIn("dialog", "connecting to load")
	b.review("needs-cause")
	b.click("Retry the cause")
	b.click("Retry 1 job")
	b.seeCount("dialog", 0)
	s.drain(t, "")
}

func repeatOutdatedSteps(t *testing.T, s nightlySite, b *tab) {
	t.Helper()
	b.visit("/schedules/orders")
	b.click("Backfill")
	b.fill("Periods", "2080-03-10")
	b.click("Include periods")
	b.click("Also repeat")
	b.find("button", "", "Run 81 steps")
	b.visit("/jobs?tab=search&where=queue%3Dreport")
	b.click("Rerun their trees")
	b.click("Also repeat")
	b.find("button", "", "Run 3 steps")
	b.visit("/schedules/orders")
	b.click("load: completed")
	b.click("Rerun from here")
	b.seeIn("dialog", "that needed this work will be outdated")
	b.click("Also repeat")
	b.seeIn("dialog", "of 78 pipelines")
	b.click("More options")
	b.complete("Skip steps", "report:m", "report:mail")
	b.find("button", "", "Run 79 steps")
	b.seeIn("dialog td", "Skips mail")
	b.assertNoInnerScroller()
	b.review("needs-downstream")
	b.fill("Skip steps", "")
	b.click("Also repeat")
	b.click("Rerun 3 jobs")
	b.see("Inserted tree")
	s.drain(t, "")

	b.visit("/")
	b.click("Accept")
	b.seeExactly("dialog button:disabled", "Accept 78 steps")
	b.visit("/schedules")
	b.seeIn("td", "1 outdated")
	b.find("td .axis", "report", "2080-03-10: outdated")
	b.screenshot("needs-list")
	b.click("report")
	b.seeExactly(".run-cell.has-cause", "Outdated", "Outdated")
	b.review("needs-outdated")
	b.click("total: completed")
	b.seeIn("dialog .card h2", "orders:load for 2080-03-10")
	b.screenshot("needs-outdated-cause")
	const movePeriod = `UPDATE coppice.periods SET value = $1 WHERE schedule = 'export'`
	s.fixture(t).Exec(movePeriod, "2080-03-09")
	b.click("Repeat outdated steps")
	b.seeIn("dialog td", "2080-03-09")
	s.fixture(t).Exec(movePeriod, "2080-03-10") // other steps, but as many
	b.click("Run 3 steps")
	b.seeIn("dialog", "The plan has changed")
	b.click("Run 3 steps")
	b.seeIn("h1", "Downstream rerun")
	b.seeIn(".page-header", "Running")
	s.drain(t, "")
	b.seeIn(".legend", "completed")
	b.screenshot("needs-bulk")
}

func waiveGivenUpNeed(t *testing.T, s nightlySite, b *tab) {
	t.Helper()
	for i := range copies {
		require.NoError(t, s.scheduler.Delete(t.Context(), fmt.Sprintf("shop-%02d", i), storetest.Actor()))
	}
	s.runAfter(t, 24*time.Hour)
	s.fixture(t).MustCancel(s.lastRun(t), store.ScopeTree)
	b.visit("/schedules/orders")
	b.click("Give up all")
	b.seeIn("dialog", "This leaves 3 steps")
	b.fill("Reason", "the shop was closed")
	b.click("Give up 1 period")
	b.see("Gave up")
	b.visit("/")
	b.find("button", "", "Waive")
	b.screenshot("needs-never-overview")
	b.visit("/schedules/export")
	b.seeExactly(".run-cell.has-cause", "Unmet")
	b.click("send: blocked")
	b.see("A need can never be met")
	b.screenshot("needs-never")
	b.click("Waive")
	b.seeExactly("dialog button:disabled", "Waive 1 need")
	b.seeExactly("dialog .tag", "report:total for 2080-03-11", "orders:load for 2080-03-11")
	b.fill("Reason", "no orders")
	b.assertAccessible("waive")
	b.click("Waive 1 need")
	b.see("Waived 1 need.")
	s.drain(t, "")
	b.visit("/schedules/report")
	b.seeIn(".run-cell", "Waived")
	b.clickInRow("Waived", "total: completed")
	b.seeIn("dialog", "by on-call: no orders")
	b.seeIn("dialog", "One row for each shop")
	b.visit("/pipelines?day=2080-03-11&focus=report")
	b.seeIn(".notice", "total needs orders:load for 2080-03-11")
}

func markOptionalAndSkippedSteps(t *testing.T, s nightlySite, b *tab) {
	t.Helper()
	s.addNightly(t, schedule.Definition{Name: "checks", Document: []byte(`{"kind": "pipeline:checks", "queue": "checks", "children": [
		{"kind": "task", "queue": "checks", "key": "lint", "meta": {"coppice.optional": "true"}},
		{"kind": "task", "queue": "checks", "key": "publish", "after": ["lint"], "meta": {"coppice.if": "[\"lint\"]"}}]}`)})
	s.runAfter(t, 24*time.Hour)
	s.runPipeline(t, "checks", "lint")
	b.visit("/schedules/checks")
	b.seeExactly(".run-cell", "Dead, optional", "Skipped")
	b.seeIn(".outcome", "Incomplete")
	b.screenshot("needs-optional")
	b.click("publish: skipped")
	b.seeIn("dialog", "skipped because")
	b.click("Close")
	b.click("lint: dead, optional")
	b.seeIn("dialog .badge", "Optional")
	b.visit("/schedules")
	b.seeCount("td [data-mark=incomplete]", 1)
}

func editDescriptions(b *tab) {
	b.visit("/schedules")
	b.seeIn("td", "Adds up <b>orders</b>\n0 4")
	b.click("report")
	b.see("Adds up <b>orders</b>\nAsk the finance team.")
	b.click("Edit")
	b.fill("Description", "")
	b.fill("Offset", "-2d")
	b.click("Descriptions of the steps")
	b.fill("mail", "To finance")
	b.screenshot("needs-edit")
	b.click("Save")
	b.seeExactly("main p.description", "The day of the orders", "One row for each shop", "To finance")
	b.click("Trigger")
	b.seeIn("dialog", "The day of the orders\nDefault: the run's date -2d")
}
