package jobcmd

import (
	"fmt"
	"strings"

	"github.com/jedib0t/go-pretty/v6/list"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// TreeDrawer draws a tree as text.
type TreeDrawer struct {
	*app.App

	hints bool // suggest commands that show the omitted jobs
}

// Draw returns a summary line, and then one line per job.
func (d TreeDrawer) Draw(t *view.TreeDetail) []string {
	top := t.Job
	if t.Run != "" && top.ID == t.Tree {
		top.Kind = t.Run
	}
	lines := []string{summarizeTree(t), d.describe(top)}
	l := term.NewTree()
	d.addChildren(l, t.Job)
	if l.Length() > 0 {
		lines = append(lines, strings.Split(l.Render(), "\n")...)
	}
	for _, o := range t.Orphans {
		line := fmt.Sprintf("… %s below removed job %d", human.Plural(o.Dead, "dead letter"), o.ParentID)
		lines = append(lines, d.Paint(term.Faint, line+d.suggest(": coppice dlq list --where parent=%d", o.ParentID)))
	}
	lines = append(lines, d.needLines(t.Needs)...)
	for _, warning := range t.Warnings {
		lines = append(lines, "warning: "+human.OneLine(warning, 600))
	}
	return append(lines, d.failureLinks(t)...)
}

// failureLinks names the tree's failure job, or the tree whose failure job it is, and its end states.
func (d TreeDrawer) failureLinks(t *view.TreeDetail) (lines []string) {
	const show = ": coppice tree show %d"
	if f := t.Failure; f != nil {
		lines = append(lines, fmt.Sprintf("failure job of tree %d, which was %s", f.Tree, human.OneLine(string(f.Reason), 20))+d.suggest(show, f.Tree))
	}
	switch f := t.FailureJob; {
	case f == nil:
	case f.ID == 0:
		lines = append(lines, "its failure job could not be inserted: "+human.OneLine(f.Error, 200))
	default:
		lines = append(lines, fmt.Sprintf("failure job %d was inserted%s when the tree was %s%s", f.ID, app.TextIf(f.Undoes, " to undo the work"),
			f.Reason, app.TextIf(f.Retried, ", before its retry"))+d.suggest(show, f.ID))
	}
	for _, state := range t.EndStates {
		lines = append(lines, state.Text)
	}
	return lines
}

// addChildren adds the children of b to the list, and a line for those that are omitted.
func (d TreeDrawer) addChildren(l list.Writer, b view.Branch) {
	for _, c := range b.Children {
		l.AppendItem(d.describe(c))
		if len(c.Children) > 0 || d.omitted(c) != "" {
			l.Indent()
			d.addChildren(l, c)
			l.UnIndent()
		}
	}
	if line := d.omitted(b); line != "" {
		l.AppendItem(d.Paint(term.Faint, line))
	}
}

// omitted describes the children of b that are not listed. It returns "" if there are none.
func (d TreeDrawer) omitted(b view.Branch) string {
	switch hidden := sum(b.Hidden); {
	case b.Closed && TotalChildren(*b.Counters) > 0:
		return "… " + human.Inflect(TotalChildren(*b.Counters), "child", "children") + d.suggest(": coppice tree show %d", b.ID)
	case hidden > 0:
		return fmt.Sprintf("… %s more: %s", human.Count(hidden), countStates(b.Hidden)) + d.suggest(" (coppice tree show %d --all)", b.ID)
	case b.Gone > 0:
		return fmt.Sprintf("… %s finished and not kept in the history", human.Inflect(b.Gone, "child", "children"))
	}
	return ""
}

func (d TreeDrawer) suggest(format string, id tree.ID) string {
	if !d.hints {
		return ""
	}
	return d.Invocation.Rewrite(fmt.Sprintf(format, id))
}

// TotalChildren counts the children of a job, except deleted ones.
func TotalChildren(c view.Counters) int { return c.Pending + c.Completed + c.Dead + c.Cancelled }

func sum(states map[tree.State]int64) (total int64) {
	for _, n := range states {
		total += n
	}
	return total
}

// summarizeTree counts the jobs of the whole tree.
func summarizeTree(t *view.TreeDetail) string {
	return fmt.Sprintf("tree %d: %s%s: %s%s", t.Tree, app.TextIf(t.AtLeast, "at least "),
		human.Plural(sum(t.States), "job")+app.TextIf(t.MorePages, " so far"), countStates(t.States),
		app.TextIf(t.MaxRunning > 0, "; at most "+human.Count(t.MaxRunning)+" running")+app.TextIf(t.Incomplete, "; incomplete"))
}

// describe returns the line of one job.
func (d TreeDrawer) describe(b view.Branch) string {
	state := b.State
	if b.Stalled || b.StalledBy != 0 {
		state = app.Stalled
	}
	words := []string{b.ID.String(), d.PaintState(state), human.OneLine(b.Kind, 60)}
	if b.Key != "" {
		words = append(words, fmt.Sprintf("%q", human.OneLine(b.Key, 80)))
	}
	line := strings.Join(words, " ")
	line += app.TextIf(len(b.After) > 0, " (after "+human.OneLine(strings.Join(b.After, ", "), 80)+")")
	line += app.TextIf(b.Blocked && b.State.Live(), ", blocked")
	line += app.TextIf(b.Optional, ", optional")
	if b.Counters != nil {
		line += ", " + describeChildren(*b.Counters, b.Pages)
	}
	if b.StalledBy != 0 && !b.Stalled { // otherwise its dead children come next
		line += ", blocked by dead letter " + b.StalledBy.String()
	}
	if b.Closing != "" {
		line += ", closing as " + b.Closing
	}
	if b.Attempt > 1 || b.Attempt == 1 && b.LastError != "" && b.State.Live() {
		line += fmt.Sprintf(", attempt %d of %d", b.Attempt, b.MaxAttempts)
	}
	if b.Held && b.State.Live() {
		line += ", held"
	}
	if b.Reason != "" {
		line += ", " + string(b.Reason)
	}
	if b.LastError != "" {
		line += ": " + d.Paint(term.Red, human.OneLine(b.Headline, 160))
	}
	return line
}

// countStates lists the number of jobs in each state, most notable state first.
func countStates(states map[tree.State]int64) string {
	var parts []string
	for _, s := range []tree.State{
		tree.Dead, tree.Running, tree.Waiting, tree.Ready, tree.Scheduled, view.Uncounted,
		tree.Cancelled, tree.Completed,
	} {
		if n := states[s]; n > 0 {
			parts = append(parts, human.Count(n)+" "+string(s))
		}
	}
	return strings.Join(parts, ", ")
}
