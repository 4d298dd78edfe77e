package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// pipelineRun returns the tree of a pipeline file, in the queue of the same name.
func pipelineRun(name string, steps ...*tree.Node) *tree.Node {
	root := tree.New(anyJob{"pipeline:" + name, "{}"}, tree.Queue(name))
	for _, child := range steps {
		root.Add(child.With(tree.Queue(name)))
	}
	return root
}

// scheduleSales creates a nightly pipeline whose second step has two rows.
func (s *site) scheduleSales(t *testing.T, cron string, region *string) *schedule.Scheduler {
	t.Helper()
	extract := step("extract", "shops").Add(step("berlin").With(tree.Queue("sales")), step("paris").With(tree.Queue("sales")))
	scheduler := schedule.ForStore(s.Client.Store(), nil)
	_, err := scheduler.Create(t.Context(), schedule.Definition{
		Name: "sales", Cron: cron, Zone: "Europe/Berlin", ContinueOnFailure: true,
		Params: []schedule.Param{{Name: "day", Date: "-1d"}, {Name: "region", Default: region}},
		Job:    pipelineRun("sales", step("shops"), extract, step("rates"), step("load", "extract", "rates")),
	}, storetest.Actor())
	require.NoError(t, err)
	return scheduler
}

// runPipeline runs all that it can of a pipeline. Jobs with the key failing die.
func (s *site) runPipeline(t *testing.T, name, failing string) {
	t.Helper()
	k := s.fixture(t)
	request := storetest.ClaimRequest(k.Worker(), name, 100)
	request.FinalizeKinds = append(request.FinalizeKinds, "pipeline:"+name)
	for {
		got, err := storetest.Claim(t.Context(), k, request)
		require.NoError(t, err)
		if len(got.Jobs) == 0 {
			return
		}
		var endings []settle.Outcome
		for i := range got.Jobs {
			job := &got.Jobs[i]
			ending := storetest.Completed(job)
			if failing != "" && k.MustJob(job.ID).ChildKey == failing {
				ending = storetest.Dead(job)
				require.NoError(t, joblog.Save(t.Context(), pgdb.Of(k.Store), []joblog.Entry{{
					Fence: job.Fence, Worker: request.WorkerID, Kind: "task", Attempt: 1, Status: "failed",
					Log: joblog.Text{Head: "connecting to " + failing},
				}}))
			}
			endings = append(endings, ending)
		}
		k.MustSettle(request.WorkerID, endings...)
	}
}

func TestOperatingAPipelineFromItsGrid(t *testing.T) {
	s := newSite(t, incident.Small())
	scheduler := s.scheduleSales(t, schedule.Manual, nil)
	b := openTab(t, s.url)
	b.load("/schedules/sales")
	b.click("Trigger")
	b.seeExactly("dialog button:disabled", "Trigger")
	b.fill("region", "us")
	b.fill("day", "soon")
	b.seeError("day", "YYYY-MM-DD")
	b.fill("day", "2026-03-10")
	b.click("Trigger")
	b.seeIn(".run-grid", "day=2026-03-10 region=us")
	s.runPipeline(t, "sales", "paris")
	b.press("r")
	b.seeExactly(".run-cell.failed", "1/2 dead")
	b.assertAccessible("grid")

	b.until(`(document.querySelector(".run-grid").focus(), true)`)
	b.press(kb.Tab + kb.End + kb.ArrowLeft + kb.ArrowLeft + kb.Enter)
	b.seeIn("dialog", "Step extract of sales day=2026-03-10 region=us")
	b.seeIn("dialog", "connecting to paris")
	b.assertAccessible("cell")
	b.click("Retry the run")
	b.click("Retry 1")
	b.see("1 job restored")
	s.runPipeline(t, "sales", "")
	b.visit("/schedules/sales")
	b.click("load: completed")
	b.click("Rerun from here")
	b.click("Rerun 2 jobs")
	b.seeIn("h1", "sales day=2026-03-10 region=us #")
	b.click("All runs")
	b.seeIn(".run-grid tr + tr", "Rerun")

	b.until(`(document.querySelector(".run-cell").focus(), true)`)
	b.press(kb.ArrowDown)
	b.seeExactly(".run-cell:focus", "Reused")
	b.seeCount(`.run-grid [tabindex="0"]`, 1)
	b.press(kb.ArrowUp + kb.Enter)
	b.click("Timeline")
	b.see("Longest path: 3 steps")
	b.seeExactly(".on-path a span:first-child", "shops", "extract", "load")
	b.assertAccessible("timeline of a run")

	b.visit("/schedules/sales")
	b.click("Edit")
	b.click("Continue on failure")
	b.click("Save")
	b.seeIn(".toasts", "Saved")
	stored, err := scheduler.Get(t.Context(), "sales")
	require.NoError(t, err)
	assert.False(t, stored.ContinueOnFailure)
	assert.Len(t, stored.Params, 2)

	s.runPipeline(t, "sales", "load")
	for _, list := range []string{"/trees", "/jobs?queue=sales", "/dead-letters?tab=entries&queue=sales"} {
		b.visit(list)
		b.seeIn("tbody", "sales day=2026-03-10 region=us")
	}
	s.signIn("guest", api.RoleViewer)
	b.load("/pipelines/sales")
	b.click("load: dead")
	b.seeIn("dialog", "connecting to load")
	b.seeCount(".dialog-footer button", 0)

	s.signIn("on-call", api.RoleAdmin)
	testUndoJobsInPlans(t, s, b)
}

func testUndoJobsInPlans(t *testing.T, s *site, b *tab) {
	t.Helper()
	k, scheduler := s.fixture(t), schedule.ForStore(s.Client.Store(), nil)
	_, err := scheduler.Create(t.Context(), schedule.Definition{
		Name: "saga", Cron: schedule.Manual, Overlap: schedule.OverlapCancel,
		Document: []byte(`{"kind": "task", "queue": "saga", "on_failure_undoes": true, "on_failure": {"kind": "task", "queue": "undo"}}`),
	}, storetest.Actor())
	require.NoError(t, err)
	b.load("/schedules/saga")
	b.click("Trigger")
	b.click("Trigger")
	b.seeIn(".toasts", "Started job")
	k.Kill(k.Worker(), "saga", 1)
	b.click("Trigger")
	b.seeIn("dialog", "1 earlier run is still in progress")
	b.seeExactly("dialog [type=submit]", "Trigger")

	b.visit(fmt.Sprint("/dead-letters/", k.KillWithError(k.Worker(), "undo", "declined")))
	b.click("Delete")
	b.seeIn("dialog", "1 undo job can then never complete")
}

func TestGridsOfManyRunsAndManySteps(t *testing.T) {
	testspeed.Long(t)
	s := newSite(t, incident.Small())
	scheduler := s.scheduleSales(t, "30 2 * * *", new("eu"))
	for night := range 90 {
		days := 1
		if night == 85 {
			days = 3
		}
		require.NoError(t, schedules.SkipTime(t.Context(), pgdb.Of(s.Client.Store()), time.Duration(days)*24*time.Hour))
		_, err := scheduler.RunDue(t.Context())
		require.NoError(t, err)
		s.runPipeline(t, "sales", map[int]string{20: "shops", 83: "load", 87: "paris"}[night])
	}
	var last tree.ID
	for run := range 32 {
		var steps []*tree.Node
		for i := range 200 {
			var after []string
			if i >= 20 {
				after = []string{fmt.Sprint("align-sample-", i-20)}
			}
			steps = append(steps, step(fmt.Sprint("align-sample-", i), after...))
		}
		last = s.insert(t, pipelineRun("genome", steps...))
		s.runPipeline(t, "genome", map[int]string{27: "align-sample-150", 29: "align-sample-4"}[run])
	}

	b := openTab(t, s.url)
	b.load("/schedules/sales")
	b.seeCount(".run-cell", 90*4)
	b.click("load: completed")
	b.click("Rerun from here")
	b.click("Rerun 2 jobs")
	b.see("All runs")
	b.load("/schedules/sales")
	b.seeCount(".run-cell", 91*4)
	b.review("grid-90-runs")
	b.click("Only failures")
	b.seeCount(".run-cell", 3*4)
	b.click("extract: stalled")
	b.seeIn("dialog", "connecting to paris")
	b.review("grid-cell")

	b.visit("/pipelines/genome")
	b.seeCount(".run-cell", 30*200)
	b.screenshot("grid-200-steps") // a review of so many cells takes too long
	b.click("Only failures")
	b.seeExactly(".step-name", "align-sample-4", "align-sample-150")
	b.click("Older runs")
	b.seeCount(".run-cell", 2*200)
	b.assertAccessible("200 steps")
	b.visit(fmt.Sprint("/trees/", last, "?tab=timeline"))
	b.see("Longest path: 10 steps")
	b.review("timeline-200-steps")
	b.click("Show all 200 steps")
	b.seeCount(".track", 200)
}
