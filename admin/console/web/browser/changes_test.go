package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// The subtests share a database without an outage, and each uses queues of its own.
func TestPlansCountsAndErrors(t *testing.T) {
	s := newNightlySite(t, "orders").site
	b := openTab(t, s.url)
	for _, test := range []struct {
		name string
		run  func(*testing.T, *site, *tab)
	}{
		{"a plan names the parent, and whether it starts", testRemovingChildren},
		{"a retention names what its purge starts", testRetentionPlan},
		{"a new limit replaces none", testExistingLimit},
		{"each operator has a row", testColleagues},
		{"a retry says what its bar counts", testCounts},
		{"a job is found as by the search bar", testFind},
		{"an export takes the ticked rows", testExportOfTicked},
		{"a duplicate shows all that it copies", testDuplicate},
		{"errors stand beside their fields", testFieldErrors},
		{"Esc keeps an edit", testEscape},
		{"a plan names the steps that follow", testStepsThatFollow},
	} {
		t.Run(test.name, func(t *testing.T) {
			b.t = t
			s.signIn("on-call", api.RoleAdmin)
			b.load("/limits")
			test.run(t, s, b)
		})
	}
}

// insertStalled inserts a parent of the kind invoice.batch with n dead children, and returns all their ids.
func (s *site) insertStalled(t *testing.T, queue string, n int) []tree.ID {
	t.Helper()
	k := s.fixture(t)
	ids := k.MustInsert(tree.New(anyJob{"invoice.batch", "{}"}, tree.Queue(queue)).Add(storetest.Tasks(n, tree.Queue(queue))...))
	k.Kill(k.Worker(), queue, n)
	return ids
}

func testStepsThatFollow(t *testing.T, s *site, b *tab) {
	t.Helper()
	k := s.fixture(t)
	load := step("load").Add(storetest.Tasks(1, tree.Queue("rows"))...)
	ids := k.MustInsert(pipelineRun("shops", load, step("publish", "load")))
	k.Kill(k.Worker(), "rows", 1)
	row := k.QueryInt(`SELECT id FROM coppice.dead_jobs WHERE root_id = $1`, int64(ids[0]))
	b.visit(fmt.Sprint("/dead-letters/", row))
	b.click("Dismiss")
	b.seeIn("dialog", "starts at once, without it.")
	b.seeIn("dialog", "2 jobs run without it as soon as")
	b.seeIn("dialog", "publish #")
	b.review("dismiss-follows")
	b.click("Close")
}

func testRemovingChildren(t *testing.T, s *site, b *tab) {
	t.Helper()
	ids := s.insertStalled(t, "invoices", 2)
	parent := fmt.Sprint("invoice.batch #", ids[0])
	b.visit(fmt.Sprint("/dead-letters/", ids[1]))
	b.click("Dismiss")
	b.seeIn("dialog", parent+" does not start yet")
	b.seeExactly("dialog .undo", "You can undo this until the parent has started.")
	b.click("Close")
	b.click("Delete")
	b.seeIn("dialog", parent+" does not start yet")
	b.click("Delete 1 dead letter")
	b.seeIn(".toasts", "Deleted")
	s.fixture(t).RequireState(tree.Waiting, ids[0])
	b.visit("/audit?action=delete")
	b.seeIn("tbody", fmt.Sprint("job ", ids[1]))

	b.visit(fmt.Sprint("/dead-letters/", ids[2]))
	for _, clicks := range [][]string{{"Delete"}, {"More actions", "Complete"}, {"Dismiss"}} {
		for _, name := range clicks {
			b.click(name)
		}
		b.seeIn("dialog", parent+" starts at once")
		b.seeIn("dialog .undo", "This cannot be undone.")
		b.review("plan-" + clicks[len(clicks)-1])
		b.click("Close")
	}
	b.click("Dismiss")
	b.fill("Reason", "the account is closed")
	b.click("Dismiss 1 dead letter")
	b.seeIn(".toasts", "Dismissed")
	s.fixture(t).RequireState(tree.Ready, ids[0])
}

func testRetentionPlan(t *testing.T, s *site, b *tab) {
	t.Helper()
	ids := s.insertStalled(t, "old", 2)
	s.fixture(t).AgeDead("3 days")
	b.visit("/queues")
	b.click("Settings of old")
	b.click("Change retention")
	b.fill("Dead letters", "-1d")
	b.seeError("Dead letters", "Must be at least 1s.")
	b.review("retention-error")
	b.fill("Dead letters", "5d")
	b.seeExactly("dialog .undo", "Nothing is purged now, and you can set it back.")
	b.fill("Dead letters", "1d")
	b.seeIn("dialog", fmt.Sprintf("invoice.batch #%d starts right after the purge, without them.", ids[0]))
	b.seeIn("dialog .undo", "This cannot be undone.")
	b.find("button", "", "Save and purge 2")
	b.review("retention-plan")
}

func testExistingLimit(t *testing.T, s *site, b *tab) {
	t.Helper()
	require.NoError(t, s.Client.Store().SetLimit(t.Context(), "bank", store.Limit{MaxRunning: 20}, storetest.Actor()))
	b.click("New limit")
	b.fill("Key", "bank")
	b.fill("Rate", "5/s")
	b.seeIn("dialog", "bank has a limit already: at most 20 running jobs.")
	b.seeExactly("dialog button:disabled", "Save")
	b.review("limit-exists")
	b.click("Change that limit")
	b.seeIn("dialog", "at most 20 running jobs, and 5/s in bursts of 5")
	b.fill("Running jobs", "")
	b.seeIn("dialog", "This removes the cap of 20 running jobs.")
	b.review("limit-plan")
	b.fill("Running jobs", "20")
	b.click("Save")
	b.seeIn("tbody", "of 20")
	b.seeIn("tbody", "5/s")
}

func testColleagues(t *testing.T, s *site, b *tab) {
	t.Helper()
	for range 2 {
		s.insertStalled(t, "paced", 3)
	}
	k := s.fixture(t)
	letters := dlq.New(k.Store)
	started, err := letters.Start(t.Context(), store.By{Actor: "ann"}, dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{Queue: "paced"}, Pace: 0.001})
	require.NoError(t, err)
	k.MustStepBulk(started.ID)
	page := fmt.Sprint("/bulks/", started.ID)
	s.signIn("bob", api.RoleOperator)
	b.load(page)
	b.see("3 of 6 dead letters processed")
	b.click("Pause")
	b.seeIn(".page-header", "Paused")
	s.signIn("cy", api.RoleOperator)
	b.load(page)
	b.click("Cancel")
	b.click("Cancel the operation")
	b.seeIn(".page-header", "Cancelled")
	k.FinishAll(k.Worker(), "paced")
	s.reap(t)
	b.press("r")
	b.seeExactly(".legend li", "3 completed", "3 not started")
	b.review("bulk-cancelled")

	b.visit("/audit?queue=paced")
	b.seeExactly("tbody .actor, tbody strong", "cy", "Bulk cancel", "bob", "Bulk pause", "ann", "Bulk retry")
	b.seeIn("tbody tr:first-child", "3 done")
	b.seeCount(fmt.Sprintf(`tbody a[href="#%s"]`, page), 3)
	b.review("audit-colleagues")
}

func testCounts(t *testing.T, s *site, b *tab) {
	t.Helper()
	k := s.fixture(t)
	w := k.Worker()
	k.MustInsert(tree.New(storetest.Task{}, tree.Queue("reopened"), tree.OnDead(tree.Proceed)).Add(storetest.Tasks(2, tree.Queue("reopened"))...))
	k.Kill(w, "reopened", 2)
	k.FinishAll(w, "reopened")
	b.visit("/dead-letters?queue=reopened")
	b.click("Retry all matching")
	b.click("Reopen their parents")
	b.click("Retry 2 jobs")
	b.see("2 of 2 dead letters processed")
	k.FinishAll(w, "reopened")
	s.reap(t)
	b.press("r")
	b.seeExactly(".page-header .badge, .legend li", "Done", "3 completed")
	b.see("The bar also counts 1 finalizer or new child of those jobs.")
	b.review("bulk-done")
}

func testFind(t *testing.T, s *site, b *tab) {
	t.Helper()
	other := s.insert(t, tree.New(anyJob{"unrelated", "{}"}))
	s.insert(t, tree.New(anyJob{"order.ship", fmt.Sprintf(`{"customer": %d}`, other)}))
	for _, text := range []string{other.String(), fmt.Sprint("args.customer=", other)} {
		b.visit("/limits")
		b.press("/")
		b.fill("Id", text)
		b.press(kb.Enter)
		b.seeIn("tbody", "order.ship")
		b.seeCount("tbody tr", 1)
	}
}

func testExportOfTicked(t *testing.T, s *site, b *tab) {
	t.Helper()
	ids := s.insertStalled(t, "exported", 4)
	live := s.fixture(t).MustInsert(storetest.Tasks(3, tree.Queue("listed"))...)
	for view, ticked := range map[string][]tree.ID{"/dead-letters?tab=entries&queue=exported": ids[1:3], "/jobs?queue=listed": live[:2]} {
		b.visit(view)
		for _, id := range ticked {
			b.click(fmt.Sprint("Select ", id))
		}
		b.click("Export the selection")
		assert.Len(t, b.download("*.jsonl"), 2, view)
		b.until(`!document.querySelector("dialog")`)
	}
}

func testDuplicate(t *testing.T, s *site, b *tab) {
	t.Helper()
	id := s.insert(t, tree.New(anyJob{"copied", "{}"}, tree.Subject("user:7"), tree.Origin("signup"), tree.Share("acme")))
	b.visit(fmt.Sprint("/jobs/", id))
	b.click("Duplicate")
	for name, value := range map[string]string{"Subject": "user:7", "Origin": "signup", "Share": "acme"} {
		b.until(control("input", "", name) + js(` && found.value === %s`, value))
	}
	b.review("duplicate")
	b.fill("Subject", "user:8")
	b.click("Insert")
	b.seeIn("h1", fmt.Sprint("#", id+1))
	b.see("user:8")

	payment := s.insert(t, tree.New(anyJob{"payment", "{}"}, tree.Dedup("refund:7"), tree.OnceFor(time.Hour)))
	b.visit(fmt.Sprint("/jobs/", payment))
	b.see("refund:7")
	assert.NotContains(t, evaluate[string](b, `document.body.innerText`), "Duplicate")
}

// seeError waits until a field is marked as invalid, with a message that contains the text.
func (b *tab) seeError(field, text string) {
	b.t.Helper()
	b.until(control("input, textarea", "", field) +
		js(` && found.ariaInvalid && document.getElementById(found.getAttribute("aria-describedby")).innerText.includes(%s)`, text))
}

func testFieldErrors(t *testing.T, s *site, b *tab) {
	t.Helper()
	s.insertStalled(t, "typos", 2)
	type typo struct{ field, typed, says, right string }
	for _, form := range []struct {
		view    string
		open    []string
		confirm string // "": a dry run finds the errors
		typos   []typo
	}{
		{"/dead-letters?queue=typos", []string{"Retry all", "Start with a canary", "More options"}, "", []typo{
			{"Canary trees", "abc", "is not a number", "1"},
			{"Canary trees", "0", "Must be at least 1.", "1"},
			{"Canary trees", "1.5", "Must be a whole number.", "1"},
			{"Canary timeout", "abc", `"abc"`, "5m"},
			{"Rate", "fast", `"fast"`, ""},
			{"Delay", "soon", `"soon"`, ""},
			{"Delay", "-5m", "Must be from 0 to", ""},
			{"Priority", "99999", "Must be at most 32767.", ""},
		}},
		{"/limits", []string{"New limit"}, "", []typo{
			{"Key", "new", "", "new"}, {"Running jobs", "-1", "Must be at least 0.", ""}, {"Rate", "1/year", "", ""},
		}},
		{"/jobs", []string{"Insert a job"}, "Insert", []typo{
			{"Kind", "typed", "", "typed"},
			{"Args", "{to: 1}", "Must be valid JSON", "{}"},
			{"Delay", "soon", `"soon"`, ""},
			{"Maximum attempts", "-3", "", ""},
			{"Priority", "99999", "", ""},
			{"Delay", "-5m", "0 to 3650d", ""},
		}},
		{"/schedules/orders", []string{"Trigger"}, "", []typo{{"day", "yesterdy", "YYYY-MM-DD", "2080-03-01"}}},
		{"/schedules/orders", []string{"Backfill"}, "", []typo{{"Periods", "2080-13-01", "a date that exists", ""}}},
		{"/schedules", []string{"New schedule", "Start, end"}, "Create", []typo{
			{"Cron", "@daily", "", "@daily"},
			{"Job", `{"kind": "task"}`, "", `{"kind": "task"}`},
			{"Name", "no name!", "", "fine"},
			{"Cron", "61 * * * *", "61", "@daily"},
			{"Time zone", "Mars/Olympus", "Mars", "UTC"},
			{"Jitter", "some", "some", ""},
			{"End", "never ever", "", ""},
		}},
	} {
		b.visit(form.view)
		for _, name := range form.open {
			b.click(name)
		}
		for _, typo := range form.typos {
			b.fill(typo.field, typo.typed)
			if typo.typed == typo.right {
				continue
			}
			if form.confirm != "" {
				b.click(form.confirm)
			} else {
				b.seeCount("dialog [type=submit]:disabled", 1)
			}
			b.seeError(typo.field, typo.says)
			assert.Equal(t, typo.typed, evaluate[string](b, "found.value"))
			assert.NotRegexp(t, `(?i)body\.|coppice:|\dh0m0s`, evaluate[string](b, textOf("dialog")))
			b.fill(typo.field, typo.right)
			b.seeCount(".field-error", 0)
		}
	}
}

func testEscape(t *testing.T, s *site, b *tab) {
	t.Helper()
	b.visit(fmt.Sprint("/dead-letters/", s.insertDead(t, anyJob{"edited", "{}"}, engine.By{Actor: "test"})))
	b.click("Edit args")
	b.press(kb.Escape)
	b.until(`!document.querySelector("dialog")`)
	b.click("Edit args")
	b.fill("Args", `{"to": "ann"}`)
	for range 3 {
		b.press(kb.Escape)
		b.seeIn("dialog", "Esc keeps what you have typed")
	}
	b.review("escape")
	b.click("Save 1 dead letter")
	b.see(`"ann"`)
}
