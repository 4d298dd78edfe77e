package summary

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/util/human"
)

// possiblyOutdatedProblems returns one note for each schedule that may have run again.
func possiblyOutdatedProblems(all []standing.PossiblyOutdated) (notes []Problem) {
	groups := map[string][]standing.PossiblyOutdated{}
	for _, s := range all {
		if s.Hidden {
			s.Upstream = ""
		}
		groups[s.Upstream] = append(groups[s.Upstream], s)
	}
	for _, upstream := range slices.Sorted(maps.Keys(groups)) {
		notes = append(notes, possiblyOutdatedProblem(groups[upstream]))
	}
	return notes
}

func possiblyOutdatedProblem(group []standing.PossiblyOutdated) Problem {
	first := group[0]
	runs := pgdb.SortedUnique(pgdb.Column(group, func(s standing.PossiblyOutdated) string { return fmt.Sprintf("%s in tree %d", s.UpstreamPeriod, s.By) }))
	periods := pgdb.SortedUnique(pgdb.Column(group, func(s standing.PossiblyOutdated) string { return s.UpstreamPeriod }))
	steps := slices.CompactFunc(group, func(a, b standing.PossiblyOutdated) bool { return a.Job == b.Job })
	cause := first.Upstream + " for " + FirstNames(runs)
	accept := first.Upstream + " --period " + strings.Join(periods[:min(len(periods), standing.MaxArguments)], ",")
	if first.Hidden {
		cause = "a needed step"
		accept = "--job " + first.Job.String()
	}
	return Problem{
		Type: PossiblyOutdated, Schedule: first.Schedule, Queue: first.Queue, Job: first.Job, Tree: first.Tree, Count: Count{N: int64(len(steps))},
		Text: fmt.Sprintf(`%s possibly outdated (%s): a trigger or an insert may have repeated %s; if it changed nothing that was used, `+
			`run "coppice schedule waive %s --outdated --why REASON"`, human.Inflect(len(steps), "step is", "steps are"),
			FirstNames(pgdb.Column(steps, standing.PossiblyOutdated.String)), cause, accept),
		Command: first.Advice().Command(),
	}
}
