package browser_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/internal/util/human"
)

// These are the steps of docs/guides/console.md, with a delete in place of its dismissal. Every click is an action; typing is not.
func TestIncidentIsCleanedUpInFifteenActions(t *testing.T) {
	size := fullUnlessShort()
	s := newSite(t, size)
	s.startWorker(t)
	b := openTab(t, s.url)
	b.load("/")
	b.see(human.Plural(size.DeadLetters(), "dead letter"))
	b.see(human.Plural(size.Digests.Dead, "orphan"))
	b.see(human.Plural(size.Held, "held tree"))
	b.click("Review causes")

	b.clickInRow("recipient address rejected", "Fatal")
	b.click("Edit all matching")
	for _, typo := range s.Typos {
		field := fmt.Sprintf("Args of %s #%d", incident.KindMail, typo.ID)
		b.find("textarea", "", field)
		b.fill(field, strings.Replace(evaluate[string](b, "found.value"), typo.To, typo.Corrected, 1))
		b.seeIn(".diff del", typo.To)
		b.seeIn(".diff ins", typo.Corrected)
	}
	b.click("Save 5 dead letters")
	b.see("Edited 5 dead letters")

	b.click("Clear")
	b.clickInRow(incident.KindPoison, "Delete")
	b.click("Delete " + human.Plural(size.Imports.Dead, "dead letter"))
	b.see("What is left: " + human.Plural(size.DeadLetters()-size.Imports.Dead, "dead letter"))

	b.click("Retry all")
	for _, warning := range []string{"stay held", "are refused", "held by newer live jobs", "that have completed"} {
		b.see(warning)
	}
	b.assertNoInnerScroller()
	b.click("Release held trees")
	b.click("Skip superseded jobs")
	b.click("Detach orphans")
	b.seeIn(".plan-headline", "held jobs are released")
	b.until(`!/stay held|stay dead|(is|are) refused|wait for a release/.test(` + textOf("dialog") + `)`)
	b.see("without the results of superseded jobs")
	b.click("Start with a canary")
	b.see("The canary takes the oldest dead letters")
	b.click("Retry " + human.Plural(size.DeadLetters()-size.Imports.Dead-len(s.Superseded), "job"))
	b.see("No dead letters")
	require.NoError(t, s.Drain(t.Context()))
	b.see(": passed")
	b.see(fmt.Sprintf("%[1]s of %[1]s dead letters processed", human.Count(size.DeadLetters()-size.Imports.Dead)))
	b.click("Go to the overview")
	b.see("Nothing needs attention")

	t.Logf("%d actions", b.actions)
	assert.LessOrEqual(t, b.actions, 15)

	b.visit("/audit?actor=on-call")
	b.seeIn("tbody tr:first-child", "Bulk retry")
	assert.Less(t, evaluate[int](b, `document.querySelectorAll("tbody tr").length`), 10, "rows for the actions on all these jobs")
	b.click("5 entries")
	b.seeExactly("tbody strong", slices.Repeat([]string{"Edit"}, 5)...)

	require.NoError(t, s.SendScheduledMails(t.Context()))
	require.NoError(t, s.Drain(t.Context()))
	assert.Empty(t, s.Repeats(), "jobs that ran again after they had succeeded")
	assert.Empty(t, s.DuplicateMails())
	assert.Empty(t, s.UnsentMails())
	left, _, err := dlq.New(s.Client.Store()).List(t.Context(), dlq.Filter{}, dlq.Page{})
	require.NoError(t, err)
	assert.Empty(t, left)
}
