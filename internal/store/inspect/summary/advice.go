package summary

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/inspect/advice"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// checkAdvice puts the commands of the listed problems through their planners. The status of a cluster may list some of the others.
func (s *Status) checkAdvice(ctx context.Context, checker advice.Checker) {
	for i, p := range s.Problems {
		s.Problems[i].follow(checker.Check(ctx, p.Command, p.Count.N))
	}
	for i, p := range s.unlisted {
		if standing.IsAction(p.Command) {
			s.unlisted[i].follow(advice.Unplanned(p.Command, "there are too many such problems to plan here"))
		}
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
