package schedule

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/store/periods/period"
)

func TestWhichPeriodsFailABackfillThatLeavesThemOut(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		period       BackfillPeriod
		inRange, one string
	}{
		"already run":      {BackfillPeriod{verdict: leaveAlreadyRun}, "", ""},
		"failed":           {BackfillPeriod{verdict: leaveToRetry}, "retryable", "retryable"},
		"half done":        {BackfillPeriod{verdict: leavePartlyDone}, "partly_done", "partly_done"},
		"dismissed":        {BackfillPeriod{verdict: leaveWithheld}, "", "decided by an operator"},
		"half undone":      {BackfillPeriod{verdict: leaveWithheld, old: oldRun{halfUndone: true}}, "incomplete undo", "incomplete undo"},
		"given up":         {BackfillPeriod{verdict: leaveGivenUp}, "", "given_up"},
		"before the start": {BackfillPeriod{verdict: leaveOutOfBounds}, "", "out_of_bounds"},
		"lost before it":   {BackfillPeriod{verdict: leaveOutOfBounds, record: period.Record{Missing: true}}, "out_of_bounds", "out_of_bounds"},
		"a repair refuses": {BackfillPeriod{verdict: runWhole}, "", "refused"},
	} {
		assert.Equal(t, c.inRange, c.period.failure(true), name)
		c.period.Named = true
		assert.Equal(t, c.one, c.period.failure(true), name)
		if c.period.verdict != leaveOutOfBounds {
			assert.Equal(t, c.inRange, c.period.failure(false), name)
		}
	}
}
