package summary

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/inspect/advice"
	"github.com/coppicehq/coppice/tree"
)

// checkAdvice puts the commands of the listed problems through their planners.
func (s *Status) checkAdvice(ctx context.Context, checker advice.Checker) {
	for i := range s.Problems {
		p := &s.Problems[i]
		if !advice.IsAction(p.Command) {
			continue
		}
		if p.Count.N > advice.MaxPlanned || (p.Command[0] == "dlq" && s.DeadLetters > advice.MaxPlanned) {
			if !slices.Contains(p.Command, "--dry-run") {
				p.Command = append(slices.Clip(p.Command), "--dry-run")
			}
			continue
		}
		p.follow(checker.Check(ctx, p.Command, p.Type == PurgedChildren))
	}
}

// follow gives a problem the command that its check has found, or else the choices. The console keeps the dialog of the first advice
// then, whose plan has a checkbox for each stop.
func (p *Problem) follow(v advice.Verdict) {
	switch {
	case !v.Changed:
	case v.Command != nil:
		p.Command, p.details.trees = v.Command, nil
		if v.Remedy.Action != "" {
			others := p.details.Remedies[min(1, len(p.details.Remedies)):]
			p.details.Remedies = slices.Concat([]tree.Remedy{v.Remedy}, others)
		}
	default:
		if p.details.Summary == "" {
			p.details.Summary = p.Text
		}
		p.Text += v.Choices
		p.Command, p.details.trees = []string{"tree", "show", p.Tree.String()}, nil
		if p.Schedule != "" {
			p.Command = []string{"schedule", "periods", p.Schedule}
		}
	}
}
