package deadletter

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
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
		"runs take turns":         {RestorePlan{RunsWaiting: 2}, nil},
		"stopped jobs return":     {RestorePlan{Unselected: 2}, nil},
		"other failures return":   {RestorePlan{Unselected: 2, sideEffects: SideEffects{OtherFailures: 1}}, []string{"unselected"}},
		"a reopened finalizer":    {RestorePlan{Restored: Restored{Reopened: 1}}, nil},
		"a stopped finalizer":     {RestorePlan{Restored: Restored{Stopped: 1}}, []string{"finalizers"}},
		"one of two effects done": {RestorePlan{InFlight: 2, sideEffects: SideEffects{MarkedDone: 1}}, []string{"in_flight"}},
		"an orphan":               {RestorePlan{RefusedBy: map[RefusedBecause]int{RefusedGone: 1}}, []string{"orphans"}},
		"without a schedule":      {RestorePlan{sideEffects: SideEffects{Interrupted: 1}}, []string{"interrupted"}},
		"the gate says the same":  {RestorePlan{Restored: givenUp, sideEffects: decidedIn(7)}, []string{"decided"}},
		"it means another tree":   {RestorePlan{Restored: givenUp, sideEffects: decidedIn(8)}, []string{"decided", "given_up"}},
	} {
		assert.Len(t, Notes(&c.plan), 1, name)
		assert.ElementsMatch(t, c.want, pgdb.Column(c.plan.Findings(), func(f tree.Finding) string { return string(f.Code) }), name)
	}
	assert.Empty(t, Notes(&RestorePlan{InFlight: 1, sideEffects: SideEffects{MarkedDone: 1}}), "the only effect is marked done")
}

func TestTheNotesOfSideEffects(t *testing.T) {
	t.Parallel()
	share := tree.StepRef{Schedule: "p", Step: "share", Tree: 7}
	pay := tree.StepRef{Schedule: "p", Step: "pay", Tree: 7}
	for want, effects := range map[string]SideEffects{
		"1 run keeps the results of outdated steps (p:pay, p:share)":  {Outlook: gate.Outlook{Outdated: []tree.StepRef{share, pay}}},
		"1 restored finalizer runs without children that were purged": {Incomplete: 1},
		"1 dead letter is superseded by a run with other params":      {OtherParams: 1},
		"may be partly done (job 8, and 2 more)":                      {Interrupted: 3, InterruptedJobs: []tree.ID{8}},
		"coppice tree rerun 7 --from 8":                               {Bypassed: 1, BypassedSteps: []OptionalStep{{ID: 8, Tree: 7}}},
		"job 8: the details are hidden":                               {Rejected: 1, Rejections: []Rejection{{ID: 8}}},
	} {
		if notes := Notes(&RestorePlan{sideEffects: effects}); assert.Len(t, notes, 1, want) {
			assert.Contains(t, notes[0].Text, want)
		}
	}
}
