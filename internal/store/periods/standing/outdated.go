package standing

import (
	"cmp"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// Rule 2: a step is outdated if one of its inputs has changed since it began, or is itself outdated.
//
// Suppose that orders:load is rerun, report:sum needed it, report:mail came after report:sum, and export:copy needed report:mail. The
// commit of the rerun notes one thing: the input of report:sum has changed. That is the origin. Nothing is stored about the other two
// steps. They inherit from the origin whenever somebody asks, so they are current again as soon as an operator accepts the origin.
//
// What counts as a change is decided in that commit, by migrations/schema/24_outdated.sql. What inherits is decided here, by spread.

// Input is work that a step has used: a step of its own run, or one period of a need.
type Input struct {
	tree.StepRef // without a job and a tree

	User   *Work
	Start  *time.Time // of its period
	Edge   *Edge      // nil: it is a step of the same run
	Undone bool       // it has changed because an undo job removed it

	changedAt  *time.Time // when a commit noted that it has changed
	acceptedAt *time.Time
}

// Edge identifies a row of need_edges.
type Edge struct {
	Job    tree.ID
	Number int32
}

// OutdatedStep is a step whose work is not built on the work that stands.
type OutdatedStep struct {
	*Work

	Changed   []*Input      // the inputs that have changed since it began
	Inherited []*Input      // the inputs that are themselves outdated
	Source    *OutdatedStep // the nearest step with changed inputs from which it inherits, or itself if it has any
}

// Outdated holds the outdated steps of all periods.
type Outdated struct {
	Steps   []*OutdatedStep // in the order of their jobs
	Partial bool            // more steps inherit than were examined

	changed []*Input
	uses    map[*Work][]*Input
}

// spread applies the rule to the changed inputs. uses says what was built on each step.
//
// An operator may accept one step in the middle of a chain. That stops the origins that existed then, but not later ones. The newest
// origins therefore go first: an older one cannot get past anything that has stopped them.
func spread(changed []*Input, uses map[*Work][]*Input) *Outdated {
	out := &Outdated{changed: changed, uses: uses}
	found := make(map[*Work]*OutdatedStep, len(uses))
	add := func(s *Work, source *OutdatedStep) *OutdatedStep {
		o := found[s]
		if o == nil {
			o = &OutdatedStep{Work: s}
			o.Source = cmp.Or(source, o)
			found[s] = o
			out.Steps = append(out.Steps, o)
		}
		return o
	}
	for _, in := range changed {
		o := add(in.User, nil)
		o.Changed = append(o.Changed, in)
	}
	visited := make(map[*Work]bool, len(uses))
	for _, origin := range slices.SortedStableFunc(slices.Values(changed), func(a, b *Input) int { return b.changedAt.Compare(*a.changedAt) }) {
		for todo := []*Work{origin.User}; len(todo) > 0; todo = todo[1:] {
			s := todo[0]
			if visited[s] {
				continue
			}
			visited[s] = true
			for _, in := range uses[s] {
				if in.acceptedAt == nil || in.acceptedAt.Before(*origin.changedAt) {
					o := add(in.User, found[s].Source)
					o.Inherited = append(o.Inherited, in)
					todo = append(todo, in.User)
				}
			}
		}
	}
	slices.SortFunc(out.Steps, func(a, b *OutdatedStep) int { return cmp.Compare(a.Job, b.Job) })
	return out
}

// Find returns the outdated step that has this job in its period's current run, or nil.
func (o *Outdated) Find(job tree.ID) *OutdatedStep {
	i, found := slices.BinarySearchFunc(o.Steps, job, func(s *OutdatedStep, id tree.ID) int { return cmp.Compare(s.Job, id) })
	if !found {
		return nil
	}
	return o.Steps[i]
}

// Accepting returns the steps that are no longer outdated once an operator accepts some inputs.
func (o *Outdated) Accepting(inputs []*Input) []*OutdatedStep {
	accepted := pgdb.SetOf(inputs)
	isAccepted := func(in *Input) bool { return accepted[in] }
	uses := make(map[*Work][]*Input, len(o.uses))
	for s, list := range o.uses {
		uses[s] = pgdb.Without(list, isAccepted)
	}
	rest := spread(pgdb.Without(o.changed, isAccepted), uses)
	return pgdb.Without(o.Steps, func(s *OutdatedStep) bool { return rest.Find(s.Job) != nil })
}

// IsLeftToItsRun reports whether the step is part of a repeat that failed or was cancelled before it. Its period is then missing, and
// finishing that run repeats the step, so it is not a second problem. Nor is any step of a period that was given up. What other
// periods built on such steps is reported all the same.
func (s *OutdatedStep) IsLeftToItsRun() bool {
	if s.GivenUp {
		return true
	}
	return s.State == Completed && s.Recorded != period.Completed && s.Recorded != period.Skipped
}

// Causes returns the inputs that make the step outdated, the changed ones first.
func (s *OutdatedStep) Causes() []*Input {
	seen := map[tree.StepRef]bool{}
	return slices.DeleteFunc(slices.Concat(s.Changed, s.Inherited), func(in *Input) bool {
		repeated := seen[in.StepRef]
		seen[in.StepRef] = true
		return repeated
	})
}
