package downstream

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// selectPeriods adds the periods of a backfill.
func (p *planner) selectPeriods(ctx context.Context) error {
	name := p.request.Schedule
	keys := pgdb.Column(p.request.Periods, func(b *schedule.BackfillPeriod) key { return key{schedule: name, Key: b.Key} })
	if err := p.read(ctx, keys); err != nil {
		return err
	}
	for i, b := range p.request.Periods {
		r := p.runs[keys[i]]
		if r.hidden {
			continue
		}
		r.isSource = b.Runs() || !r.givenUp
		r.isNamed = b.Named
		switch {
		case b.Continues():
			r.skip = b.Skip
			r.scope = restOfRun
			p.selected = append(p.selected, pgdb.Without(r.steps, (*step).IsDone)...)
			p.examined = append(p.examined, r.steps...)
		case b.Runs():
			r.skip = b.Skip
			r.scope = newRun
			r.value = b.Value
			r.tick = b.Tick
			r.earlier = pgdb.Without(b.Trees, func(id tree.ID) bool { return id == r.root })
			r.arrange()
			p.selected = append(p.selected, r.allSteps()...)
		default:
			p.examined = append(p.examined, r.steps...)
		}
	}
	return nil
}

// allSteps returns the steps that the new tree has if nothing is reused.
func (r *run) allSteps() []*step {
	return pgdb.Without(r.steps, func(s *step) bool { return r.fromDefinition && s.isRemoved() })
}

// selectTrees adds the current runs of the periods of some trees.
func (p *planner) selectTrees(ctx context.Context, roots []tree.ID, onlyOutdated bool) error {
	found, err := p.readTrees(ctx, roots...)
	if err != nil {
		return err
	}
	for _, root := range roots {
		r := p.runs[found[root].key]
		if r.hidden || r.root == 0 {
			p.leaveOut(LeftOut{Tree: root}, rerun.Refuse(deadletter.RefusedNotRepeatable,
				"it is not the root of a period's run; name such a root, or omit the option downstream"))
			continue
		}
		steps, below, err := p.findFrom(ctx, r, root)
		if p.leaveOut(LeftOut{Schedule: r.schedule, Period: r.name(), Tree: root}, err) {
			continue
		} else if err != nil {
			return err
		}
		p.sources = append(p.sources, r.schedule)
		r.isNamed = p.request.Asked.NamesRun
		switch {
		case onlyOutdated:
			p.examined = append(p.examined, steps...)
		case !p.request.Again && r.hasRepeated(found[root], steps):
			p.warn(r, "a later run has already repeated the selected work, so only outdated steps run; the option again repeats it all the same")
			p.examined = append(p.examined, steps...)
		default:
			r.isSource = true
			r.from = below
			if p.isWhole(root) {
				r.scope = wholeTree
			}
			if slices.ContainsFunc(steps, func(s *step) bool { return s.hasStarted() || s.Job == 0 }) {
				p.selected = append(p.selected, steps...)
			} else {
				p.passOver(r, "the selected work has not started yet")
			}
			if r.scope == someSteps && slices.ContainsFunc(steps, (*step).staysDismissed) {
				p.passOver(r, "the selected step is left out, because an operator has dismissed it")
			}
		}
	}
	return nil
}

func (p *planner) passOver(r *run, warning string) {
	p.warn(r, warning)
	p.PassedOver = r.schedule + " " + r.name()
}

// hasRepeated reports whether the period's current run has repeated the steps of the tree that the operator has named, or is doing so.
func (r *run) hasRepeated(named namedTree, steps []*step) bool {
	didWork := func(s *step) bool { return s.state == period.Completed && !s.reused }
	switch {
	case named.root == r.root:
		return false
	case named.root > r.root && named.state == period.Cancelled: // the period has gone back to the tree that it had before
		return false
	case r.state == period.Cancelled && !slices.ContainsFunc(r.steps, didWork): // as in any bulk rerun
		return false
	}
	return !slices.ContainsFunc(steps, func(s *step) bool { return s.reused && !s.ByOperator })
}

func (p *planner) isWhole(root tree.ID) bool {
	return p.request.From == root || (p.request.From == 0 && p.request.FromKey == "")
}

// findFrom returns the steps of r that the request names in the tree root, and the job that it names below one of them, if any.
func (p *planner) findFrom(ctx context.Context, r *run, root tree.ID) (_ []*step, below tree.ID, _ error) {
	from := p.request.From
	name := p.request.FromKey
	if p.isWhole(root) {
		return r.allSteps(), 0, nil
	}
	canGain := r.hasPeriod() && (r.state == period.Completed || r.state == period.Stalled)
	if isNew := name != "" && r.definition.has(name) && !slices.ContainsFunc(r.byName[name], (*step).isRecorded); isNew && canGain {
		r.gainsStep = true
		r.arrange()
	}
	i := slices.IndexFunc(r.steps, func(s *step) bool { return from != 0 && s.Job == from })
	switch isNamed := name != "" && r.byName[name] != nil; {
	case isNamed && i < 0:
		return r.byName[name], 0, nil
	case !isNamed && i >= 0:
		return r.byName[r.steps[i].Name], 0, nil
	case !r.fromDefinition:
		top, below, err := rerun.FindStep(ctx, p.db, p.tx, root, rerun.Options{From: from, FromKey: name})
		if refusal, _ := rerun.AsRefusal(root, err); err != nil && refusal.Because != deadletter.RefusedNoSuchJob {
			return nil, 0, err
		}
		if root != r.root { // the job has another id there, so its whole step runs
			below = 0
		}
		if err == nil && r.byName[top] != nil {
			return r.byName[top], below, nil
		}
	}
	return nil, 0, rerun.Refuse(deadletter.RefusedNoSuchJob, "the run has no step %q; %s",
		cmp.Or(clip.String(name, 100), from.String()), listSteps(r.names(func(s *step) bool { return s.Name != "" })))
}

func listSteps(names []string) string {
	if len(names) == 0 {
		return "it is a single job"
	}
	return "the steps are " + listSome(names, 20)
}

func listSome(names []string, limit int) string {
	if len(names) <= limit {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s, and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
}
