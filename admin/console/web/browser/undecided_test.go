package browser_test

import (
	"testing"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestAnOperatorDecidesForASelectionAndSeesWhatACancellationPurges(t *testing.T) {
	s := newSite(t, incident.Small())
	b := openTab(t, s.url)
	for range 3 {
		s.insertDead(t, anyJob{"payment", "{}"}, engine.By{Actor: "test"})
	}
	k := s.fixture(t)
	k.Exec(`UPDATE coppice.dead_jobs SET effect = 'coppice.once', reason = 'effect_in_flight', once_ms = 0 WHERE kind = 'payment'`)
	k.Exec(storetest.RecountDeadSQL)
	b.load("/dead-letters?kind=payment")
	b.click("Retry all matching")
	b.seeExactly("dialog button:disabled", "Retry 0 jobs")
	b.screenshot("undecided")
	b.click("Their once-only work has not happened")
	b.click("More options")
	b.fill("Rate", "1/h")
	b.screenshot("undecided-allowed")
	b.click("Retry 3 jobs")
	b.click("Pause")
	b.seeIn(".page-header", "Paused")

	k.Exec(`UPDATE coppice.dead_jobs SET effect = NULL, reason = 'fatal', failed_at = '2020-01-01' WHERE kind = 'payment';
		INSERT INTO coppice.queues (name, dead_retention) VALUES ('default', '1000 days') ON CONFLICT (name) DO UPDATE SET dead_retention = '1000 days'`)
	k.Exec(storetest.RecountDeadSQL)
	b.click("Cancel")
	b.seeIn("dialog", "that retention spares only for this operation")
	b.screenshot("cancel-purges")
	b.click("Cancel the operation")
	b.seeIn(".page-header", "Cancelled")
}
