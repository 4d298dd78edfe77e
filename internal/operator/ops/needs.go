package ops

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	records "github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Waits reads the needs on the session's node, within its scope.
func (s *Session) Waits() waits.Reader { return waits.Reader{DB: s.db(), Queues: s.Scope} }

// AddJobNeeds adds what a job needs and blocks, if it belongs to a schedule's run.
func (s *Session) AddJobNeeds(ctx context.Context, job *view.Job) (err error) {
	if waits.InRun(job.Meta) {
		job.Needs, err = s.Waits().Job(ctx, job.ID, job.Tree)
	}
	return err
}

// AddTreeNeeds adds the steps of a run that wait for needs, are outdated, have waivers or block other runs.
func (s *Session) AddTreeNeeds(ctx context.Context, t *view.TreeDetail) (err error) {
	t.Needs, err = s.Waits().NotableSteps(ctx, t.Tree, func(step tree.StepNeeds) bool { return t.Job.ID == t.Tree || t.Job.ID == step.Job })
	return err
}

// addGridNeeds runs on the home node.
func (s *Session) addGridNeeds(ctx context.Context, grid *view.RunGrid, queues []string) error {
	if grid.Schedule == "" {
		return nil
	}
	marks, err := needs.ReadMarks(ctx, s.db(), grid.Schedule)
	if err != nil {
		return err
	}
	roots := view.List(grid.Runs, func(r view.GridRun) tree.ID { return r.Job })
	notes, err := needs.ReadNotes(ctx, s.db(), roots)
	if err != nil {
		return err
	}
	steps, err := waits.Reader{DB: s.db(), Queues: queues}.Runs(ctx, roots, waits.Cells)
	grid.AddNeeds(marks, notes, steps)
	return err
}

// blockedByDead counts the steps that wait for the dead letters of a filter. Few dead letters block any, so it tests only those.
func (s *Session) blockedByDead(ctx context.Context, f deadletter.DeadFilter) (*tree.Blocks, error) {
	if s.Dismissed {
		return nil, nil
	}
	return s.Waits().Blocks(ctx, true, func(refs []tree.StepRef) ([]tree.StepRef, error) {
		if listed := pgdb.SetOf(f.IDs); f.IDs != nil {
			refs = slices.DeleteFunc(refs, func(ref tree.StepRef) bool { return !listed[ref.Job] })
		}
		matched := map[tree.ID]bool{}
		for chunk := range slices.Chunk(refs, dlq.MaxPage) {
			f.All = false
			f.IDs = view.List(chunk, func(ref tree.StepRef) tree.ID { return ref.Job })
			entries, _, err := deadletter.List(ctx, s.db(), f, deadletter.Page{Limit: dlq.MaxPage})
			if err != nil {
				return nil, err
			}
			for _, e := range entries {
				matched[e.ID] = true
			}
		}
		return slices.DeleteFunc(refs, func(ref tree.StepRef) bool { return !matched[ref.Job] }), nil
	})
}

// planCancelledNeeds adds to the plan of a cancellation what becomes of the steps that wait for the selected step or run.
func (s *Session) planCancelledNeeds(ctx context.Context, a *view.JobAction) error {
	var runs map[tree.ID]records.Run
	err := pgdb.Pipeline(ctx, s.db(), pgdb.TxOptions{Plan: pgdb.CachedPlan}, func(tx pgdb.Tx) (err error) {
		runs, err = records.OfTrees(ctx, s.db(), tx, []tree.ID{a.Tree})
		return err
	})
	if err != nil || len(runs) == 0 {
		return err
	}
	isWhole := a.Scope == store.ScopeTree || a.Job == a.Tree
	if isWhole {
		if a.RevertsTo, err = standing.RevertsTo(ctx, s.db(), a.Tree); err != nil {
			return err
		}
	}
	waiting, err := s.Waits().BlockedBy(ctx, func(ref tree.StepRef) bool { return ref.Job == a.Job || (ref.Tree == a.Tree && isWhole) })
	if a.RevertsTo != 0 {
		a.Unblocks = waiting
	} else {
		a.Blocks = waiting
	}
	return err
}

// BlockedByPeriods counts the steps that wait for a list of a schedule's periods, which may be empty.
func (s *Session) BlockedByPeriods(ctx context.Context, of scheduletype.Schedule, periods []string) (*tree.Blocks, error) {
	if len(periods) == 0 {
		return nil, nil
	}
	contains, err := schedule.ParsePeriods(ctx, s.db(), of.Name, periods)
	if err != nil {
		return nil, err
	}
	return s.Waits().BlockedBy(ctx, func(ref tree.StepRef) bool {
		return ref.Schedule == of.Name && contains(records.Named(records.KindOf(of.Params), ref.Period).Start)
	})
}

// WarnOfDelete says what would be lost, or wait in vain, if a schedule were deleted.
func (s *Session) WarnOfDelete(ctx context.Context, name string) (warnings []string, err error) {
	if warnings, err = s.warnOfPipelineDelete(ctx, name); err != nil {
		return nil, err
	}
	_, neededBy, err := s.Waits().Declared(ctx, name)
	if err != nil {
		return nil, err
	}
	if neededBy != nil {
		names := slices.Compact(view.List(neededBy, func(n tree.ScheduleNeed) string { return n.Schedule }))
		warnings = append(warnings, fmt.Sprintf("%s is needed by %s, whose runs will wait until you waive or remove those needs", name, summary.FirstNames(names)))
	}
	blocks, err := s.Waits().BlockedBy(ctx, func(ref tree.StepRef) bool { return ref.Schedule == name })
	if blocks != nil {
		warnings = append(warnings, name+" now blocks "+blocks.Text)
	}
	return warnings, err
}
