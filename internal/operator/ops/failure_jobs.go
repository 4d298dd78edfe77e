package ops

import (
	"cmp"
	"context"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// failureJobsFunc names the failure job that an action on a job and its descendants would start.
type failureJobsFunc func(ctx context.Context, db *pgdb.DB, id tree.ID) (*tree.FailurePreview, error)

func afterCancel(ctx context.Context, db *pgdb.DB, id tree.ID) (p *tree.FailurePreview, err error) {
	err = pgdb.Pipeline(ctx, db, pgdb.TxOptions{Plan: pgdb.CachedPlan}, func(tx pgdb.Tx) (err error) {
		p, err = onfailure.AfterRemoval(ctx, db, tx, []int64{int64(id)})
		return err
	})
	return p, err
}

func afterDeath(ctx context.Context, db *pgdb.DB, id tree.ID) (*tree.FailurePreview, error) {
	return onfailure.AfterDeaths(ctx, db, id)
}

func afterRescue(ctx context.Context, db *pgdb.DB, id tree.ID) (*tree.FailurePreview, error) {
	if dies, err := lease.DiesIfRescued(ctx, db, id); err != nil || !dies {
		return nil, err
	}
	return afterDeath(ctx, db, id)
}

// failingFunc counts the other jobs that fail because of an action on a job.
type failingFunc func(ctx context.Context, db *pgdb.DB, id tree.ID) (int64, error)

func failingWithRescue(ctx context.Context, db *pgdb.DB, id tree.ID) (int64, error) {
	if dies, err := lease.DiesIfRescued(ctx, db, id); err != nil || !dies {
		return 0, err
	}
	return onfailure.FailingWithDeath(ctx, db, id)
}

// EffectsOfSignal counts the other jobs that a planned signal would make fail, and names the failure job that it would start. st is the
// store of the step's node.
func EffectsOfSignal(ctx context.Context, st *store.Store, d storetype.Delivery, plan storetype.SignalReceipt) (int64, *tree.FailurePreview, error) {
	if !d.Reject || plan.Status != storetype.SignalDelivered {
		return 0, nil, nil
	}
	return effectsOfRejection(ctx, pgdb.Of(st), plan.JobID)
}

func effectsOfRejection(ctx context.Context, db *pgdb.DB, steps ...tree.ID) (failing int64, started *tree.FailurePreview, err error) {
	if failing, err = onfailure.FailingWithDeaths(ctx, db, steps); err != nil {
		return 0, nil, err
	}
	started, err = onfailure.AfterDeaths(ctx, db, steps...)
	return failing, started, err
}

// PlanTrigger returns the dry run of a trigger. st is the store of the schedule's node. An empty overlap means the schedule's.
// waiting is the result of [schedule.WaitingRunsOf].
func PlanTrigger(
	ctx context.Context, st *store.Store, s scheduletype.Schedule, overlap scheduletype.OverlapPolicy, waiting ...tree.ID,
) (view.ScheduleTrigger, error) {
	db := pgdb.Of(st)
	s.Overlap = cmp.Or(overlap, s.Overlap)
	runs, err := schedule.InProgress(ctx, db, s.Definition)
	for _, root := range waiting {
		runs = append(runs, scheduletype.Run{JobID: root})
	}
	plan := view.NewScheduleTrigger(s, runs, overlap)
	if err != nil || plan.Overlap != string(schedule.OverlapCancel) {
		return plan, err
	}
	roots := pgdb.Column(runs, func(r scheduletype.Run) int64 { return int64(r.JobID) })
	if plan.Undoing, err = schedule.CountUndoing(ctx, db, roots); err != nil {
		return plan, err
	}
	plan.FailureJobs, err = onfailure.AfterRemoval(ctx, db, db.Autocommit(), roots)
	return plan, err
}

// FailureJobsOfReaper names the failure jobs that start when a reaper purges dead letters and ends overdue jobs.
func (s *Session) FailureJobsOfReaper(ctx context.Context) (all *tree.FailurePreview, err error) {
	byNode, err := Each(ctx, s, func(node *Session) (*tree.FailurePreview, error) {
		return deadletter.FailureJobsOfReaper(ctx, node.db())
	})
	for _, p := range byNode {
		all = onfailure.Sum(all, p)
	}
	return all, err
}
