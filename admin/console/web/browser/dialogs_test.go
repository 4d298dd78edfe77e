package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func testExclude(t *testing.T, s *site, b *tab) {
	t.Helper()
	const view = "/dead-letters?queue=" + incident.QueueMedia
	b.visit(view)
	for i, kind := range []string{incident.KindResize, incident.KindThumbnail} {
		b.clickInRow(kind, "Select")
		b.click("Exclude")
		b.seeIn(".card-header", human.Plural(2-i, "cause"))
	}
	b.click("Delete all matching")
	b.seeIn("dialog", "Except 2 causes")
	b.click("Delete " + human.Plural(s.Size.Imports.Dead, "dead letter"))
	b.seeIn(".page-header", "Done")
	b.visit(view)
	b.seeIn(".card-header", "2 causes")
	assert.NotContains(t, evaluate[string](b, textOf("tbody")), incident.KindPoison)
}

func testKeep(t *testing.T, s *site, b *tab) {
	t.Helper()
	job, by := anyJob{"evidence", "{}"}, engine.By{Actor: "test"}
	kept, other := s.insertDead(t, job, by), s.insertDead(t, job, by)
	b.visit("/dead-letters?tab=entries&kind=evidence")
	b.click(fmt.Sprint("Select ", kept))
	b.click("Keep")
	b.fill("Reason", "for the postmortem")
	b.assertAccessible("keep")
	b.click("Keep")
	b.see("Keeping 1 dead letter")
	b.visit("/dead-letters?tab=entries&kind=evidence&kept=true")
	b.seeExactly("tbody a.clamp", fmt.Sprint("evidence #", kept))

	b.visit(fmt.Sprint("/dead-letters/", kept))
	b.see("Never: it is kept")
	b.see("for the postmortem")
	b.click("Stop keeping")
	b.seeIn("dialog", "deleted by the next purge")
	b.click("Stop keeping")
	b.see("Never: the queue keeps dead letters")

	b.visit(fmt.Sprint("/jobs?tab=search&args=", other))
	b.click(fmt.Sprint("evidence #", other))
	b.seeExactly("h1", fmt.Sprint("evidence #", other))
}

func testRescue(t *testing.T, s *site, b *tab) {
	t.Helper()
	id := s.insert(t, tree.New(storetest.Task{}))
	k := s.fixture(t)
	require.Len(t, k.MustClaim(k.Worker(), tree.DefaultQueue, 1), 1)
	b.visit(fmt.Sprint("/jobs/", id))
	b.seeIn(".page-header", "Running")
	b.click("Rescue")
	b.seeIn("dialog", "may run twice")
	b.assertAccessible("rescue")
	b.click("Rescue")
	b.see(fmt.Sprint("Rescued job #", id))
	b.see("Lost attempts")
	job, err := s.Client.Store().Job(t.Context(), id)
	require.NoError(t, err)
	assert.NotEqual(t, tree.Running, job.State)
}

func testSeal(t *testing.T, s *site, b *tab) {
	t.Helper()
	id := s.insert(t, tree.New(anyJob{"open", "{}"}, tree.Open(time.Hour)))
	b.visit(fmt.Sprint("/jobs/", id))
	b.seeIn(".page-header", "Waiting")
	b.click("Seal")
	b.assertAccessible("seal")
	b.click("Seal")
	b.see(fmt.Sprint("Sealed job #", id))
	b.seeIn(".page-header", "Ready")
	b.until("!" + control("button", "", "Seal"))
}

func testHide(t *testing.T, s *site, b *tab) {
	t.Helper()
	const secret = "4111-1111"
	entry := fmt.Sprint("/jobs/", s.insert(t, tree.New(anyJob{"card", `{"number":"` + secret + `"}`}, tree.Queue("cards"))))
	change := func(button string) {
		t.Helper()
		b.visit("/queues")
		b.click("Settings of cards")
		b.click("Change args")
		b.assertAccessible(button)
		b.click(button)
	}
	change("Hide data")
	b.seeIn("tbody", "Hidden")
	b.visit(entry)
	b.seeIn("main", "Details")
	assert.NotContains(t, evaluate[string](b, "document.body.textContent"), secret)

	change("Show data")
	b.see("The data of cards is now shown")
	b.visit(entry)
	b.see(secret)
}

func testConcurrency(t *testing.T, s *site, b *tab) {
	t.Helper()
	s.insert(t, tree.New(anyJob{"narrow", "{}"}, tree.Queue("narrow")))
	open := func(current string) {
		t.Helper()
		b.click("Settings of narrow")
		b.seeIn("dialog", current)
		b.click("Change concurrency")
	}
	save := func(text string) {
		t.Helper()
		b.fill("Running jobs", text)
		b.click("Save")
	}
	b.visit("/queues")
	open("No limit")
	b.assertAccessible("concurrency")
	save("many")
	b.seeIn("dialog", `"many" is not a number`)
	save("1,500")
	b.seeIn("tbody", "of 1,500")

	open("At most 1,500 running jobs")
	save("")
	b.until("!" + textOf("tbody") + `.includes("of 1,500")`)
	queues, err := s.Client.Store().Queues(t.Context(), store.QueueFilter{Name: "narrow"})
	require.NoError(t, err)
	require.Len(t, queues, 1)
	assert.Zero(t, queues[0].MaxRunning)
}

func testUndismiss(t *testing.T, s *site, b *tab) {
	t.Helper()
	job, by := anyJob{"mistaken", "{}"}, engine.By{Actor: "test"}
	wanted := s.insertDead(t, job, by)
	s.insertDead(t, job, by)
	b.visit("/dead-letters?kind=mistaken")
	b.click("Dismiss all matching")
	b.fill("Reason", "duplicates")
	b.click("Dismiss 2 dead letters")
	b.click("Dismissed")
	b.click(fmt.Sprint("mistaken #", wanted))
	b.click("Undismiss")
	b.click("Undismiss 1 dead letter")
	b.seeIn(".page-header .badge", "Dead")

	b.visit("/dead-letters?kind=mistaken&tab=dismissed")
	b.click("Delete all matching")
	b.click("Delete 1 dead letter")
	b.see("No dismissed dead letter matches")
	b.click("Entries")
	b.seeExactly("tbody a.clamp", fmt.Sprint("mistaken #", wanted))
}

func testArchiveAndForcedMove(t *testing.T, s *site, b *tab) {
	t.Helper()
	id := s.insert(t, tree.New(anyJob{"contract", "{}"}, tree.Queue("contracts")))
	s.insert(t, tree.New(anyJob{"draft", "{}"}, tree.Queue("drafts")))
	s.fixture(t).MustSetDeadRetention("drafts", 30*24*time.Hour)
	b.visit("/queues")
	for _, name := range []string{"Settings of contracts", "Change retention", "Archive before purging", "Save"} {
		b.click(name)
	}
	b.click("Settings of contracts")
	b.seeIn("dialog", "archived before a purge")

	b.visit(fmt.Sprint("/jobs/", id))
	b.click("Move")
	b.fill("To queue", "drafts")
	b.click("Force the move")
	b.click("Move 1 job")
	b.seeIn(".facts", "drafts")
}

func testTwoVariants(t *testing.T, s *site, b *tab) {
	t.Helper()
	k := s.fixture(t)
	w := k.Worker()
	k.MustInsert(storetest.Tasks(60, tree.Queue("parcels"))...)
	for i := range 60 {
		depot := []string{"north", "south", "north", "south", "north", "east", "north", "east", "north", "west"}[i%10]
		why := []string{"full", "full", "banned"}[i%3]
		k.KillWithError(w, "parcels", fmt.Sprintf(`the carrier declined the parcel: {"depot":%q,"why":%q}`, depot, why))
	}
	b.visit("/dead-letters?queue=parcels")
	b.seeExactly("tbody a.variant strong", "30", "12", "12")
	b.click("3 more variants")
	b.seeCount("tbody a.variant", 6)
	b.click("north 30")
	b.click("banned 10")
	b.seeCount("tbody tr", 10)
	b.click("Dismiss all matching")
	b.find("button", "", "Dismiss 10 dead letters")
}
