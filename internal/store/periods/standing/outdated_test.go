package standing

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

func TestSpread(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name    string
		changed string // each is a step and a time
		uses    string // each is an input, its user, and the time of an acceptance, if any
		want    string // each is a step and its source
	}{
		{"nothing has changed", "", "ab", ""},
		{"a chain", "b1", "ab bc cd", "bb cb db"},
		{"a diamond", "a1", "ab ac bd cd", "aa ba ca da"},
		{"a cycle", "a1", "ab ba", "aa ba"},
		{"the nearest source", "a2 b1", "ab bc", "aa bb cb"},
		{"an acceptance stops an earlier origin", "a1", "ab2 bc", "aa"},
		{"but not a later one", "a3", "ab2 bc", "aa ba ca"},
		{"even behind an earlier one", "b1 a3", "ab bc2", "aa bb cb"},
		{"nor another path", "a1", "ab ac2 bc", "aa ba ca"},
	}
	for _, test := range tests {
		steps := map[byte]*Work{}
		input := func(text string) (*Input, *time.Time) {
			steps[text[0]] = cmp.Or(steps[text[0]], &Work{StepRef: tree.StepRef{Step: text[:1], Job: tree.ID(text[0])}})
			in := &Input{User: steps[text[0]]}
			if len(text) == 1 {
				return in, nil
			}
			return in, new(time.Unix(int64(text[1]), 0))
		}
		var changed []*Input
		for text := range strings.FieldsSeq(test.changed) {
			in, at := input(text)
			in.changedAt = at
			changed = append(changed, in)
		}
		uses := map[*Work][]*Input{}
		for text := range strings.FieldsSeq(test.uses) {
			used, _ := input(text[:1])
			in, at := input(text[1:])
			in.acceptedAt = at
			uses[used.User] = append(uses[used.User], in)
		}
		out := spread(changed, uses)
		require.Equal(t, test.want, strings.Join(pgdb.Column(out.Steps, func(s *OutdatedStep) string { return s.Step + s.Source.Step }), " "), test.name)
		require.Len(t, out.Accepting(changed), len(out.Steps), test.name)
	}
}

func TestARunIsSearchedByItsOwnStepsAfterTheyChange(t *testing.T) {
	t.Parallel()
	var last run
	for _, test := range []struct{ steps, wantA, wantAfterA string }{ // each step is a name and its inputs
		{"a ba cb", "a", "b"},
		{"a ba cb", "a", "b"},
		{"a ba ca", "a", "bc"},
		{"d ba ca", "", "bc"},
		{"d ba ca a", "a", "bc"},
	} {
		last = newRun(pgdb.Column(strings.Fields(test.steps), func(text string) *Work {
			return &Work{StepRef: tree.StepRef{Step: text[:1]}, Inputs: strings.Split(text[1:], "")}
		}), last)
		names := func(places []int) string {
			return strings.Join(pgdb.Column(last.at(places), func(s *Work) string { return s.Step }), "")
		}
		require.Equal(t, test.wantA, names(last.named["a"]), test.steps)
		require.Equal(t, test.wantAfterA, names(last.dependents["a"]), test.steps)
	}
}
