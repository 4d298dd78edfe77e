package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// conditionalNights starts a run for each result of fresh, on which the step sum depends.
func (f *feeds) conditionalNights(results ...string) {
	f.t.Helper()
	f.pipeline("down", `{"kind": "fresh", "key": "fresh"},
		{"kind": "sum", "key": "sum", "after": ["fresh"], "needs": [{"previous": true}], "meta": {"coppice.if": "[\"fresh\"]"}}`)
	for i, result := range results {
		f.at(march(i+1, 4))
		outcome := storetest.Completed(f.claim("fresh"))
		outcome.Result = []byte(result)
		f.jobs.MustSettle(f.worker, outcome)
		if result == "false" {
			f.complete("pipeline:down")
		}
		f.runDue(f.Scheduler)
	}
}

func TestPreviousLooksPastSkippedPeriods(t *testing.T) {
	t.Parallel()
	feedScenarios(t, map[string]func(*feeds){
		"the step waits for the last one that ran, whose rerun outdates it": func(f *feeds) {
			f.conditionalNights("true", "false", "false", "true")
			f.requireUnblocked("sum")
			first := column[tree.ID](f.fixture, `SELECT min(id) FROM coppice.jobs WHERE kind = 'pipeline:down'`)[0]
			f.complete("sum pipeline:down sum pipeline:down")
			f.requireOutdated()
			f.succeeds(f.client.Store().RerunTree(f.t.Context(), first, store.RerunOptions{}, ann()))
			f.requireOutdated("sum")
		},
		"the earlier period can be waived": func(f *feeds) {
			f.conditionalNights("true", "false", "true")
			require.Len(f.t, f.waive(needs.Waiver{}), 1)
			f.requireUnblocked("sum", "sum")
		},
		"a step that has never run has no predecessor": func(f *feeds) {
			f.conditionalNights("false", "false", "true")
			f.requireUnblocked("sum")
		},
	})
}
