package ops

import (
	"context"
	"errors"
	"slices"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// JobChange is a request for an action on live jobs, without its selection.
type JobChange struct {
	JobAction

	Scope    store.Scope
	Priority int                  // if the action takes one
	To       storetype.MoveTarget // of a move
	Pace     float64              // of a bulk operation, in jobs per second; zero: no limit
}

// refusesParents reports whether the change would end jobs without their descendants.
func (r JobChange) refusesParents() bool {
	return r.Destructive && !r.JobOnly && r.Scope == store.ScopeJob
}

// PlanJob plans an action on one job, branch or tree. Errors: [*store.NotLiveError], [*storetype.HasChildrenError].
func (s *Session) PlanJob(ctx context.Context, r JobChange, id tree.ID) (*Plan[view.JobAction], error) {
	return planNodes(ctx, s, []tree.ID{id}, nil, func(node *Session, _ []tree.ID) (*Plan[view.JobAction], error) {
		return node.planJob(ctx, r, id)
	})
}

func (s *Session) planJob(ctx context.Context, r JobChange, id tree.ID) (*Plan[view.JobAction], error) {
	reach, err := s.Store.Reach(ctx, id, r.Scope)
	if err != nil {
		return nil, err
	}
	if r.refusesParents() && reach.Waiting > 0 {
		job, err := s.Store.Job(ctx, id)
		if err != nil {
			return nil, err
		}
		if job.Pending > 0 {
			return nil, &storetype.HasChildrenError{ID: id, Children: job.Pending}
		}
	}
	p := newPlan(s, view.NewJobAction(r.Name, id, r.Scope, reach, s.DryRun), 1)
	cancelsPart := r.Bulk == store.BulkCancel && r.Scope != store.ScopeTree
	switch {
	case cancelsPart && id == reach.RootID: // no finalizer is above it, and planning the search would cost more than the cancellation
		p.Result.Above.First = []control.FinalizerAbove{}
	case cancelsPart, r.Bulk == store.BulkMove, r.Bulk == store.BulkRelease:
		spec := bulk.JobBulkSpec{Kind: r.Bulk, Scope: r.Scope, IDs: []tree.ID{id}, To: r.To}
		if err := spec.Check(); err != nil {
			return nil, invalid(err)
		}
		counts, err := bulk.CountJobBulk(ctx, pgdb.Of(s.Store), spec)
		if err != nil {
			return nil, err
		}
		p.Result.Above, p.Result.FailureJobsLeft, p.Result.Lifts = counts.Above, counts.FailureJobsLeft, counts.Lifts
		p.Result.Pipelines = counts.Pipelines
		p.Result.Findings = counts.Findings
	}
	if r.Bulk == store.BulkCancel {
		if err := s.planCancelledNeeds(ctx, &p.Result); err != nil {
			return nil, err
		}
	}
	if r.failing != nil && r.Scope != store.ScopeTree {
		if p.Result.Failing, err = r.failing(ctx, s.db(), id); err != nil {
			return nil, err
		}
	}
	if r.failureJobs != nil {
		if r.Scope == store.ScopeTree {
			id = reach.RootID
		}
		if p.Result.FailureJobs, err = r.failureJobs(ctx, s.db(), id); err != nil {
			return nil, err
		}
	}
	p.change = func(ctx context.Context) error { return r.apply(ctx, s, r, p) }
	p.noteApplied = func(r view.JobAction, err error) error { return withApplied(err, r.Changed, "job", "changed") }
	return p, nil
}

// ParentsError refuses to end a selection of jobs without their live children.
type ParentsError struct{ Parents int64 }

func (e *ParentsError) Error() string {
	return human.Inflect(e.Parents, "selected job has", "selected jobs have") + " live children"
}

// PlanJobs plans a bulk operation on ids, or on a filter from [Session.JobFilter]. Errors: [store.ErrAllJobs], [*InvalidError],
// [*ParentsError].
func (s *Session) PlanJobs(ctx context.Context, r JobChange, ids []tree.ID, f storetype.JobFilter) (*Plan[view.JobBulk], error) {
	spec := bulk.JobBulkSpec{Kind: r.Bulk, Scope: r.Scope, Priority: r.Priority, To: r.To, Pace: r.Pace, IDs: ids, Filter: f, Owner: s.Owner}
	if err := spec.Check(); errors.Is(err, store.ErrAllJobs) {
		return nil, err
	} else if err != nil {
		return nil, invalid(err)
	}
	s.skipsDownNodes = s.AcceptsPartial && !r.Destructive
	within := slices.Concat(ids, pgdb.SliceOf(f.RootID))
	p, err := planNodes(ctx, s, within, (*view.JobBulk).Add, func(node *Session, own []tree.ID) (*Plan[view.JobBulk], error) {
		if len(ids) == 0 {
			own = nil
		}
		return node.planJobs(ctx, spec, own)
	})
	if err == nil {
		err = s.reviewLive(ctx, f, r.Scope)
	}
	if err == nil && len(ids) == 0 {
		err = p.noteShown(ctx, s.liveMatches(f))
	}
	if err == nil && r.refusesParents() && p.Result.Parents > 0 {
		return nil, &ParentsError{p.Result.Parents}
	}
	return p, err
}

func (s *Session) planJobs(ctx context.Context, spec bulk.JobBulkSpec, ids []tree.ID) (*Plan[view.JobBulk], error) {
	spec.IDs = ids
	counts, err := bulk.CountJobBulk(ctx, pgdb.Of(s.Store), spec)
	if err != nil {
		return nil, err
	}
	p := newPlan(s, view.NewJobBulk(spec, counts, s.DryRun), counts.Matched)
	p.Empty, p.InBulk = counts.Matched == 0, true
	p.bulkParts = func() []bulk.Part {
		spec.MaxMatched = s.MaxMatched
		if len(ids) == 0 {
			spec.Filter.CreatedBefore = s.before(spec.Filter.CreatedBefore)
		}
		return p.asBulkParts(bulk.Spec{}, &spec)
	}
	return p, nil
}
