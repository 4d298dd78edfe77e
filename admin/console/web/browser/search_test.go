package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// In these incidents the errors say nothing, or there are none. The subtests share a database, and each has a queue of its own.
func TestIncidentsAreFoundAndRepairedWithConditions(t *testing.T) {
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	s := serveSite(t, db, &incident.Incident{Client: client})
	b := openTab(t, s.url)
	b.load("/limits")
	for _, test := range []struct {
		name string
		run  func(*testing.T, *site, *tab)
	}{
		{"runs that a release cut short are rerun from a step", testTruncatedRuns},
		{"orders that were accepted are not retried", testAcceptedOrders},
		{"outdated updates are not retried", testOutdatedUpdates},
		{"a snoozing job gets other args", testSnoozingJob},
		{"resume and release say what they lift", testWhosePause},
		{"one customer's jobs are counted and cancelled", testFloodedQueue},
		{"a part of a search is not shown as the whole", testPartialSearch},
	} {
		t.Run(test.name, func(t *testing.T) {
			b.t = t
			test.run(t, s, b)
		})
	}
}

// work runs all that it can of a queue, as a worker of a version. handle returns an attempt's outcome and what it logged.
func (s *site) work(t *testing.T, queue, version string, handle func(*claim.Claim) (settle.Outcome, string)) {
	t.Helper()
	k := s.fixture(t)
	worker := k.WorkerOfVersion(version)
	for claims := k.MustClaim(worker, queue, 100); len(claims) > 0; claims = k.MustClaim(worker, queue, 100) {
		endings := make([]settle.Outcome, len(claims))
		for i := range claims {
			entry := joblog.Entry{Fence: claims[i].Fence, Worker: worker, Kind: "task", Attempt: 1, Status: "failed"}
			endings[i], entry.Log.Head = handle(&claims[i])
			if endings[i].End == settle.Snoozed {
				entry.Status = "snoozed"
			}
			if entry.Log.Head != "" {
				require.NoError(t, joblog.Save(t.Context(), pgdb.Of(k.Store), []joblog.Entry{entry}))
			}
		}
		k.MustSettle(worker, endings...)
	}
}

func task(queue, args string, values ...any) *tree.Node {
	return tree.New(anyJob{"task", fmt.Sprintf(args, values...)}, tree.Queue(queue))
}

// complete types into an input, and chooses with the keyboard the suggestion that must come first.
func (b *tab) complete(input, typed, suggestion string) {
	b.t.Helper()
	b.fill(input, typed)
	b.seeExactly("[role=option]:first-child code", suggestion)
	b.press(kb.ArrowDown)
	b.press(kb.Enter)
}

func testTruncatedRuns(t *testing.T, s *site, b *tab) {
	t.Helper()
	var roots []tree.ID
	for _, night := range []struct {
		version string
		rows    int
	}{{"7.30", 10000}, {"7.31", 10000}, {"7.31", 812}, {"7.31", 10000}} {
		roots = append(roots, s.insertSteps(t, "import", step("fetch"), step("parse", "fetch"), step("load", "parse")))
		s.work(t, "import", night.version, func(c *claim.Claim) (settle.Outcome, string) {
			ending := storetest.Completed(c)
			if s.fixture(t).MustJob(c.ID).ChildKey == "parse" {
				ending.Result = fmt.Appendf(nil, `{"rows":%d}`, night.rows)
			}
			return ending, ""
		})
	}
	b.visit("/workers")
	b.click("7.31")
	b.complete("Add a column", "rows", "result.rows")
	b.seeIn("td[data-label='result.rows']", "812")
	b.complete("Condition", "rows", "result.rows")
	b.seeIn("[role=listbox]", "is at least")
	b.assertAccessible("suggestions")
	b.screenshot("completion")
	b.complete("Condition", "result.rows=1", "result.rows=10000")
	b.see("2 matches in all")
	b.click("Export")
	assert.Len(t, b.download("*.jsonl"), 2)

	b.click("Rerun their trees")
	b.complete("From step", "pa", "parse")
	b.click("Start with a canary")
	b.fill("Canary trees", "1")
	b.click("More options")
	b.fill("Rate", "500/s")
	b.screenshot("rerun-plan")
	b.click("Rerun 2 trees")
	b.see("1 tree rerun")
	b.seeIn(".facts", "500/s")
	b.screenshot("rerun-canary")
	k := s.fixture(t)
	assert.Equal(t, "load parse", k.QueryText(`SELECT string_agg(child_key, ' ' ORDER BY child_key) FROM coppice.jobs WHERE queue = 'import'`))
	k.FinishAll(k.Worker(), "import")
	b.see("2 trees rerun")
	b.click("version=")
	b.seeExactly("td[data-label=Tree]", fmt.Sprint("#", roots[3]), fmt.Sprint("#", roots[1]))
	b.click("Rerun their trees")
	b.seeIn("dialog", "2 trees refused: rerun before")
}

func testAcceptedOrders(t *testing.T, s *site, b *tab) {
	t.Helper()
	k := s.fixture(t)
	batch := tree.NewGroup(tree.Queue("orders"))
	for n := range 20 {
		batch.Add(task("orders", `{"order":%d}`, n))
	}
	s.insert(t, batch)
	s.work(t, "orders", "7.32", func(c *claim.Claim) (settle.Outcome, string) {
		if c.ID%4 == 0 {
			return storetest.Dead(c), "placing the order\nsupplier accepted order\nno answer\n"
		}
		return storetest.Dead(c), "placing the order\nno answer\n"
	})
	b.visit("/dead-letters?queue=orders")
	b.seeIn(".variants", "7.32")
	b.screenshot("versions")
	b.click("Retry all")
	b.screenshot("got-further")
	b.click("These (5)")
	b.seeCount(".short-args", 5)
	b.click("Remove log~")
	b.seeCount(".short-args", 20)
	b.click("Retry all")
	b.click("Plan the rest")
	b.retry("15 jobs")
	assert.Equal(t, 5, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs WHERE queue = 'orders' AND id % 4 = 0`))
}

func testOutdatedUpdates(t *testing.T, s *site, b *tab) {
	t.Helper()
	k := s.fixture(t)
	scheduler := schedule.ForStore(k.Store, nil)
	night := task("prices", "{}").Add(task("prices", `{"sku":1}`), task("prices", `{"sku":2}`))
	_, err := scheduler.Create(t.Context(), schedule.Definition{Name: "prices", Cron: schedule.Manual, Job: night}, storetest.Actor())
	require.NoError(t, err)
	// Two nights die. The third completes, but has another product in place of the second.
	var runs []tree.ID
	for i, outcome := range []func(*claim.Claim) settle.Outcome{storetest.Dead, storetest.Dead, storetest.Completed} {
		run, err := scheduler.Trigger(t.Context(), "prices", schedule.OverlapAllow, storetest.Actor())
		require.NoError(t, err)
		runs = append(runs, run.JobID)
		if i == 2 {
			k.Exec(`UPDATE coppice.jobs SET args = '{"sku":3}' WHERE args ->> 'sku' = '2'`)
		}
		s.work(t, "prices", "7.33", func(c *claim.Claim) (settle.Outcome, string) { return outcome(c), "" })
	}
	b.visit("/schedules/prices")
	b.seeIn("th", "version 7.33")
	b.screenshot("grid-versions")
	b.visit("/dead-letters?queue=prices")
	b.click("Retry all")
	b.seeIn("dialog", "4 dead letters may be out of date")
	b.complete("Superseded by", "sku", "args.sku")
	b.click("3 superseded jobs will be cancelled")
	b.screenshot("superseded")
	b.retry("1 job")
	assert.Equal(t, fmt.Sprint(runs[1], " 2"),
		k.QueryText(`SELECT string_agg(root_id || ' ' || (args ->> 'sku'), ',') FROM coppice.jobs WHERE queue = 'prices'`))
}

func testSnoozingJob(t *testing.T, s *site, b *tab) {
	t.Helper()
	k := s.fixture(t)
	_, err := k.KeepLogs(t.Context(), "files", "all", storetest.Actor())
	require.NoError(t, err)
	id := s.insert(t, task("files", `{"file":"stock.csv"}`))
	s.work(t, "files", "7.33", func(c *claim.Claim) (settle.Outcome, string) {
		ending := storetest.Outcome(c, settle.Snoozed)
		ending.Delay = time.Hour
		return ending, "stock.csv has not arrived"
	})
	b.visit("/jobs")
	b.fill("Condition", "stock.csv")
	b.press(kb.Enter)
	b.seeCount(".short-args", 1)
	b.click("task #")
	b.seeIn(".log summary", "Snoozed")
	b.click("Edit args")
	b.fill("Args of", `{"file":"stock-v2.csv"}`)
	b.screenshot("edit-live")
	b.click("Save")
	b.see("Edited job")
	assert.JSONEq(t, `{"file":"stock-v2.csv"}`, string(k.MustJob(id).Args))
}

func testWhosePause(t *testing.T, s *site, b *tab) {
	t.Helper()
	by := store.By{Actor: "billing-team", Reason: "retired in favor of invoices"}
	scheduler := schedule.ForStore(s.Client.Store(), nil)
	_, err := scheduler.Create(t.Context(), schedule.Definition{Name: "retired", Cron: schedule.Manual, Job: task("retired", "{}")}, by)
	require.NoError(t, err)
	_, err = scheduler.Pause(t.Context(), "retired", by)
	require.NoError(t, err)
	id := s.insert(t, task("retired", "{}"))
	_, err = s.Client.Hold(t.Context(), id, engine.ScopeJob, by)
	require.NoError(t, err)
	_, err = s.Client.Store().PauseQueue(t.Context(), "retired", by)
	require.NoError(t, err)
	for i, page := range [][2]string{{"/schedules/retired", "Resume"}, {"/queues", "Resume"}, {fmt.Sprint("/jobs/", id), "Release"}} {
		b.visit(page[0])
		b.click(page[1])
		b.seeIn("dialog", by.Actor)
		b.seeIn("dialog", by.Reason)
		b.seeCount("dialog time", 1)
		b.screenshot(fmt.Sprint("lifted-", i))
	}
}

func testFloodedQueue(t *testing.T, s *site, b *tab) {
	t.Helper()
	k := s.fixture(t)
	jobs := []*tree.Node{task("exports", `{"customer":"birch"}`), task("elsewhere", `{"customer":"alder"}`)}
	for range 60 {
		jobs = append(jobs, task("exports", `{"customer":"alder"}`))
	}
	ids := k.MustInsert(jobs...)
	b.visit("/jobs?queue=exports")
	b.complete("Count by", "cust", "args.customer")
	b.seeExactly(".counts strong", "60", "1")
	b.screenshot("counts")
	b.click("alder")
	b.seeExactly(".counts strong", "60")
	b.load(evaluate[string](b, "location.hash.slice(1)"))
	b.click("Change all matching")
	b.click("Cancel")
	b.click("Cancel 60 jobs")
	b.seeIn(".page-header", "Done")
	k.RequireState(tree.Ready, ids[:2]...)
	k.RequireState(tree.Cancelled, ids[2:]...)
}

// slowSearch makes each request of a search end after one match. While window.stall is set, all but the first wait until they are cancelled.
const slowSearch = `(window.stall = true, window.send ??= fetch.bind(window), window.fetch = (url, init) => {
	if (!url.includes("/jobs/search?")) return send(url, init);
	if (!stall || !url.includes("cursor=")) return send(url.replace(/limit=\d+/, "limit=1"), init);
	window.stalled = init.signal;
	return new Promise((_, reject) => init.signal.addEventListener("abort", reject));
}, true)`

func testPartialSearch(t *testing.T, s *site, b *tab) {
	t.Helper()
	k := s.fixture(t)
	for _, queue := range []string{"sites", "secret", "sites", "secret", "sites"} {
		k.MustInsert(task(queue, `{"site":7}`))
	}
	_, err := k.SetHidden(t.Context(), "secret", true, storetest.Actor())
	require.NoError(t, err)
	b.until(slowSearch)
	b.visit("/jobs?tab=search&where=arg.site=7")
	b.see("Check the search")
	b.click("Change arg.site=7")
	b.fill("Condition", "args.site=7")
	b.press(kb.Enter)
	b.see("1 match so far")
	b.until(`window.stalled`)
	b.click("Stop")
	b.until(`stalled.aborted`)
	b.see("Stopped. This is only a part of the result")
	b.screenshot("stopped")
	b.until(`!(stall = false)`)
	b.click("Continue")
	b.see("3 matches in all")
	b.see("2 jobs could not be evaluated")
	b.click("Change the live ones")
	b.click("Hold")
	b.seeIn("dialog", "2 jobs could not be evaluated")
	b.find("button", "", "Hold 3 jobs")
}
