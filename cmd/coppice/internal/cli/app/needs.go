package app

import (
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// NeedFields describes what a step needs, why it waits and what it blocks. s may be nil.
func (a *App) NeedFields(s *tree.StepNeeds) (fields []term.Field) {
	if s == nil {
		return nil
	}
	add := func(name string, lines ...string) {
		if len(lines) > 0 {
			fields = append(fields, term.Field{name, strings.Join(view.List(lines, func(l string) string { return human.OneLine(l, 4000) }), "\n")})
		}
	}
	suggest := func(name string, command ...string) {
		if command != nil {
			fields = append(fields, term.Field{name, human.Sanitize(a.Invocation.Command(standing.AsPlan(command)...))})
		}
	}
	needs := view.List(s.Needs, DescribeNeed)
	if s.MoreNeeds > 0 {
		needs = append(needs, "and "+human.Count(s.MoreNeeds)+" more")
	}
	add("needs", needs...)
	if c := s.Cause; c != nil {
		chain := view.List(c.Chain, tree.StepRef.String)
		if c.Omitted > 0 {
			chain = slices.Insert(chain, len(chain)/2, "("+human.Count(c.Omitted)+" more)")
		}
		if len(chain) > 1 {
			add("waits for", strings.Join(chain, " -> "))
		}
		add("first cause", c.Text+TextIf(c.Job != 0, " (job "+c.Job.String()+")")+TextIf(c.Never, "; waiting will not meet the need"))
		suggest("next", c.Command...)
		suggest("to waive", c.Waive...)
	}
	if s.Outdated {
		suggest("to repeat", s.Repair...)
		suggest("to accept", "schedule", "waive", "--job", s.Job.String(), "--outdated", "--why", "REASON")
	}
	if b := s.Blocks; b != nil {
		add("blocks", b.Text+TextIf(b.Pipelines > 1, ": "+strings.Join(b.Names, ", ")+TextIf(b.Pipelines > len(b.Names), ", ...")))
	}
	return fields
}

// NeedLines is [App.NeedFields] as indented lines.
func (a *App) NeedLines(s *tree.StepNeeds) (lines []string) {
	for _, f := range a.NeedFields(s) {
		label := "  " + f[0] + ": "
		for line := range strings.SplitSeq(f[1], "\n") {
			lines = append(lines, label+line)
			label = strings.Repeat(" ", len(label))
		}
	}
	return lines
}

// DescribeNeed names a need and its state.
func DescribeNeed(n tree.NeededStep) string {
	var states []string
	switch n.State {
	case "outdated":
		states = []string{"is outdated or has run since, so this step is outdated"}
	case "waiting":
		states = []string{"not met"}
	case "met":
		states = []string{"met"}
	}
	if w := n.Waived; w != nil {
		states = append(states, "waived by "+w.By+" at "+human.Time(&w.At)+": "+w.Reason)
	}
	return n.String() + " (" + strings.Join(states, "; ") + ")"
}

// DescribeBlocks returns a plan's clause about the steps that need what it ends without completing. b may be nil.
func DescribeBlocks(b *tree.Blocks) string {
	if b == nil {
		return ""
	}
	return "; this leaves " + b.Text + " without what they need (see coppice schedule waive --help)"
}
