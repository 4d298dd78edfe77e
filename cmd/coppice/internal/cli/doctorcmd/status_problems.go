package doctorcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
)

// formatProblems returns each problem or group of problems, with its next command.
func formatProblems(a *app.App, s *summary.Status, groups summary.Groups, incomplete bool) string {
	b := &strings.Builder{}
	for _, e := range summary.Entries(s, groups) {
		switch g := e.Group; {
		case g == nil:
			formatProblem(a, b, s, view.NewStatusProblem(*e.Problem))
		case g.Type != summary.NoScheduler: // it has a line above
			text := a.Invocation.Rewrite(human.OneLine(g.Text(), 1000))
			fmt.Fprintf(b, "  %s%s\n    %s\n", app.TextIf(!g.NeedsAttention, "note: "), text, suggest(a, g.Command...))
		}
	}
	if incomplete {
		fmt.Fprintf(b, "  this list may be incomplete; to examine every job: %s\n", suggest(a, "doctor"))
	}
	return b.String()
}

// formatProblem writes a problem with its errors and its last related change.
func formatProblem(a *app.App, b *strings.Builder, s *summary.Status, p view.StatusProblem) {
	fmt.Fprintf(b, "  %s%s\n", app.TextIf(!p.NeedsAttention, "note: "), a.Invocation.Rewrite(human.OneLine(p.Text, app.MaxErrorBytes)))
	for _, text := range p.Also {
		fmt.Fprintf(b, "    %s\n", a.Invocation.Rewrite(human.OneLine(text, app.MaxErrorBytes)))
	}
	for _, line := range p.Errors {
		fmt.Fprintf(b, "    %s\n", human.OneLine(line, 1000))
	}
	if p.Error != "" {
		fmt.Fprintf(b, "    %s\n", a.Paint(term.Faint, "error: "+human.OneLine(p.Error, 300)))
	}
	if c := p.Change; c != nil && c.Action != "schedule_create" { // a creation explains nothing, and its summary is the whole definition
		change := fmt.Sprintf("last change: %s by %s, %s ago", c.Action, c.Actor, human.Duration(max(s.At.Sub(c.At), 0))) +
			app.TextIf(c.Summary != "", ": "+c.Summary) + app.TextIf(c.Reason != "", " ("+c.Reason+")")
		fmt.Fprintf(b, "    %s\n", a.Paint(term.Faint, human.OneLine(change, 300)))
	}
	for _, c := range p.OtherHolds {
		fmt.Fprintf(b, "    some are held by %s\n", human.OneLine(c.Actor+app.TextIf(c.Reason != "", " ("+c.Reason+")"), 300))
	}
	fmt.Fprintf(b, "    %s\n", suggest(a, p.Command...))
}

// formatCauses writes two lines for each cause: its size and next command, and what its errors have in common. A third tells equal errors
// apart. It leaves out the dead letters that a problem has shown, unless a retry has not helped their cause.
func formatCauses(a *app.App, b *strings.Builder, s *summary.Status, check checkRetry, scope []string) {
	var causes []deadletter.DeadCause
	above := map[string]int64{}
	for _, c := range s.Causes {
		rest := c
		if !slices.Contains(s.DiedAgain, c.ID) {
			rest = summary.ExplainedOf(s).Rest(c)
		}
		if rest.Count > 0 {
			causes = append(causes, rest)
			above[c.ID] = c.Count - rest.Count
		}
	}
	slices.SortStableFunc(causes, func(x, y deadletter.DeadCause) int { return cmp.Compare(y.Count, x.Count) })
	if len(causes) == 0 && !s.MoreCauses {
		return
	}
	subjects, widest := make([]string, len(causes)), 0
	for i, c := range causes {
		trees := pluralCount(summary.Count{N: c.Trees, AtLeast: c.MoreTrees}, "tree")
		subjects[i] = human.OneLine(strings.Join(c.Kinds, ", "), 32) + " in " + trees + app.TextIf(slices.Contains(s.DiedAgain, c.ID), ", died again")
		subjects[i] += app.TextIf(s.SupersededCauses[c.ID] >= c.Count, ", superseded")
		subjects[i] += app.TextIf(summary.GivenUp(s)[c.ID] >= c.Count, ", given up")
		subjects[i] += app.TextIf(c.Kept > 0, ", "+view.DescribeKept(c))
		subjects[i] += app.TextIf(above[c.ID] > 0, ", besides "+human.Count(above[c.ID])+" above")
		widest = max(widest, len([]rune(subjects[i])))
	}
	digits := 1
	if len(causes) > 0 {
		digits += len(human.Count(causes[0].Count))
	}
	width := max(cmp.Or(a.Width(), 200)-digits-4, 40)
	differences := view.CauseDifferences(causes, width)
	b.WriteString("\ncauses:\n")
	for i, c := range causes {
		next, choices := append([]string{"dlq", "list", "--cause", c.ID}, scope...), ""
		if !slices.Contains(s.DiedAgain, c.ID) && s.SupersededCauses[c.ID]+summary.GivenUp(s)[c.ID] < c.Count {
			next, choices = check(append([]string{"dlq", "retry", "--dry-run", "--cause", c.ID}, scope...), next)
		}
		fmt.Fprintf(b, " %*s  %-*s  %s\n", digits, app.TextIf(c.Estimated, "~")+human.Count(c.Count), widest, subjects[i], suggest(a, next...))
		fmt.Fprintf(b, " %*s  %s\n", digits, "", a.Paint(term.Faint, human.OneLine(cmp.Or(c.Common, "(no error)"), width)))
		if differences[c.ID] != "" {
			fmt.Fprintf(b, " %*s  differs in: %s\n", digits, "", differences[c.ID])
		}
		if choices != "" && len(causes) > 1 { // otherwise they stand under the number of dead letters
			fmt.Fprintf(b, " %*s  %s\n", digits, "", describeChoices(a, choices))
		}
	}
	if len(s.DiedAgain) > 0 {
		fmt.Fprintln(b, `  a retry did not help those that died again: fix the cause, or see "coppice dlq edit" and "coppice dlq dismiss"`)
	}
	if s.MoreCauses {
		fmt.Fprintf(b, "  and smaller ones: %s\n", suggest(a, append([]string{"dlq", "causes"}, scope...)...))
	}
}
