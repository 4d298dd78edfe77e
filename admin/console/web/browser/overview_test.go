package browser_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func testQueueDepth(t *testing.T, s *site, b *tab) {
	t.Helper()
	job, queue := anyJob{"sampled", "{}"}, tree.Queue("sampled")
	for range 3 {
		s.insert(t, tree.New(job, queue))
	}
	s.insert(t, tree.New(job, queue, tree.Delay(time.Hour)))
	const chart = `.chart:has([aria-label="Chart: Queue depth"])`
	b.visit("/?queue=sampled")
	b.seeIn(chart, "No reaper has sampled the queues")

	s.reap(t)
	b.press("r")
	b.seeExactly(chart+" .legend li", "Peak", "3 ready", "0 running", "1 scheduled")
	// The axes are gray, so a blue pixel belongs to the series of ready jobs.
	b.until(js(`[...document.querySelectorAll(%s)].some((canvas) => canvas.getContext("2d")
		.getImageData(0, 0, canvas.width, canvas.height).data
		.some((red, i, data) => i %% 4 === 0 && data[i + 3] === 255 && data[i + 2] > red + 100))`, chart+" canvas"))
}

func testIncompleteTrees(t *testing.T, s *site, b *tab) {
	t.Helper()
	b.visit("/")
	b.click("Show incomplete trees")
	b.seeExactly("tbody a.clamp > span", slices.Repeat([]string{incident.KindDigest}, s.Size.Digests.Trees)...)
}

func testRecurredCause(t *testing.T, s *site, b *tab) {
	t.Helper()
	id := s.insertDead(t, anyJob{"recurring", "{}"}, engine.By{Actor: "test", Reason: "the printer is out of paper"})
	_, err := s.Client.Store().Pool().Exec(t.Context(), `UPDATE coppice.dead_jobs SET restores = 1, reason = 'fatal' WHERE id = $1`, int64(id))
	require.NoError(t, err)
	_, err = s.Client.Store().Pool().Exec(t.Context(), storetest.RecountDeadSQL)
	require.NoError(t, err)
	b.visit("/")
	b.see("recurred after a retry")
	b.click("Review jobs")
	b.see(fmt.Sprint("recurring #", id))
}

// Each event stream lengthens the pause between refreshes by a tenth of a second.
func testDelayedUpdates(t *testing.T, s *site, b *tab) {
	t.Helper()
	for range 610 {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.url+"api/v1/events", nil)
		require.NoError(t, err)
		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		t.Cleanup(func() { _ = response.Body.Close() })
		require.Equal(t, http.StatusOK, response.StatusCode)
	}
	b.visit("/queues")
	b.see("Updates are delayed")
	b.assertAccessible("a page with delayed updates")
}

func testServerOutage(t *testing.T, s *site, b *tab) {
	t.Helper()
	b.visit("/")
	b.see("stalled trees")
	s.down.Store(true)
	defer s.down.Store(false)
	b.press("r")
	b.see("Out of date")
	b.see("stalled trees")

	b.visit("/queues")
	b.see("HTTP 502")
	b.assertAccessible("a failed page")
	s.down.Store(false)
	b.press("r")
	b.see("Keeps dead letters")
}
