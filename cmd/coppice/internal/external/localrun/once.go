package localrun

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/cmd/coppice/internal/external/workconfig"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/once"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/standing"
)

// onceWork returns the identity of the once-only work of a run that starts from the beginning, in the place of an earlier one. It is nil if the
// id of its tree will do.
//
// With a date or time param, the same command for the same value is the same work. A run with other params or variables only may be, and so may a
// worker's run of that period: one of the two could be a test, so neither is skipped for the other. Without such a param, only a run that
// starts over in the place of an unfinished one may be the same work as another.
func (r *Run) onceWork(ctx context.Context, earlier *record) (*standing.Identity, error) {
	if !slices.ContainsFunc(r.Steps, func(s *workconfig.Step) bool { return s.Job.Once }) {
		return nil, nil
	}
	if p, ok := params.Period(r.Params); ok {
		work := standing.Identity{Schedule: r.Name, Period: r.Values[p.Name], Run: standing.LocalRun + digest(r.identity(), r.params, r.env)}
		if r.Name == "" {
			work.Schedule = standing.LocalRun + digest(r.identity())
		}
		if slices.ContainsFunc(r.Params, params.Param.Required) {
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
