package downstream

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/validate"
)

// skips reports whether an item of the option names a step of a schedule. Either name may contain a colon, so the item is not split.
func (p *planner) skips(item, schedule, step string) bool {
	return item == schedule+":"+step || (item == step && slices.Contains(p.sources, schedule))
}

func (p *planner) applySkips(r *run) {
	for _, item := range p.request.Skip {
		r.skip = pgdb.Union(r.skip, r.names(func(s *step) bool { return s.Name != "" && p.skips(item, r.schedule, s.Name) }))
	}
}

// checkFailedSkips refuses to skip a failed step in a run that the operator did not select. Such a skip is meant to keep work from being
// done twice. Here it would cancel the dead letters, and the period would count as completed without that work.
func (r *run) checkFailedSkips() error {
	if r.isSource || !r.state.Failed() {
		return nil
	}
	for _, s := range r.steps {
		if s.Skipped && s.state.Failed() && !s.isRemoved() {
			return rerun.Refuse(deadletter.RefusedNotRepeatable, "the step to skip, %q, has failed in this run, so its work would be lost; "+
				"to finish the run after this operation: %s", s.Name, r.backfill("--downstream"))
		}
	}
	return nil
}

// checkSkips refuses an item that names no step, because the step that was meant would run.
func (p *planner) checkSkips(ctx context.Context) error {
	for _, s := range p.selected {
		if s.isSkipped() && s.run.scope == someSteps {
			return fmt.Errorf("%w: cannot skip %q: the rerun starts from that step; start from a later one", jobsql.ErrBadFilter, s.Name)
		}
	}
	for _, item := range p.request.Skip {
		isReached := slices.ContainsFunc(p.reached, func(r *run) bool {
			return slices.ContainsFunc(r.steps, func(s *step) bool { return s.Skipped && p.skips(item, r.schedule, s.Name) })
		})
		if isReached || len(p.sources) == 0 {
			continue
		}
		if err := p.checkUnreached(ctx, item); err != nil {
			return err
		}
		p.Warnings = append(p.Warnings, fmt.Sprintf("the step to skip, %s, is not among those to repeat", item))
	}
	return nil
}

func (p *planner) checkUnreached(ctx context.Context, item string) error {
	names := slices.Clone(p.sources)
	for i, c := range item {
		if c == ':' {
			names = append(names, item[:i])
		}
	}
	if err := p.readDefinitions(ctx, names); err != nil {
		return err
	}
	problem := "there is no such pipeline"
	for _, name := range names {
		if p.definitions[name] == nil {
			continue
		}
		steps := pgdb.Column(p.definitions[name].steps, nameOf)
		switch {
		case slices.ContainsFunc(steps, func(step string) bool { return p.skips(item, name, step) }):
			return nil
		case strings.HasPrefix(item, name+":"):
			problem = name + " has no such step; " + listSteps(steps)
		case !strings.Contains(item, ":"):
			problem = name + " has no such step; " + listSteps(steps) + "; for a step of another pipeline, write PIPELINE:STEP"
		}
	}
	return fmt.Errorf("%w: %w", jobsql.ErrBadFilter, validate.About("skip", fmt.Errorf("cannot skip %q: %s", clip.String(item, 200), problem)))
}
