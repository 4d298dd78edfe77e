package browser_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// anyJob is a job of any kind, with any args.
type anyJob struct{ kind, args string }

func (j anyJob) Kind() string                 { return j.kind }
func (j anyJob) MarshalJSON() ([]byte, error) { return []byte(j.args), nil }

func (s *site) insert(t *testing.T, node *tree.Node) tree.ID {
	t.Helper()
	receipt, err := s.Client.Insert(t.Context(), node)
	require.NoError(t, err)
	return receipt.ID
}

// insertDead inserts a dead letter whose error is the reason of by.
func (s *site) insertDead(t *testing.T, job anyJob, by engine.By) tree.ID {
	t.Helper()
	id := s.insert(t, tree.New(job))
	_, err := s.Client.DeadLetter(t.Context(), id, engine.ScopeJob, by)
	require.NoError(t, err)
	return id
}

// The subtests share a database and a browser, and each uses kinds of its own.
func TestConsole(t *testing.T) {
	s := newSite(t, incident.Small())
	b := openTab(t, s.url)
	for _, test := range []struct {
		name string
		run  func(*testing.T, *site, *tab)
	}{
		{"text from jobs stays text", testTextStaysText},
		{"large numbers survive an edit and a duplicate", testLargeNumbers},
		{"a refresh moves nothing", testRefreshMovesNothing},
		{"roles see only their actions", testRoles},
		{"keyboard and time zone", testKeyboardAndTimeZone},
		{"bad input keeps the dialog open", testBadInput},
		{"a bulk retry can be paused and cancelled", testBulkControls},
		{"a retry of the orphans detaches them", testRetryOrphans},
		{"held trees are released together", testReleaseAll},
		{"one field is set in many dead letters", testPatch},
		{"queues and limits can be changed", testSettings},
		{"a subject's impact follows the mapping of origins", testImpactPage},
		{"causes can be excluded from an action", testExclude},
		{"a dead letter can be kept from retention", testKeep},
		{"a second variant narrows the first", testTwoVariants},
		{"a dismissal is undone, or its evidence deleted", testUndismiss},
		{"a move out of an archived queue must be forced", testArchiveAndForcedMove},
		{"dead letters show their impact", testImpact},
		{"a tree's limit is shown and changed", testTreeLimit},
		{"a queue shows its shares and becomes fair", testShares},
		{"waiting steps can be approved and rejected", testSignals}, // before the queue has an encrypted job
		{"encrypted args are named, and not edited without keys", testEncrypted},
		{"a running job can be rescued", testRescue},
		{"an open parent can be sealed", testSeal},
		{"a queue's data can be hidden", testHide},
		{"a queue's concurrency can be limited", testConcurrency},
		{"the chart shows the sampled queue depth", testQueueDepth},
		{"the overview leads to the incomplete trees", testIncompleteTrees},
		{"the overview names causes that recurred", testRecurredCause},
		{"delayed updates are announced", testDelayedUpdates},
		{"a page survives an outage of the server", testServerOutage},
		{"switching databases keeps the section", testSwitch},
		{"the blocking child is one click away", testBlockingPath},
		{"a paged job claims no total", testPagedJob},
		{"the graph follows its steps, and previews count dependents", testGraph},
		{"a step of the graph is approved, and shows its result", testGraphSignal},
		{"keys in a graph stay text", testGraphKeys},
		{"only dependencies have a graph", testGraphNeedsDependencies},
		{"a large graph is drawn in parts", testLargeGraph},
		{"logs follow a running job", testLogs},
		{"results are downloaded", testResults},
		{"an undone tree is retried only on request", testUndoneTree},
		{"a large tree scrolls to its last child", testLargeTree},
	} {
		t.Run(test.name, func(t *testing.T) {
			b.t = t
			s.signIn("on-call", api.RoleAdmin)
			b.load("/limits")
			test.run(t, s, b)
		})
	}
}

func testTextStaysText(t *testing.T, s *site, b *tab) {
	t.Helper()
	const markup, link = `<img src=x onerror=alert(1)>`, "javascript:alert(1)"
	text, shown := markup+link+"\u202egpj.exe", markup+link+`\u202egpj.exe`
	args, err := json.Marshal(map[string]string{"text": text})
	require.NoError(t, err)
	by := engine.By{Actor: text, Reason: text}
	id := s.insertDead(t, anyJob{"<b>bold</b>", string(args)}, by)
	s.insertDead(t, anyJob{link, string(args)}, by)
	s.signIn(text, api.RoleAdmin)
	b.load("/limits")
	views := []string{"/dead-letters", "/dead-letters?tab=entries", fmt.Sprint("/jobs/", id), fmt.Sprint("/trees/", id), "/audit"}
	for _, view := range views {
		b.visit(view)
		b.seeIn("main", shown)
		assert.NotContains(t, evaluate[string](b, "document.title + document.body.textContent"), "\u202e", view)
		assert.Zero(t, evaluate[int](b, `document.querySelectorAll("main img, main b, a:not([href^='#/'])").length`), view)
	}
}

func testLargeNumbers(t *testing.T, s *site, b *tab) {
	t.Helper()
	id := s.insertDead(t, anyJob{"ledger", `{"account":12345678901234567891,"price":1.10,"to":"a"}`}, engine.By{Actor: "test"})
	b.visit(fmt.Sprint("/dead-letters/", id))
	b.see("12345678901234567891")
	b.click("Edit args")
	b.find("textarea", "", "Args of")
	b.fill("Args of", evaluate[string](b, `found.value.replace('"a"', '"b"')`))
	b.click("Save 1 dead letter")
	b.seeIn("main pre", `"to": "b"`)
	b.click("Duplicate")
	b.click("Insert")
	b.see("Inserted job")
	b.until(`location.hash.startsWith("#/jobs/")`)
	for _, id := range []tree.ID{id, evaluate[tree.ID](b, `Number(location.hash.split("/").pop())`)} {
		job, err := s.Client.Store().Job(t.Context(), id)
		require.NoError(t, err)
		assert.Equal(t, `{"account":12345678901234567891,"price":1.10,"to":"b"}`, string(job.Args)) //nolint:testifylint // the bytes must be kept
	}
}

func testRefreshMovesNothing(t *testing.T, s *site, b *tab) {
	t.Helper()
	job, by := anyJob{"steady", "{}"}, engine.By{Actor: "test"}
	first, second := s.insertDead(t, job, by), s.insertDead(t, job, by)
	b.visit("/dead-letters?tab=entries&kind=steady")
	b.click(fmt.Sprint("Select ", first))
	b.seeExactly(".selection-bar strong", "1 dead letter")
	const positions = `[...document.querySelectorAll("tbody tr")].map((row) => row.querySelector("a").hash + row.getBoundingClientRect().y)`
	before := evaluate[[]string](b, positions)

	third := s.insertDead(t, job, by)
	_, err := dlq.New(s.Client.Store()).Delete(t.Context(), by, second)
	require.NoError(t, err)
	b.see("1 new, 1 gone")
	assert.Equal(t, before, evaluate[[]string](b, positions))
	b.seeExactly(".selection-bar strong", "1 dead letter")

	b.click("Update list")
	b.seeExactly("tbody a.clamp", fmt.Sprint("steady #", third), fmt.Sprint("steady #", first))
}

func testRoles(t *testing.T, s *site, b *tab) {
	t.Helper()
	entry := fmt.Sprint("/dead-letters/", s.Typos[0].ID)
	for role, want := range map[api.Role]string{
		api.RoleViewer:   "Show in tree",
		api.RoleOperator: "Show in tree\nKeep\nEdit args\nDelete\nDismiss\nMore\nRetry",
		api.RoleAdmin:    "Show in tree\nDuplicate\nKeep\nEdit args\nDelete\nDismiss\nMore\nRetry",
	} {
		s.signIn("someone", role)
		b.load(entry)
		b.seeExactly(".page-header > .row > .button", want)
	}
	s.signIn("someone", api.RoleProducer)
	b.load(entry)
	b.see("cannot read them")

	s.identity.Store(nil)
	b.load(entry)
	b.fill("Token", "wrong")
	b.click("Sign in")
	b.see("Authentication failed")
	s.signIn("someone", api.RoleViewer)
	b.click("Sign in")
	b.see(s.Typos[0].To)
}

func testKeyboardAndTimeZone(t *testing.T, s *site, b *tab) {
	t.Helper()
	b.visit("/")
	b.press("gq")
	b.seeExactly("h1", "Queues")
	b.press("?")
	b.see("Close a dialog")
	b.assertAccessible("shortcuts")
	b.press(kb.Escape)
	b.until(`!document.querySelector("dialog")`)
	b.press("/")
	b.fill("Id", fmt.Sprint("#", s.Typos[0].ID))
	b.press(kb.Enter)
	b.see(s.Typos[0].To)

	b.click("Preferences")
	b.find("select", "", "Time zone")
	b.until(`(found.value = "Asia/Tokyo", found.dispatchEvent(new Event("input")))`)
	job, err := s.Client.Store().Job(t.Context(), s.Typos[0].ID)
	require.NoError(t, err)
	b.load(fmt.Sprint("/jobs/", job.ID))
	b.see(job.CreatedAt.In(time.FixedZone("", 9*60*60)).Format(time.DateTime) + " GMT+9")
}

func testBadInput(t *testing.T, _ *site, b *tab) {
	t.Helper()
	b.visit("/jobs")
	b.click("Insert a job")
	b.fill("Kind", "typed")
	b.fill("Args", "{to: 1}")
	b.click("Insert")
	b.seeError("Args", "Must be valid JSON")
	b.fill("Args", "{}")
	b.fill("Delay", "soon")
	b.click("Insert")
	b.see(`"soon"`)
	b.fill("Delay", "10m")
	b.click("Insert")
	b.seeIn("h1", "typed #")
	b.seeIn(".page-header", "Scheduled")

	b.visit("/dead-letters?since=soon")
	b.see("Check the search")
}

func testBulkControls(t *testing.T, s *site, b *tab) {
	t.Helper()
	for range 3 {
		s.insertDead(t, anyJob{"paced", "{}"}, engine.By{Actor: "test"})
	}
	b.visit("/dead-letters?kind=paced")
	b.click("Retry all matching")
	b.click("More options")
	b.fill("Rate", "1/h")
	b.click("Retry 3 jobs")
	b.seeIn(".facts", "1/h")
	b.click("Pause")
	b.seeIn(".page-header", "Paused")
	b.click("Resume")
	b.seeIn(".page-header", "Running")
	b.click("Cancel")
	b.click("Cancel the operation")
	b.see("What is left")
	b.seeIn(".page-header", "Cancelled")
}

func testRetryOrphans(t *testing.T, s *site, b *tab) {
	t.Helper()
	b.visit("/")
	b.click("Retry orphans")
	b.find("button", "", "Retry "+human.Plural(s.Size.Digests.Dead, "job"))
	b.until(control("input", "", "Detach orphans") + " && found.checked")
	b.click("Leave orphans dead")
	b.seeExactly("dialog button:disabled", "Retry 0 jobs")
	b.seeIn("dialog .notice", "are refused")
}

func testReleaseAll(t *testing.T, s *site, b *tab) {
	t.Helper()
	b.visit("/")
	b.seeIn(".findings li:has([aria-label='Show held trees'])", "on hold")
	b.click("Release all")
	b.click(fmt.Sprintf("Release %d trees", len(s.Held)))
	b.seeIn(".page-header", "Done")
	for _, id := range s.Held {
		job, err := s.Client.Store().Job(t.Context(), id)
		require.NoError(t, err)
		assert.False(t, job.Held)
	}
}

func testPatch(t *testing.T, s *site, b *tab) {
	t.Helper()
	b.visit("/dead-letters?kind=" + incident.KindResize)
	b.click("Edit all matching")
	b.fill("Field", "options.quality")
	b.fill("New value", "80")
	b.seeIn(".diff ins", "80")
	b.assertAccessible("setting a field")
	b.click(fmt.Sprintf("Save %d dead letters", s.Size.Albums.Dead))
	b.see("Edited")
	edited, _, err := dlq.New(s.Client.Store()).List(t.Context(), dlq.Filter{Args: []byte(`{"options": {"quality": 80}}`)}, dlq.Page{})
	require.NoError(t, err)
	assert.Len(t, edited, s.Size.Albums.Dead)
}

func testSettings(t *testing.T, s *site, b *tab) {
	t.Helper()
	b.visit("/queues")
	b.clickInRow(incident.QueueMedia, "Pause")
	b.click("Pause")
	b.seeIn("tbody", "Resume")
	b.click("Settings of " + incident.QueueMedia)
	b.click("Change retention")
	b.fill("Dead letters", "30d")
	b.click("Save")
	b.see("Keeps dead letters 30d")

	b.visit("/limits")
	b.click("New limit")
	b.fill("Key", "tenant/7")
	b.fill("Rate", "2/min")
	b.click("Save")
	b.seeIn("tbody", "2/min")
	b.click("Edit tenant/7")
	b.until(control("input", "", "Rate") + ` && found.value === "2/min"`)
	b.click("Close")
	b.click("Remove tenant/7")
	b.click("Remove")
	b.see("No limits")

	id := s.insert(t, tree.New(anyJob{"unwanted", "{}"}).Add(tree.New(anyJob{"unwanted", "{}"})))
	b.visit(fmt.Sprint("/jobs/", id))
	b.click("Cancel")
	b.click("Cancel 2 jobs")
	b.seeIn(".page-header", "Cancelled")
}

func testSwitch(t *testing.T, s *site, b *tab) {
	t.Helper()
	b.visit(fmt.Sprint("/trees/", s.Held[0]))
	b.find("select", "", "Database")
	_, err := chromedp.RunResponse(b.ctx, chromedp.Evaluate[chromedp.Void](`found.value = "copy"; found.dispatchEvent(new Event("input"))`))
	require.NoError(t, err)
	b.settle()
	assert.Equal(t, s.url+"copy/#/trees", evaluate[string](b, "location.href"))
	b.until(`document.querySelector(".sidebar select")?.value === "copy"`)
}
