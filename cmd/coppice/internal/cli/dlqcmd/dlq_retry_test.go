package dlqcmd

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// refusing returns a plan that refuses dead letter 31, below job 30.
func refusing(because deadletter.RefusedBecause, restored int) *deadletter.RestorePlan {
	plan := &deadletter.RestorePlan{RefusedBy: map[deadletter.RefusedBecause]int{because: 1}}
	plan.Jobs = restored
	plan.Refused = []deadletter.Refusal{{ID: 31, Because: because, Ancestor: 30}}
	plan.OrphanParents = 1
	plan.OrphanGroups = []deadletter.OrphanGroup{{ParentID: 30, Because: because, Entries: 1}}
	return plan
}

func TestTheExitCodeOfARetry(t *testing.T) {
	t.Parallel()
	const short = "it refused 1 of its entries (undecided)"
	for name, test := range map[string]struct {
		end  retryEnd
		want string
	}{
		"all is done":                    {retryEnd{failOnRefused: true}, ""},
		"work is left undone":            {retryEnd{shortfall: short, leftOut: 1}, short},
		"an orphan stays":                {retryEnd{leftOut: 1}, ""},
		"an orphan with the flag":        {retryEnd{leftOut: 1, failOnRefused: true}, "it left out 1 dead letter"},
		"the dry run of a filter":        {retryEnd{shortfall: short, leftOut: 1, onlyLooked: true}, ""},
		"the same dry run with the flag": {retryEnd{shortfall: short, leftOut: 1, onlyLooked: true, failOnRefused: true}, short},
	} {
		assert.Equal(t, test.want, test.end.failure(), name)
	}
}

func TestThePlanExplainsEachRefusal(t *testing.T) {
	t.Parallel()
	const orphan = "1 orphan of 1 finished parent is refused "
	for because, want := range map[deadletter.RefusedBecause][]string{
		deadletter.RefusedOrphan: {orphan + "(use --reopen or --detach)", "  parent 30 has completed: 1 orphan"},
		deadletter.RefusedGone:   {orphan + "(use --detach)", "  parent 30 no longer exists (--detach only): 1 orphan"},
		deadletter.RefusedResultUsed: {
			orphan + "(use --detach)", "  parent 30 has a later round, step or signal that relies on the old result (--detach only): 1 orphan",
		},
		deadletter.RefusedNotDead: {
			"1 refused: not in the dead-letter queue", "  job 31 is not in the dead-letter queue, and neither live nor in the history",
		},
	} {
		assert.Equal(t, want, planLines(&app.App{}, view.NewRetry(refusing(because, 0), nil, true)))
	}
}
