package browser_test

import (
	"testing"

	"github.com/coppicehq/coppice/internal/demo/incident"
)

func TestStorageShowsWhatIsOverdueAndSetsARetention(t *testing.T) {
	s := newSite(t, incident.Small())
	s.fixture(t).Exec(`UPDATE coppice.queues SET dead_retention = '7 days';
		UPDATE coppice.dead_jobs SET failed_at = failed_at - interval '9 days', kept = id % 2 = 0;
		UPDATE coppice.history SET finished_at = finished_at - interval '9 days'`)
	b := openTab(t, s.url)
	b.load("/storage")
	b.see("Expired data has not been purged")
	b.see("Kept as evidence")
	b.see("The tree has dead letters")
	b.review("storage")
	b.click("Change retention")
	b.fill("Dismissed jobs", "123")
	b.see("write 123d for days")
	b.fill("Dismissed jobs", "123d")
	b.see("permanently delete dismissed jobs after 123d (0 rows at once)")
	b.review("storage-retention")
	b.click("Save")
	b.seeIn("tbody", "123d")
}

func TestAShorterHistoryNeedsItsUnitAndIsCounted(t *testing.T) {
	s := newSite(t, incident.Small())
	s.fixture(t).Exec(`INSERT INTO coppice.history (id, root_id, state, queue, kind, args, finished_at)
		SELECT n, n, 'completed', 'reports', 'k', '{}', now() - interval '1 hour' FROM generate_series(900001, 900012) n;
		INSERT INTO coppice.queues (name) VALUES ('reports')`)
	b := openTab(t, s.url)
	b.load("/queues")
	b.click("Settings of reports")
	b.click("Change retention")
	b.fill("Finished jobs", "30")
	b.seeIn("dialog", "write 30d for days")
	b.fill("Finished jobs", "6m")
	b.seeIn("dialog", "write 6min or 180d")
	b.review("retention-unit")
	b.fill("Finished jobs", "6min")
	b.seeIn("dialog", "finished jobs 6min")
	b.seeIn("dialog", "12 finished jobs will be purged permanently")
	b.review("retention-count")
	b.click("Save and purge 12")
	b.see("Changed the retention of reports")
}
