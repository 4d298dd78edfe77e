package browser_test

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/demo/nightly"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/testutil/warehouse"
	"github.com/coppicehq/coppice/tree"
)

// seeStates waits until the graph shows these pipelines in a state.
func (b *tab) seeStates(state string, pipelines ...string) {
	b.t.Helper()
	for _, name := range pipelines {
		b.seeIn(fmt.Sprintf("[data-node=%s]", name), state)
	}
}

// The story of "coppice demo --serve". It uses only the keyboard. The pictures docs/pipelines.png, periods.png and plan.png are
// nightly-graph-light.png, nightly-schedule-light.png and nightly-plan-light.png.
func TestTheFailedNightAndTheWrongDayAreFoundAndRepaired(t *testing.T) {
	s := newNightlySite(t)
	pipelines, err := nightly.Create(t.Context(), s.Client, testdb.Schema, 6)
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- pipelines.Run(ctx) }()
	defer func() {
		stop()
		assert.NoError(t, <-ended)
	}()
	b := openTab(t, s.url)
	require.False(t, pipelines.IsRight(pipelines.FailedDay))
	repairFailedNight(b, pipelines.FailedDay)
	assert.True(t, pipelines.IsRight(pipelines.FailedDay))
	require.False(t, pipelines.IsRight(pipelines.WrongDay))
	repairWrongDay(b, pipelines.WrongDay)
	assert.True(t, pipelines.IsRight(pipelines.WrongDay), "the revenue is corrected, and the transfer has not been repeated")
	triggerEarlierDay(b, time.Now().AddDate(0, 0, -14).Format(time.DateOnly))

	s.identity.Store(&api.Identity{Actor: "partner", Role: api.RoleOperator, Queues: []string{"other"}})
	b.load("/pipelines")
	b.see("No schedules")
}

func repairFailedNight(b *tab, day string) {
	b.t.Helper()
	b.load("/schedules")
	b.seeCount("td [data-mark=late]", 3)
	b.seeCount("td [data-mark=failed]", 1)
	b.review("nightly-list")
	b.visit("/schedules/rates")
	b.seeCount(".result-bars .bad", 1)
	b.load("/")
	b.seeIn(".findings", "rates:fetch for "+day+" has failed")
	assert.NotRegexp(b.t, "dead letter|stalled|waiting|missing", evaluate[string](b, textOf(".findings")), "the failure is shown once")
	b.activate("Show in the graph")
	b.seeStates("Failed", "rates")
	b.seeStates("Late", "revenue", "payouts", "dashboard")
	b.seeIn(".pipeline-chips", "It blocks 3 pipelines")
	b.seeIn(".notice", "context deadline exceeded")
	b.review("nightly-graph")

	b.tabTo(`document.querySelector("[data-node=rates]")`)
	b.press(kb.ArrowRight + kb.Enter)
	b.seeIn("[aria-current][data-node]", "revenue")
	b.seeIn(".notice", "rates:fetch for "+day+" has failed")
	b.activate("Retry the cause")
	b.seeIn("dialog", "payouts:transfer for "+day)
	b.activate("Retry 1 job")
	b.visit("/pipelines?day=" + day)
	b.seeStates("Completed", "rates", "revenue", "payouts", "dashboard")
}

func repairWrongDay(b *tab, day string) {
	b.t.Helper()
	b.visit("/schedules/revenue")
	b.seeCount(".result-bars .warn", 1)
	b.see("(" + day + "), median")
	b.activate("orders")
	b.seeIn("h1", "orders")
	b.see("(" + day + "), median")
	b.review("nightly-schedule")

	b.tabTo(`document.querySelector(".weeks [tabindex='0']")`)
	moves := evaluate[[2]int](b, js(`((cell) => [cell.parentElement.sectionRowIndex, cell.cellIndex])(
		document.querySelector(".weeks [aria-label^='" + %s + "']").closest("td"))`, day))
	for axis, key := range []string{kb.ArrowDown, kb.ArrowRight} {
		for range moves[axis] {
			b.press(key)
		}
	}
	b.press(kb.Enter)
	b.activate("Run this day again")
	b.seeIn("dialog .plan-headline", "6 steps in 4 runs of 4 pipelines")
	b.seeCount("dialog [data-node]", 4)
	b.seeIn("dialog .plan-findings", "payouts:transfer for "+day+" is once-only, and will not be repeated")
	b.seeIn("dialog td", "transfer (once-only, not repeated)")
	b.seeIn("dialog .plan-findings", "1 once-only step stays outdated")
	b.review("nightly-plan")
	b.activate("Repeat once-only work")
	b.tabTo(control("input", "", "Repeat payouts:transfer"))
	b.press(" ")
	b.seeCount("dialog .plan-findings .notice", 0)
	b.press(" ")
	b.seeIn("dialog .plan-headline", "1 is once-only, and will be skipped")
	b.activate("Run 6 steps")
	b.seeIn("h1", "Downstream")
	b.seeStates("Completed", "orders", "revenue", "dashboard")
	b.seeStates("Outdated", "payouts")
	b.seeIn("main .notice", "1 completed run has outdated steps.")
	b.review("nightly-progress")

	b.activate(day + ": outdated")
	b.seeCount(".notice .code", 2)
	results := evaluate[[]string](b, `[...document.querySelectorAll(".notice .code")].map((code) => code.innerText)`)
	assert.NotEqual(b.t, results[0], results[1], "what was paid, and what is due")
	assert.NotContains(b.t, evaluate[string](b, textOf("main")), "Repeat outdated steps")
	b.review("nightly-once-only")
	b.activate("Accept")
	b.fill("Reason", "the rest is paid by hand")
	b.activate("Accept 1 step")
	b.seeStates("Completed", "payouts")
}

func triggerEarlierDay(b *tab, day string) {
	b.t.Helper()
	b.visit("/schedules/orders")
	b.click("Trigger")
	b.fill("day", day)
	b.click("Trigger")
	b.seeIn(".toasts", "Started job")
	b.seeCount(js(`.weeks [title=%s]`, day+": completed"), 1)
	b.visit("/jobs?tab=search&where=" + url.QueryEscape("log~orders-"+day+".csv"))
	b.seeCount("tbody tr", 1)
}

func TestTheGraphOfAWarehouseShowsOnePipelineAndItsNeighbors(t *testing.T) {
	testspeed.Long(t)
	s := newNightlySite(t, "orders") // in place of p1, which most others need
	for _, p := range warehouse.Generate(warehouse.FullSize + 1)[1:] {
		needed := map[string]bool{}
		for _, step := range p.Steps {
			if step.WaitsFor != nil {
				needed[cmp.Or(map[string]string{"p1": "orders"}[step.WaitsFor.Pipeline], step.WaitsFor.Pipeline)] = true
			}
		}
		load := step("load")
		for name := range needed {
			load = load.With(tree.Needs(tree.Need{Schedule: name, Step: "load"}))
		}
		s.addNightly(t, schedule.Definition{Name: p.Name, Job: pipelineRun("copy", load)})
	}
	s.runAfter(t, 24*time.Hour)
	s.runPipeline(t, "orders", "load")
	s.runAfter(t, 2*time.Second)
	b := openTab(t, s.url)
	b.load("/pipelines?day=2080-03-10")
	b.seeIn("[aria-current][data-node=orders]", "Failed")
	b.see("of 158 pipelines")
	assert.LessOrEqual(t, evaluate[int](b, `document.querySelectorAll("[data-node]").length`), 30)
	b.review("warehouse-graph")
	b.tabTo(control(".pipeline-chips button", "", "Show all"))
	b.press(kb.Enter)
	b.until(`document.querySelectorAll(".pipeline-chips a").length > 50`)
}
