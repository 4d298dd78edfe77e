package downstream

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
)

// reportWith returns tree 10, a run with the chain sum, mail and file, and the step tidy. It has completed, except as the facts say.
// They are about the run, or else about its mail.
func reportWith(t *testing.T, facts string) *run {
	t.Helper()
	has := func(word string) bool { return slices.Contains(strings.Fields(facts), word) }
	r := &run{key: key{schedule: "report", Key: period.Key{Kind: period.ByDate}}, definition: &definition{}, isSource: has("selected")}
	r.record = record{value: "DAY", root: 10, state: period.Completed, givenUp: has("given-up"), outOfBounds: has("out-of-bounds"), undone: has("undone")}
	require.NoError(t, r.definition.parse([]byte(`{"kind": "pipeline:p", "children": [{"kind": "s", "key": "sum"},
		{"kind": "s", "key": "mail", "after": ["sum"]}, {"kind": "s", "key": "file", "after": ["mail"]}, {"kind": "s", "key": "tidy"}]}`)))
	r.rootJob.kind = "pipeline:p"
	for _, spec := range r.definition.steps {
		s := &step{state: period.Completed}
		s.Step = rerun.Step{Job: 11, Name: spec.ChildKey, After: spec.After()}
		r.steps = append(r.steps, s)
	}
	mail := r.steps[1]
	for fact := range strings.FieldsSeq(facts) {
		switch fact {
		case "stalled", "cancelled":
			r.state = period.State(fact)
		case "dead":
			mail.state = period.Dead
		case "dismissed":
			mail.state = period.Dismissed
			r.decisions = []standing.Decision{{Kind: standing.Dismissal, Tree: 10, Step: "mail"}}
		case "by-hand":
			mail.ByOperator = true
			r.decisions = []standing.Decision{{Kind: standing.CompletionByHand, Tree: 10, Step: "mail"}}
		case "skipped-since":
			mail.state = period.Skipped
			mail.ByOperator = true
			r.decisions[0].Tree = 1
		case "dropped": // by an earlier repair
			r.steps = slices.Delete(r.steps, 1, 2)
			r.rootJob.kind = ""
		case "expired":
			mail.Presence = rerun.Expired
		case "optional":
			r.definition.steps[1].Meta = map[string]string{reserved.Optional: "true"}
		case "removed":
			r.definition.steps = slices.Delete(r.definition.steps, 1, 2)
		case "skip":
			r.skip = []string{"mail"}
		}
	}
	r.arrange()
	return r
}

func TestARunIsRepeatedOrLeftOut(t *testing.T) {
	t.Parallel()
	const backfill = "coppice schedule backfill report --period DAY "
	for _, c := range []struct{ facts, from, want string }{
		{"", "sum", "^sum mail file;$"},
		{"skip", "sum", "^sum;the skipped step report:mail is not brought up to date"},
		{"stalled dead skip selected", "sum", "^sum;work stays undone.*report:mail"},
		{"stalled dead skip", "sum", "its work would be lost.*" + backfill + "--downstream$"},

		{"optional dead expired", "tidy", "^tidy;"},
		{"optional dismissed expired", "tidy", "^tidy;"},
		{"optional dismissed dropped", "tidy", "^tidy;"},
		{"optional dismissed dropped", "file", "an operator dismissed; skip that step"},
		{"optional dropped", "file", "^file mail;"},
		{"dismissed skipped-since expired", "sum", "an operator dismissed; skip that step"},
		{"by-hand expired", "sum", "repeat-once-only"},

		{"cancelled dismissed", "sum", backfill + "--downstream --skip mail$"},
		{"undone", "sum", "no result can be reused.*" + backfill + "--downstream$"},
		{"removed", "sum", backfill + "--rerun --downstream$"},
		{"removed by-hand", "sum", "skip that step, or trigger the period"},
		{"given-up", "sum", backfill + "--rerun --downstream$"},
		{"given-up dismissed", "sum", "coppice tree rerun 10 --downstream --skip mail$"},
		{"given-up dismissed skipped-since", "sum", "coppice tree rerun 10 --downstream --skip mail$"},
		{"given-up out-of-bounds", "sum", "coppice tree rerun 10 --downstream$"},
	} {
		r := reportWith(t, c.facts)
		r.byName[c.from][0].start(rerun.WhyNeeds)
		r.decide()
		p := &planner{warnings: map[string][]string{}}
		p.warnOfRun(r)
		got := strings.Join(r.names((*step).Runs), " ") + ";" + strings.Join(slices.Sorted(maps.Keys(p.warnings)), ";")
		if err := cmp.Or(r.check(rerun.Options{}), r.checkFailedSkips()); err != nil {
			got = err.Error()
		}
		require.Regexp(t, c.want, got, "%s, from %s", c.facts, c.from)
	}
}
