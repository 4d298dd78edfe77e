package ops

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store"
)

// BackfillDownstream returns the request for a backfill that also repeats what was built on it.
func BackfillDownstream(name string, o schedule.BackfillOptions) Rerun {
	r := Rerun{RerunSpec: bulk.RerunSpec{Schedule: name, Backfill: o, Pace: o.Pace}}
	r.Skip = schedule.SplitList(o.Skip)
	r.Backfill.Skip = ""
	r.Repeat = schedule.SplitList(o.Repeat)
	r.Backfill.Repeat = ""
	r.Allow = schedule.AllowOf(o.Allow)
	r.Backfill.Allow = ""
	return r
}

func (r Rerun) downstreamSpec() (bulk.RerunSpec, error) {
	r.Replace = false // a repair replaces runs by rules of its own
	spec, err := r.parse()
	return spec, cmp.Or(err, asInvalid(spec.CheckDownstream()))
}

// asInvalid makes an [*InvalidError] of store.ErrBadFilter, without its prefix, because the request may have no filter.
func asInvalid(err error) error {
	if errors.Is(err, store.ErrBadFilter) {
		return invalid(errors.New(strings.TrimPrefix(err.Error(), store.ErrBadFilter.Error()+": ")))
	}
	return err
}

// PlanDownstream plans a rerun or backfill that also repeats what was built on it, within the session's scope.
// Errors: [*InvalidError], and those of [store.Store.PlanDownstream].
func (s *Session) PlanDownstream(ctx context.Context, d Rerun) (*Plan[view.Downstream], error) {
	spec, err := d.downstreamSpec()
	if err == nil && spec.Where != nil {
		spec.Where, err = s.ResolveWhere(ctx, spec.Where)
	}
	if err == nil && spec.Where != nil {
		err = s.ReviewWhere(ctx, spec.Where, SearchSource(browse.Search{Queues: s.Scope}), false)
	}
	if err != nil {
		return nil, err
	}
	spec.Queues = s.Scope
	spec.Owner = s.Owner
	planned, err := bulk.PlanDownstream(ctx, s.db(), spec)
	if err != nil {
		return nil, asInvalid(err)
	}
	p := newPlan(s, view.NewDownstream(d.Schedule, planned), planned.Steps())
	p.Result.DryRun = s.DryRun
	p.Empty = len(planned.Runs) == 0
	p.InBulk = true
	p.checkShown = func(ctx context.Context) error { return planned.Recheck(ctx, s.db()) }
	p.bulkParts = func() []bulk.Part { return []bulk.Part{planned.Part} }
	return p, deadletter.CheckMatched(planned.Steps(), d.MaxSteps)
}
