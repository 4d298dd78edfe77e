package browser_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// screen is a page, or what some clicks on it lead to.
type screen struct {
	name, view string
	text       string // what it must show
	clicks     []string
	scroll     bool // to the end
}

// screens adds a limit, a bulk retry, trees and an open circuit to the site, so that no page is empty, and returns every page and dialog.
func (s *site) screens(t *testing.T) []screen {
	t.Helper()
	ctx, by := t.Context(), store.By{Actor: "on-call", Reason: "the provider is back"}
	require.NoError(t, s.Client.Store().SetLimit(ctx, "payment-provider", store.Limit{MaxRunning: 20, Rate: 50}, by))
	letters := dlq.New(s.Client.Store())
	bulk, err := letters.Start(ctx, by, dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{Kind: incident.KindPoison}})
	require.NoError(t, err)
	_, err = letters.Wait(ctx, bulk.ID, nil)
	require.NoError(t, err)
	require.NoError(t, s.Drain(ctx))
	panics, _, err := letters.List(ctx, dlq.Filter{Kind: incident.KindThumbnail}, dlq.Page{})
	require.NoError(t, err)
	deep, _ := s.insertDeepTree(t)
	wide := tree.New(anyJob{"archive.build", "{}"})
	for range 400 {
		wide.Add(tree.New(anyJob{"file.compress", "{}"}))
	}
	archive := fmt.Sprint("/trees/", s.insert(t, wide))
	gated := s.insert(t, tree.New(anyJob{"report.publish", "{}"}).Add(
		tree.WaitFor("approve", 48*time.Hour, tree.Prompt("Publish the report for March, with 1,204 rows?"))))
	s.reap(t)
	k := s.fixture(t)
	k.Exec(`UPDATE coppice.workers SET circuits = $2::text::json WHERE id = $1`, int64(k.Worker()),
		`[{"name": "smtp", "state": "open", "for_ms": 600000, "queues": ["mail"], "error": "421 try again later"}]`)
	entry, album := fmt.Sprint("/dead-letters/", panics[0].ID), fmt.Sprint("/trees/", panics[0].RootID)
	return slices.Concat([]screen{
		{name: "overview", view: "/", text: "stalled trees"},
		{name: "charts", view: "/?range=15m", text: "Queue depth", scroll: true},
		{name: "causes", view: "/dead-letters", text: "connection refused"},
		{name: "selection", view: "/dead-letters", text: "causes,", clicks: []string{"Select all shown"}},
		{name: "retry", view: "/dead-letters", text: "stay held", clicks: []string{"Retry all", "Start with a canary"}},
		{name: "delete", view: "/dead-letters", text: "deleted permanently", clicks: []string{"Delete all"}},
		{name: "edit", view: "/dead-letters?kind=mail.send&reason=fatal", text: "Args of", clicks: []string{"Edit all"}},
		{name: "entries", view: "/dead-letters?tab=entries&orphans=true", text: "Orphan"},
		{name: "common", view: "/dead-letters?tab=common", text: "compared with"},
		{name: "entry", view: entry, text: "Stack trace"},
		{name: "trees", view: "/trees", text: "Stalled"},
		{name: "tree", view: album, text: incident.KindResize},
		{name: "deep", view: fmt.Sprint("/trees/", deep), text: "Blocks the tree", clicks: []string{"Expand 7 more"}},
		{name: "children", view: archive, text: "oldest first", clicks: []string{"Expand All 400"}},
		{name: "timeline", view: album + "?tab=timeline", text: incident.KindAlbum},
		{name: "cancel", view: album, text: "cannot be undone", clicks: []string{"Cancel"}},
		{name: "tree-limit", view: album, text: "across all queues", clicks: []string{"Set limit"}},
		{name: "jobs", view: "/jobs", text: "0 of"},
		{name: "search", view: "/jobs?tab=search&args=sales@@", text: "bad syntax"},
		{name: "job", view: fmt.Sprint("/jobs/", s.Held[0]), text: "Held since"},
		{name: "insert", view: "/jobs", text: "Dedup key", clicks: []string{"Insert a job"}},
		{name: "signals", view: "/signals", text: "Publish the report"},
		{name: "gated", view: fmt.Sprint("/trees/", gated), text: "Publish the report"},
		{name: "approve", view: fmt.Sprint("/jobs/", gated+1), text: "Optional JSON", clicks: []string{"Approve"}},
		{name: "impact", view: "/impact?subject=user:0", text: "No live or dead jobs"},
		{name: "queues", view: "/queues", text: incident.QueueBilling},
		{name: "settings", view: "/queues", text: "No limit", clicks: []string{"Settings of mail"}},
		{name: "retention", view: "/queues", text: "Finished jobs", clicks: []string{"Settings of mail", "Change retention"}},
		{name: "limits", view: "/limits", text: "payment-provider"},
		{name: "workers", view: "/workers", text: "421 try again later"},
		{name: "bulks", view: "/bulks", text: "Bulk retry"},
		{name: "bulk", view: fmt.Sprint("/bulks/", bulk.ID), text: "4 failed"},
		{name: "audit", view: "/audit", text: by.Reason},
		{name: "empty", view: "/dead-letters?kind=none", text: "No dead letter matches"},
		{name: "missing", view: "/jobs/999999999", text: "Not found"},
	}, s.pipelineScreens(t), s.scheduleScreens(t))
}

func (b *tab) show(s screen) {
	b.t.Helper()
	b.visit(s.view)
	for _, name := range s.clicks {
		b.click(name)
	}
	b.see(s.text)
	b.settle()
	if s.scroll {
		b.until(`(scrollTo(0, document.documentElement.scrollHeight), true)`)
	}
}

func TestEveryPageIsAccessibleAndFitsAPhone(t *testing.T) {
	s := newSite(t, incident.Small())
	s.startWorker(t)
	b := openTab(t, s.url)
	b.load("/limits")
	for _, screen := range s.screens(t) {
		t.Run(screen.name, func(t *testing.T) {
			b.t = t
			b.show(screen)
			b.review(screen.name)
		})
	}
	s.identity.Store(nil)
	b.t = t
	b.load("/")
	b.see("Sign in")
	b.assertAccessible("sign in")
}

// review checks that the page is accessible in both themes and fits a phone. If COPPICE_SCREENSHOTS names a directory, it saves
// pictures there. docs/console.png is payments-related-light.png.
func (b *tab) review(name string) {
	b.t.Helper()
	for _, look := range []struct {
		theme string
		width int64
	}{{"light", 1360}, {"dark", 390}} {
		b.do(chromedp.EmulateViewport(look.width, 860))
		b.setTheme(look.theme)
		b.settle()
		label := name + "-" + look.theme
		b.assertAccessible(label)
		assert.LessOrEqual(b.t, evaluate[int64](b, "document.documentElement.scrollWidth"), look.width, label)
		b.screenshot(label)
	}
	b.do(chromedp.EmulateViewport(1360, 860))
}

func (b *tab) screenshot(name string) {
	b.t.Helper()
	if dir := os.Getenv("COPPICE_SCREENSHOTS"); dir != "" {
		picture, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
		require.NoError(b.t, err)
		require.NoError(b.t, os.WriteFile(filepath.Join(dir, name+".png"), picture, 0o600))
	}
}
