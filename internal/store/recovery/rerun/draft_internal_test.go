package rerun

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// decidedDraft decides the rerun of tree 10, in which mail (12) comes after pay (11), and pay has a row (13). All completed, but for edit.
func decidedDraft(t *testing.T, o Options, edit func(mail, row *job)) *draft {
	t.Helper()
	d := &draft{}
	add := func(parent *job, key string) *job {
		j := &job{Job: Job{tree.ID(10 + len(d.jobs)), "step", key}, parent: parent, state: tree.Completed, end: endstate.Completed, sealed: true}
		if parent != nil {
			j.parentID = parent.ID
			parent.round = 1
			parent.children = append(parent.children, j)
		}
		d.jobs = append(d.jobs, j)
		return j
	}
	root := add(nil, "")
	pay := add(root, "pay")
	pay.fannedOut = true
	mail := add(root, "mail")
	mail.after = []string{"pay"}
	edit(mail, add(pay, ""))
	from, err := find(d.jobs, o)
	require.NoError(t, err)
	require.NoError(t, markSkipped(d.jobs, from, o.Skip))
	require.NoError(t, decide(d.jobs, from, nil))
	return d
}

func kill(j *job) {
	j.state = tree.Dead
	j.end = endstate.Dead
}

func skipMail(mail, _ *job) {
	mail.end = endstate.Skipped
	mail.skippedByOperator = true
}

func TestWarningsOfARerun(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		options Options
		edit    func(mail, row *job)
		want    string
	}{
		{Options{Skip: []string{"mail"}}, func(_, _ *job) {}, "^$"},
		{Options{Skip: []string{"mail"}}, func(mail, _ *job) { kill(mail) }, "work stays undone: job 12"},
		{Options{Skip: []string{"pay"}}, func(_, _ *job) {}, "without the result of a skipped step: job 12"},
		{Options{}, skipMail, "unless they are skipped again: job 12"},
		{Options{}, func(_, row *job) { row.steps = "charge" }, "^once-only.*charge in job 13"},
		{Options{FromKey: "mail"}, func(_, row *job) { row.steps = "charge" }, "^$"},
		{Options{FromKey: "mail"}, func(_, row *job) { kill(row) }, "dead jobs below reused jobs do not run"},
	} {
		d := decidedDraft(t, c.options, c.edit)
		d.describe(nil)
		require.Regexp(t, c.want, strings.Join(d.out.Warnings, "\n"))
	}
}

func TestDecisionsAboutAStepThatTheOldTreeSkipped(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name      string
		made      standing.Decision
		hasPeriod bool
		refused   bool
		onceOnly  int
	}{
		{"it was dismissed", standing.Decision{Kind: standing.Dismissal, Name: "mail"}, false, true, 0},
		{"only a copy of that is left", standing.Decision{Kind: standing.Dismissal, Name: "mail", Copied: true}, false, false, 0},
		{"another step was", standing.Decision{Kind: standing.Dismissal, Name: "pay", Step: "pay"}, true, false, 0},
		{"an unknown job was", standing.Decision{Kind: standing.Dismissal}, true, true, 0},
		{"it was done by hand", standing.Decision{Kind: standing.CompletionByHand, Name: "mail", Step: "mail"}, true, false, 1},
		{"it was cancelled", standing.Decision{Kind: standing.Cancellation, Name: "mail", Step: "mail"}, true, false, 0},
	} {
		var others otherRuns
		err := others.addDecided(decidedDraft(t, Options{}, skipMail).jobs, []standing.Decision{c.made}, c.hasPeriod)
		require.Equal(t, c.refused, err != nil, c.name)
		require.Len(t, others.done, c.onceOnly, c.name)
	}
}
