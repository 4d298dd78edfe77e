package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

const (
	sdkError = "operation error S3: PutObject, https response error StatusCode: 403, RequestID: 7QX%013X, " +
		"HostID: kq1Zr8Tn0vYw5c2LmE9uHs4PbJd7GfA3xVo6NiR=, api error ExpiredToken: The provided token has expired."
	javaTrace = `Exception in thread "main" java.lang.IllegalStateException: cannot index book %d
	at com.example.search.Indexer.index(Indexer.java:58)
	at com.example.search.Main.main(Main.java:19)
Caused by: java.lang.OutOfMemoryError: Java heap space
	at java.base/java.util.Arrays.copyOf(Arrays.java:3537)
	... 2 more`
	nodeTrace = `/app/pages.js:14
  return book.spine.length;
                    ^

TypeError: Cannot read properties of undefined (reading 'length')
    at countPages (/app/pages.js:14:%d)
    at Module._compile (node:internal/modules/cjs/loader:1469:14)

Node.js v20.19.2`
)

// failWith formats an error with the number of the item, until the outage is over.
func failWith(format string) itemHandler {
	return func(args item, _ int, during bool) error {
		if during {
			return fmt.Errorf(format, 21+args.N)
		}
		return nil
	}
}

func newPublishingOutage(t *testing.T) *outage {
	t.Helper()
	ctx := t.Context()
	o := newOutage(t, []string{"books", "large"}, map[string]itemHandler{
		"cover.upload": failWith(sdkError), "book.index": failWith(javaTrace), "pages.count": failWith(nodeTrace),
		"book.publish": succeed, "sample.cut": succeed, "feed.build": succeed,
	})
	gated := func(n int) *tree.Node {
		return tree.NewGroup(tree.Queue("books")).Add(
			tree.WaitFor("rights", 48*time.Hour, tree.Key("rights"), tree.Queue("books")),
			item{N: n}.job("book.publish", "books", tree.After("rights")))
	}
	for n := range 12 {
		o.insert(t, gated(n))
	}
	withdrawn := gated(12)
	for n := range 30 {
		withdrawn.Add(item{N: n}.job("cover.upload", "books"))
	}
	rejection := storetype.Delivery{Name: "rights", Reject: true, Actor: "legal", Note: "the license has lapsed"}
	_, err := o.Client.Store().SendSignal(ctx, o.insert(t, withdrawn), rejection)
	require.NoError(t, err)
	o.batch(t, "books", 9, func(i int) *tree.Node { return item{N: i}.job("book.index", "books") })

	scheduler, err := schedule.New(o.Client, schedule.Config{Owner: "example.com/press", Schedules: []schedule.Definition{{
		Name: "catalog-feed", Cron: "@every 24h", Job: tree.NewGroup(tree.Queue("books")).Add(
			item{}.job("pages.count", "books", tree.Key("pages")), item{}.job("feed.build", "books", tree.After("pages"))),
	}}})
	require.NoError(t, err)
	for range 3 {
		require.NoError(t, schedules.SkipTime(ctx, pgdb.Of(o.Client.Store()), 24*time.Hour))
		_, err = scheduler.RunDue(ctx)
		require.NoError(t, err)
	}
	o.awaitRows(t, "dead_jobs", 41)
	o.batch(t, "books", 6, func(i int) *tree.Node { return item{N: i}.job("sample.cut", "boks") })
	o.end(t)
	return o
}

func TestPublishingOutageIsCleanedUpFromTheOverview(t *testing.T) {
	o := newPublishingOutage(t)
	b := openTab(t, o.url)
	b.load("/")
	b.seeIn(".findings", "TypeError: Cannot read properties of undefined")
	b.review("publishing-overview")

	b.solve("ExpiredToken", func() {
		b.click("cover.upload")
		b.click("Export")
		b.review("publishing-export")
		lines := b.download("*.jsonl")
		assert.Len(t, lines, 30)
		assert.Contains(t, lines[0], "RequestID")
		b.click("Retry all matching")
		b.seeIn(".unselected", "1 is rejected")
		b.review("publishing-plan")
		b.click("Only the selected jobs")
		b.retry("30 jobs")
	})
	b.solve("signals awaited", func() {
		b.click("Show signals")
		b.click("Approve all")
		b.review("publishing-approve")
		b.click("Approve 12 steps")
	})
	b.solve("the license has lapsed", func() {
		b.click("Rejected")
		b.click("Dismiss all matching")
		b.seeIn("dialog", "2 jobs are cancelled")
		b.fill("Reason", "withdrawn")
		b.click("Dismiss 1 dead letter")
	})
	b.solve("OutOfMemoryError", func() {
		b.click("book.index")
		b.click("More actions")
		b.review("publishing-more")
		b.click("Move")
		b.fill("To queue", "large")
		b.click("Move 9 dead letters")
		b.click("Retry all matching")
		b.retry("9 jobs")
	})
	b.solve("catalog-feed", func() {
		b.clickInRow("catalog-feed", "Show the run")
		b.click("Go to the failed job")
		b.click("More actions")
		b.click("Complete")
		b.fill("Result", "{pages")
		b.click("Complete 1 dead letter")
		b.seeError("Result", "Must be valid JSON")
		b.fill("Result", `{"pages":312}`)
		b.review("publishing-complete")
		b.click("Complete 1 dead letter")
		b.see(`"pages": 312`)
	})
	b.solve("boks", func() {
		b.clickInRow("boks", "Move")
		b.fill("To queue", "books")
		b.click("Move 6 jobs")
		b.seeIn(".page-header", "Done")
	})

	o.awaitRows(t, "jobs", 0)
	o.awaitRows(t, "history WHERE kind = 'book.index' AND queue = 'large'", 9)
	b.visit("/")
	b.see("Nothing needs attention")
	for kind, n := range map[string]int{"book.publish": 12, "cover.upload": 30, "pages.count": 0, "feed.build": 1, "sample.cut": 6} {
		o.assertRan(t, kind, n, everyItem)
	}
}
