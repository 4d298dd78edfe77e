package rerun_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
)

// parseStep reads a name and its facts. <a is a dependency, and ?a a condition. The step has completed, unless a word is another end state.
func parseStep(text string) rerun.Step {
	words := strings.Fields(text)
	has := func(word string) bool { return slices.Contains(words, word) }
	s := rerun.Step{
		Name: words[0], End: endstate.Completed, Optional: has("optional"), Skip: has("skip"), Unstarted: has("unstarted"), HasChildren: has("rows"),
		ByOperator: has("operator"), NeedsSignal: has("signal"), Outdated: has("outdated"), Superseded: has("old"),
	}
	presences := map[string]rerun.Presence{"expired": rerun.Expired, "added": rerun.Added, "removed": rerun.Removed}
	for _, word := range words[1:] {
		s.Presence = max(s.Presence, presences[word])
		switch {
		case word[0] == '<':
			s.After = append(s.After, word[1:])
		case word[0] == '?':
			s.Conditions = append(s.Conditions, word[1:])
		case word == "start":
			s.Start = rerun.WhySelected
		case word == "latest":
			s.Latest = 1
		case word == "lost":
			s.Output = rerun.OutputLost
		case word == "live", slices.Contains(endstate.States(), endstate.State(word)):
			s.End = endstate.State(word)
		}
	}
	return s
}

func TestPlanDecidesEachStep(t *testing.T) {
	t.Parallel()
	var (
		stalled   = rerun.Parent{RequiresChildren: true}
		completed = rerun.Parent{Completed: true}
		rebuilt   = rerun.Parent{Completed: true, Rebuilt: true}
		whole     = rerun.Parent{Extent: rerun.AllButByHand}
		repaired  = rerun.Parent{Extent: rerun.IfAffected}
	)
	const byHand = " completed_by_operator"
	for _, c := range []struct {
		name        string
		parent      rerun.Parent
		steps, want string
	}{
		{"later steps follow", completed, "a, b <a start, c <b, d", "reuse selected after reuse"},
		{"also through a skipped one", completed, "a start, b <a skip, c <b", "selected skip after"},
		{"a skip of an unaffected step changes nothing", completed, "a start, b skip", "selected reuse"},
		{"unfinished steps run", stalled, "a start, b dead, c <b live, d <b skipped", "selected unfinished unfinished after"},
		{"a dead optional step runs alone", completed, "a start, b dead optional, c <b", "selected unfinished reuse"},
		{"a cancellation stands", completed, "a start, b cancelled", "selected reuse"},
		{"unless a step was waiting for it", completed, "a cancelled, b <a cancelled unstarted start", "unfinished selected"},
		{"a dismissal stands", completed, "a start, b <a dismissed", "selected reuse"},
		{"unless a step needs it", completed, "a start, b <a dismissed, c <b", "selected after after"},
		{"or the parent does", stalled, "a start, b dismissed", "selected unfinished"},
		{"results by hand stay", whole, "b <a" + byHand + ", a" + byHand + ", c <b", "reuse reuse selected"},
		{"unless they have new inputs or rows", whole, "a, b <a" + byHand + ", c rows" + byHand, "selected selected selected"},
		{"or may have been undone", rerun.Parent{Extent: rerun.All}, "a" + byHand, "selected"},
		{"lost inputs run", rebuilt, "a lost, b <a, c lost, d <a ?c start, e lost", "input after input selected reuse"},
		{"unless they are skipped", rebuilt, "a lost skip, b <a, c <a start", "skip reuse selected"},
		{"an old input gives way to the latest", completed, "a old latest, b <a start, c <a, d old latest", "latest selected reuse reuse"},
		{"and all that has read it runs", stalled, "a old latest, b <a start, c ?a outdated, d <a dead", "latest selected after after"},
		{"its own inputs do too", completed, "a old latest, b <a old latest, c <b start", "latest latest selected"},
		{"or run, if the latest has expired", completed, "a old, b <a old latest, c <b start", "input after selected"},
		{"the root may read them", rerun.Parent{ReadsResults: true}, "a start, b lost", "selected input"},
		{"a new step runs only if needed", rebuilt, "a added, b <a start, c added, d removed", "input selected drop drop"},
		{"a deleted optional step stays undone", rebuilt, "a dead optional expired, b <a start", "drop selected"},
		{"unless it is a condition", rebuilt, "a dead optional expired, b ?a start", "input selected"},
		{"steps of one name are rebuilt together", rebuilt, "a start, k, k <a, k", "selected after after after"},
		{"a run stays if all is skipped", repaired, "a start skip, b dead", "skip reuse stays"},
		{"unless it would start a skipped step", repaired, "a start skip, b <a live unstarted skip", "skip skip"},
	} {
		for text := range strings.SplitSeq(c.steps, ",") {
			c.parent.Steps = append(c.parent.Steps, parseStep(text))
		}
		decisions, replaced := rerun.Plan(c.parent)
		var got []string
		for _, d := range decisions {
			switch {
			case d.Runs():
				got = append(got, string(d.Why))
			case d.Skipped:
				got = append(got, "skip")
			case d.TakesLatest:
				got = append(got, "latest")
			case d.Dropped:
				got = append(got, "drop")
			default:
				got = append(got, "reuse")
			}
		}
		if !replaced {
			got = append(got, "stays")
		}
		require.Equal(t, c.want, strings.Join(got, " "), c.name)
	}
}

func TestPlanFindsWhatAStepWouldRunWithout(t *testing.T) {
	t.Parallel()
	for steps, want := range map[string]rerun.Gaps{ // of the last step
		"a start skip, b <a":             {Input: true},
		"a skip, b <a start":             {},
		"a skipped operator, b <a start": {Input: true},
		"a skipped, b <a ?a start":       {},

		"a start skip, b <a ?a, c <b ?a":    {Condition: true},
		"a start skip, b <a ?a skip":        {},
		"a start skip, b, c <a <b ?a ?b":    {Input: true},
		"a skipped operator start, b <a ?a": {},

		"a signal skipped operator, b <a skipped operator start": {Input: true, Signal: "a"},
		"a signal skipped operator start, b <a skipped operator": {},
		"a signal added, b <a, c <b start":                       {Signal: "a"},
	} {
		var parent rerun.Parent
		for text := range strings.SplitSeq(steps, ",") {
			parent.Steps = append(parent.Steps, parseStep(text))
		}
		decisions, _ := rerun.Plan(parent)
		require.Equal(t, want, decisions[len(decisions)-1].Lacks, steps)
	}
}
