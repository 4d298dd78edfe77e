package schedule

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
)

func TestWhichPeriodsABackfillAsksFor(t *testing.T) {
	t.Parallel()
	options := []*backfillState{
		{Plan: &backfillPlan{}},
		{Plan: &backfillPlan{ByPeriod: true}},
		{Plan: &backfillPlan{ByPeriod: true}, Backfill: scheduletype.Backfill{Missing: true, Rerun: true}},
		{Plan: &backfillPlan{}, Backfill: scheduletype.Backfill{Rerun: true}},
	}
	for state, want := range map[period.State][]bool{
		"":               {false, false, false, true}, // it ran, and its record has expired
		period.Skipped:   {true, true, true, true},
		period.Stalled:   {false, true, true, true},
		period.Cancelled: {false, true, true, true},
		period.Running:   {false, false, false, true},
		period.Completed: {false, false, false, true},
	} {
		for i, b := range options {
			c := &BackfillPeriod{record: period.Record{State: state}}
			got := c.isWanted(b, true)
			require.Equal(t, want[i], got, "%q with the options %d", state, i)
		}
	}
}

// periodWith returns a period whose run has the steps load and mail, and some facts.
func periodWith(facts string) *BackfillPeriod {
	has := func(word string) bool { return slices.Contains(strings.Fields(facts), word) }
	c := &BackfillPeriod{steps: []period.Step{{Name: "load"}, {Name: "mail"}}}
	c.old = oldRun{losesSkip: has("renamed"), mayUndo: has("saga"), areAvoidable: has("file")}
	c.old.rest = Continued{IsStored: !has("expired"), DidWork: has("loaded") && !has("expired"), Possible: has("continuable")}
	for fact := range strings.FieldsSeq(facts) {
		switch fact {
		case "dead":
			c.old.retry = 1
		case "given-up":
			c.record.GivenUpAt = time.Unix(1, 0)
		case "loaded":
			c.steps[0].State = period.Completed
		case "rows":
			c.steps[0].Children = 2
		case "dismissed":
			c.record.Withheld = true
			c.old.decisions = []standing.Decision{{Kind: standing.Dismissal, Name: "mail", Step: "mail"}}
		case "skip-load", "skip-mail":
			c.Skip = append(c.Skip, strings.TrimPrefix(fact, "skip-"))
		}
	}
	return c
}

func TestVerdictsOfABackfill(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		facts            string
		plain, withRerun verdict
	}{
		{"", runWhole, runWhole},
		{"expired", runWhole, runWhole},
		{"dead", leaveToRetry, runWhole},
		{"dead saga", leaveToRetry, runLater},
		{"dead given-up", leaveGivenUp, runWhole},
		{"loaded", leavePartlyDone, runWhole},
		{"loaded expired", leavePartlyDone, runWhole},
		{"rows expired", leavePartlyDone, runWhole},
		{"loaded continuable", runRest, runWhole},
		{"loaded continuable renamed", leavePartlyDone, runWhole},
		{"dismissed continuable", runRest, leaveWithheld},
		{"dismissed skip-mail", leaveWithheld, leaveWithheld},
		{"dismissed skip-mail file", leaveWithheld, runWhole},
		{"dismissed skip-load file", leaveWithheld, leaveWithheld},
		{"dismissed skip-mail file rows", leaveWithheld, leaveWithheld},
		{"dismissed skip-mail skip-load file rows", leaveWithheld, runWhole},
	} {
		require.Equal(t, c.plain, periodWith(c.facts).verdictOnUnfinished(), c.facts)
		require.Equal(t, c.withRerun, periodWith(c.facts).verdictOnRepeat(), c.facts)
	}
}
