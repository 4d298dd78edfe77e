package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

func testSignals(t *testing.T, s *site, b *tab) {
	t.Helper()
	insert := func(prompt string) tree.ID {
		return s.insert(t, tree.New(anyJob{"refund", "{}"}).Add(tree.WaitFor("approve", 48*time.Hour, tree.Prompt(prompt))))
	}
	first, second, third := insert("Refund <b>$9.95</b>?"), insert("Refund $120?"), insert("Refund $3?")

	b.visit(fmt.Sprint("/trees/", first))
	b.see("Refund <b>$9.95</b>?")
	b.assertAccessible("tree with a signal")
	b.click("Approve")
	b.fill("Payload", "{")
	b.click("Approve")
	b.seeError("Payload", "Must be valid JSON")
	b.fill("Payload", `{"cents":12345678901234567890}`)
	b.assertAccessible("approve")
	b.click("Approve")
	b.see(fmt.Sprint("You approved job #", first+1))
	step, err := s.Client.Store().Job(t.Context(), first+1)
	require.NoError(t, err)
	assert.Contains(t, string(step.Result), "12345678901234567890")

	b.visit(fmt.Sprint("/jobs/", second+1))
	b.see("Refund $120?")
	b.until("!" + control("button", "", "Seal"))
	b.click("Reject")
	b.fill("Note", "too much")
	b.click("Reject")
	b.seeIn(".page-header", "Dead")
	b.see("too much")

	b.visit("/signals")
	b.see("Refund $3?")
	b.assertAccessible("signals")
	b.clickInRow("Refund $3?", "Approve")
	b.seeIn("dialog", fmt.Sprint("Approve job #", third+1))
	b.click("Approve")
	b.see("Nothing waits for a signal")
}
