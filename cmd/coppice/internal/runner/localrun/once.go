package localrun

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/once"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// onceWork returns the identity of the once-only work of a run that starts from the beginning, in the place of an earlier one. It is nil if the
// id of its tree will do.
//
// With a date or time param, the same command for the same value is the same work. A run with other params or variables only may be, and so may a
// worker's run of that period: one of the two could be a test, so neither is skipped for the other. Without such a param, only a run that
// starts over in the place of an unfinished one may be the same work as another.
func (r *Run) onceWork(ctx context.Context, earlier *record) (*standing.Identity, error) {
	if !slices.ContainsFunc(r.Steps, (*workconfig.Step).HasOnce) {
		return nil, nil
	}
	if p, ok := params.Period(r.Params); ok {
		work := standing.Identity{Schedule: r.Name, Period: r.Values[p.Name], Run: standing.LocalRun + digest(r.identity(), r.params, r.env)}
		if r.Name == "" {
			work.Schedule = standing.LocalRun + digest(r.identity())
		}
		if slices.ContainsFunc(r.Params, scheduletype.Param.Required) {
			work.Period += " " + standing.Schedule{Params: r.Params}.RequiredArgs(payload.Cipher{}, "", encode(r.Values)).Hash()
		}
		if earlier.Tree == 0 || earlier.Finished || earlier.Once != nil {
			return &work, nil
		}
	}
	if earlier.Tree == 0 {
		return nil, nil
	}
	after := "after tree " + earlier.Tree.String()
	if earlier.Finished { // it is new work, although it counts as a rerun if that tree's dead letters stay
		return &standing.Identity{Period: after, Run: standing.LocalRun}, nil
	}
	work, err := once.IdentityOf(ctx, r.db, earlier.Tree)
	work.Run = standing.LocalRun + after
	return &work, err
}

// checkOnceResults refuses a tree in which a step would run without the result of a once-only step, because that work has happened and its
// result has expired.
func (r *Run) checkOnceResults(ctx context.Context, tx pgdb.Tx, p once.Prospect) error {
	var steps []string
	for _, s := range r.Steps {
		mayBeSkipped := s.HasOnce() && !r.isDone(s) && !slices.Contains(r.RepeatOnce, s.Name)
		if mayBeSkipped && (s.ReadsOnce() || !s.Optional && r.nextAfter(s.Name) != "") {
			steps = append(steps, s.Name)
		}
	}
	if len(steps) == 0 || r.Allow.Has(tree.FindingAbsentInput) {
		return nil
	}
	p.Steps = steps
	answers, err := once.Foresee(ctx, r.db, tx, p)
	if err != nil {
		return err
	}
	for i, a := range answers {
		if r.Step(steps[i]).Steps != nil {
			if a.Rows.ResultsLost {
				return fmt.Errorf("the rows of %s would go on without the results of their once-only steps (expired); "+
					"add --allow absent_input if later steps can do without them", steps[i])
			}
		} else if a.ResultLost || (a.Verdict == once.Run && a.Rows.ResultsLost) {
			return fmt.Errorf("%s would run without the result of the once-only step %s (expired); add --allow absent_input if it can do without it",
				r.nextAfter(steps[i]), steps[i])
		}
	}
	return nil
}

// nextAfter returns the name of a step that depends on another and has yet to run, or "" if there is none.
func (r *Run) nextAfter(step string) string {
	for _, s := range r.Steps {
		if slices.Contains(s.Job.After, step) && !r.isDone(s) {
			return s.Name
		}
	}
	return ""
}

func (r *Run) isDone(s *workconfig.Step) bool { return r.record.Steps[s.Name].Done != 0 }
