package deadletter

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/store/base/gate"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

func TestWhichNotesAreFindings(t *testing.T) {
	t.Parallel()
	decidedIn := func(root tree.ID) SideEffects {
		return SideEffects{Outlook: gate.Outlook{Findings: []tree.Finding{{Code: tree.FindingDecided, Steps: []tree.StepRef{{Tree: root}}}}}}
	}
	givenUp := Restored{GivenUp: 1, Roots: []tree.ID{7}}
	for name, c := range map[string]struct {
		plan RestorePlan
		want []string
	}{
		"runs take turns":          {RestorePlan{RunsWaiting: 2}, nil},
		"stopped jobs return":      {RestorePlan{Unselected: 2}, nil},
		"other failures return":    {RestorePlan{Unselected: 2, sideEffects: SideEffects{OtherFailures: 1}}, []string{"unselected"}},
		"a reopened finalizer":     {RestorePlan{Restored: Restored{Reopened: 1}}, nil},
		"a stopped finalizer":      {RestorePlan{Restored: Restored{Stopped: 1}}, []string{"finalizers"}},
		"an effect is marked done": {RestorePlan{InFlight: 1, sideEffects: SideEffects{MarkedDone: 1}}, nil},
		"another effect is not":    {RestorePlan{InFlight: 2, sideEffects: SideEffects{MarkedDone: 1}}, []string{"in_flight"}},
		"an orphan":                {RestorePlan{RefusedBy: map[RefusedBecause]int{RefusedGone: 1}}, []string{"orphans"}},
		"without a schedule":       {RestorePlan{sideEffects: SideEffects{Interrupted: 1}}, []string{"interrupted"}},
		"the gate says the same":   {RestorePlan{Restored: givenUp, sideEffects: decidedIn(7)}, []string{"decided"}},
		"it means another tree":    {RestorePlan{Restored: givenUp, sideEffects: decidedIn(8)}, []string{"decided", "given_up"}},
	} {
		assert.Len(t, Notes(&c.plan), 1, name)
		assert.ElementsMatch(t, c.want, pgdb.Column(c.plan.Findings(), func(f tree.Finding) string { return string(f.Code) }), name)
	}
}
