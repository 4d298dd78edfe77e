package view

import (
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// Outlook is what follows from a retry, a completion by hand or a signal.
type Outlook struct {
	Findings []tree.Finding `json:"findings,omitempty" doc:"What the action does that the caller may not expect."`
	Releases []tree.StepRef `json:"releases,omitempty" doc:"Up to 1,000 steps of other runs that wait for these jobs, directly or not."`
}

func (o Outlook) plus(more Outlook) Outlook {
	return Outlook{gate.Merge(o.Findings, more.Findings), slices.Concat(o.Releases, more.Releases)}
}

// DescribeReleases names the first n released steps. It returns "" if there are none.
func (o Outlook) DescribeReleases(n int) string {
	total := len(o.Releases)
	if total == 0 {
		return ""
	}
	names := List(o.Releases[:min(total, n)], tree.StepRef.String)
	if total > n {
		names = append(names, "and "+human.Count(total-n)+" more")
	}
	count := human.Inflect(total, "waiting step of another run", "waiting steps of other runs")
	if total == gate.MaxReleases {
		count = "at least " + count
	}
	return human.Sanitize("this releases " + count + ": " + strings.Join(names, ", "))
}
