package browser_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/tree"
)

func TestAPipelineIsInspectedRetriedAndRerun(t *testing.T) {
	s := newSite(t, incident.Small())
	root, err := s.AddPayouts(t.Context())
	require.NoError(t, err)
	s.startWorker(t)
	b := openTab(t, s.url)
	b.load(fmt.Sprint("/trees/", root))
	b.seeIn(".step.neutral", "Skipped")
	b.click("fees")
	b.seeIn(".log pre", "the payment provider is unavailable")
	b.seeExactly(".log strong", "Log of attempt 2", "Log of attempt 1")
	b.until("!" + control("button", "", "Rerun"))
	b.click("Open job")
	b.see("2 failed attempts")
	assert.NotContains(t, evaluate[string](b, textOf(".attempts")), "after retry", "being unblocked is no retry")
	b.click("Show in tree")

	b.click("Retry the tree")
	b.click("Retry 1 job")
	b.click("Show the tree")
	b.click("fees")
	b.seeIn(".page-header", "Completed")
	b.seeIn(".log summary", "Succeeded")

	b.click("Rerun from here")
	b.seeExactly("dialog .tag", fmt.Sprint("payouts.run #", root), "fees", "balances", "transfers", "statements")
	b.click("Rerun 5 jobs")
	b.see(fmt.Sprint("A rerun of tree #", root))
	b.seeIn(".page-header", "Completed")
	b.seeCount(".step", 9)
	b.seeCount(".graph g > path", 10)
	b.click("taxes")
	b.see(fmt.Sprint("reuses the outcome of job #", root+4))

	s.signIn("guest", api.RoleViewer)
	b.load(fmt.Sprint("/trees/", root))
	b.find("button", "", "Results")
	b.until("!" + control("button", "", "Rerun"))
}

// download confirms the open dialog, and returns the lines of the file that the browser saves.
func (b *tab) download(pattern string) []string {
	b.t.Helper()
	dir := b.t.TempDir()
	_, err := chromedp.Call(b.ctx, browser.SetDownloadBehavior, browser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: dir})
	require.NoError(b.t, err)
	b.click("Download")
	var content []byte
	require.Eventually(b.t, func() bool {
		if files, _ := filepath.Glob(filepath.Join(dir, pattern)); len(files) > 0 {
			content, _ = os.ReadFile(files[0])
		}
		return len(content) > 0
	}, patience, 20*time.Millisecond)
	return strings.Split(strings.TrimSpace(string(content)), "\n")
}

func testResults(t *testing.T, s *site, b *tab) {
	t.Helper()
	root := s.insertSteps(t, "results", step("first"), step("second"))
	k := s.fixture(t)
	k.FinishAll(k.Worker(), "results")
	b.visit(fmt.Sprint("/trees/", root))
	b.click("Results")
	lines := b.download("*.csv")
	require.Len(t, lines, 3)
	assert.Contains(t, lines[1], "first")

	k.Exec(`DELETE FROM coppice.history WHERE id = $1`, int64(root+1))
	for _, name := range []string{"Results", "JSON Lines", "Download", "Only what is left"} {
		b.click(name)
	}
	lines = b.download("*.jsonl")
	require.Len(t, lines, 1)
	assert.Contains(t, lines[0], `"key":"second"`)
}

// insertUndone inserts a tree that has died, and whose failure job has undone its work.
func (s *site) insertUndone(t *testing.T) tree.ID {
	t.Helper()
	undo := tree.UndoOnFailure(tree.New(anyJob{"task", "{}"}, tree.Queue("undo")))
	trips := tree.Queue("trips")
	root := s.insert(t, tree.New(anyJob{"trip.book", "{}"}, trips, undo).Add(step("flight").With(trips), step("hotel", "flight").With(trips)))
	k := s.fixture(t)
	w := k.Worker()
	k.CompleteNext(w, "trips", 1)
	k.KillWithError(w, "trips", "no room is free")
	s.reap(t)
	k.CompleteNext(w, "undo", 1)
	return root
}

func testUndoneTree(t *testing.T, s *site, b *tab) {
	t.Helper()
	root := s.insertUndone(t)
	b.visit(fmt.Sprint("/dead-letters/", root+2))
	b.click("task #")
	b.see(fmt.Sprint("Inserted because tree #", root))
	b.click(fmt.Sprint("#", root))
	b.see("which undoes its work")
	b.click("Retry the tree")
	b.seeIn("dialog button:disabled", "Retry 0 jobs")
	b.click("Retry undone trees")
	b.click("Retry 2 jobs")
	b.click("Show the tree")
	b.see("Before its retry")
	s.fixture(t).RequireState(tree.Ready, root+2)
}

// pipelineScreens returns the pages and dialogs of trees with dependencies. The picture in docs/graph.png is graph-light.png.
func (s *site) pipelineScreens(t *testing.T) []screen {
	t.Helper()
	root, err := s.AddPayouts(t.Context())
	require.NoError(t, err)
	page := func(id tree.ID) string { return fmt.Sprint("/trees/", id) }
	done := s.insertSteps(t, "etl", step("extract"), step(strings.Repeat("transform-", 12), "extract").Add(step("eu").With(tree.Queue("etl"))),
		step("check", "extract"), step("load", "check", "extract"))
	k := s.fixture(t)
	k.FinishAll(k.Worker(), "etl")
	fees, undone := fmt.Sprint("/dead-letters/", root+3), page(s.insertUndone(t))
	return []screen{
		{name: "graph", view: page(root), text: "Blocked by a failure"},
		{name: "graph-step", view: page(root), text: "Log of attempt 2", clicks: []string{"fees"}},
		{name: "graph-finished", view: page(done), text: "Show its children", clicks: []string{"transform"}},
		{name: "graph-large", view: page(s.insertLayers(t, 1, 4, 3, 300)), text: "100 of 308", clicks: []string{"Graph"}},
		{name: "step-cancel", view: fmt.Sprint("/jobs/", root+6), text: "2 other jobs", clicks: []string{"Cancel"}},
		{name: "step-delete", view: fees, text: "3 jobs are cancelled", clicks: []string{"Delete"}},
		{name: "logs", view: fees, text: "Log of attempt 2"},
		{name: "logs-setting", view: "/queues", text: "All attempts", clicks: []string{"Settings of mail", "Change logs"}},
		{name: "results", view: page(root), text: "JSON Lines", clicks: []string{"Results"}},
		{name: "rerun", view: page(done), text: "keep their results", clicks: []string{"check", "Rerun from here"}},
		{name: "undone", view: undone, text: "undoes its work"},
		{name: "undone-retry", view: undone, text: "Retry undone trees", clicks: []string{"Retry the tree"}},
	}
}
