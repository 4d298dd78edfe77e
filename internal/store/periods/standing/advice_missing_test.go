package standing

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/tree"
)

func TestMissingPeriodsGetOneCommand(t *testing.T) {
	t.Parallel()
	const (
		show     = "schedule show orders"
		backfill = "schedule backfill orders --missing"
		retry    = "dlq retry --dry-run --tree 7"
	)
	for name, test := range map[string]struct {
		missing MissingPeriods
		want    string
	}{
		"a period never ran":                         {MissingPeriods{Count: 1}, backfill},
		"the backfill comes before the retry":        {MissingPeriods{Count: 2, Failed: 1}, backfill},
		"a backfill in progress rules out more":      {MissingPeriods{Count: 1, HasBackfill: true}, show},
		"it does not rule out a retry":               {MissingPeriods{Count: 2, Live: 1, Failed: 1, HasBackfill: true}, retry},
		"all are being made up":                      {MissingPeriods{Count: 2, Live: 2}, show},
		"only dismissed work is left":                {MissingPeriods{Count: 2, Live: 1, Dismissed: 1}, "schedule give-up orders --missing --dry-run"},
		"the retry comes before giving up":           {MissingPeriods{Count: 3, Failed: 1, Dismissed: 1, PartlyDone: 1}, retry},
		"the planner decides about partly done work": {MissingPeriods{Count: 2, Dismissed: 1, PartlyDone: 1}, backfill},
		"that repeat waits for another backfill":     {MissingPeriods{Count: 1, PartlyDone: 1, HasBackfill: true}, show},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := test.missing
			m.Schedule = "orders"
			m.FailedRuns = []tree.ID{7}[:m.Failed]
			command, retried := m.Advice()
			assert.Equal(t, test.want, strings.Join(command, " "))
			assert.Equal(t, test.want == retry, retried != nil)
		})
	}
}
