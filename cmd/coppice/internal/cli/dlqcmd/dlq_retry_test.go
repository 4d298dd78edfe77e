package dlqcmd

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/ops"
	"github.com/coppicehq/coppice/internal/view"
)

// refusing returns a plan that refuses dead letter 31, below job 30.
func refusing(because dlq.RefusedBecause, restored int) *dlq.Plan {
	plan := &dlq.Plan{RefusedBy: map[dlq.RefusedBecause]int{because: 1}}
	plan.Jobs = restored
	plan.Refused = []dlq.Refusal{{ID: 31, Because: because, Ancestor: 30}}
	plan.OrphanParents = 1
	plan.OrphanGroups = []dlq.OrphanGroup{{ParentID: 30, Because: because, Entries: 1}}
	return plan
}

func TestWhichRefusalsFailARetry(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		plan                *dlq.Plan
		byID, dryRun, fails bool
	}{
		"by ID, nothing is restored": {plan: refusing(dlq.RefusedRejected, 0), byID: true, fails: true},
		"by ID, others are restored": {plan: refusing(dlq.RefusedGone, 3), byID: true},
		"only orphans remain":        {plan: refusing(dlq.RefusedGone, 0), fails: true},
		"the same in a dry run":      {plan: refusing(dlq.RefusedGone, 0), dryRun: true},
		"only rejections remain":     {plan: refusing(dlq.RefusedRejected, 0)},
		"only replaced runs remain":  {plan: refusing(dlq.RefusedRerun, 0)},
		"the period was given up":    {plan: refusing(dlq.RefusedGivenUp, 0)},
	} {
		selection := ops.DeadSelection{ByID: test.byID}
		result := view.NewRetry(test.plan, nil, test.dryRun)
		assert.Equal(t, test.fails, retryExitError(selection, result, false) != nil, name)
		assert.Len(t, result.Findings, 1, "%s: a strict retry must not start", name)
		assert.Error(t, retryExitError(selection, result, true), "%s, with --fail-on-refused", name)
	}
}

func TestThePlanExplainsEachRefusal(t *testing.T) {
	t.Parallel()
	const orphan = "1 orphan of 1 finished parent is refused "
	for because, want := range map[dlq.RefusedBecause][]string{
		dlq.RefusedOrphan: {orphan + "(use --reopen or --detach)", "  parent 30 has completed: 1 orphan"},
		dlq.RefusedGone:   {orphan + "(use --detach)", "  parent 30 no longer exists (--detach only): 1 orphan"},
		dlq.RefusedResultUsed: {
			orphan + "(use --detach)", "  parent 30 has a later round or a signal that relies on the old result (--detach only): 1 orphan",
		},
		dlq.RefusedNotDead: {
			"1 refused: not in the dead-letter queue", "  job 31 is not in the dead-letter queue, and neither live nor in the history",
		},
	} {
		assert.Equal(t, want, planLines(&app.App{}, view.NewRetry(refusing(because, 0), nil, true)))
	}
}
