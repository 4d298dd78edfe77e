package enqueue

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// A batch of fan-outs should end at about these sums of [FanOutRequest.Size].
const (
	MaxBatchJobs  = 2_000
	MaxBatchBytes = chunkBytes
)

// maxBatchedBytes bounds the text of a fan-out that shares its transaction.
const maxBatchedBytes = MaxBatchBytes / 8

// FanOutRequest is one fan-out of a batch.
type FanOutRequest struct {
	Fence jobsql.Fence // the parent's claim
	Plan  *tree.Plan   // its children
}

// Size returns the number of jobs that the fan-out writes, including the parent, and the size of the children's text.
func (r FanOutRequest) Size() (jobs, bytes int) {
	for i := range r.Plan.Specs {
		bytes += specBytes(&r.Plan.Specs[i])
	}
	return 1 + len(r.Plan.Specs), bytes
}

// CanBatch reports whether a fan-out is small and depends on no row but its parent's. It then has no dedup keys and no steps
// that wait for signals, and if the parent is a finalizer, no child keys, which earlier children may have.
func CanBatch(plan *tree.Plan, finalizer bool) bool {
	if len(plan.Specs) >= minCopyRows {
		return false
	}
	bytes := 0
	for i := range plan.Specs {
		s := &plan.Specs[i]
		if s.DedupKey != "" || s.Kind == tree.SignalKind || finalizer && s.Parent < 0 && s.ChildKey != "" {
			return false
		}
		bytes += specBytes(s)
	}
	return bytes <= maxBatchedBytes
}

// FanOutBatch is [FanOut] for many jobs of one worker, in one transaction of two round trips. It waits for no row. A nil
// result means that nothing was written for that request, which is left to FanOut: its job is locked, its claim is lost,
// it must be refused, or [CanBatch] rules it out.
func FanOutBatch(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, requests []FanOutRequest) (results []*FanOutResult, err error) {
	requests = slices.Clone(requests)
	for i := range requests {
		if requests[i].Plan, err = db.Cipher().EncryptPlan(requests[i].Plan); err != nil {
			return nil, err
		}
	}
	if results, err = fanOutBatch(ctx, db, worker, requests); err != nil {
		return nil, fmt.Errorf("fan out from job %d: %w", requests[0].Fence.ID, err)
	}
	return results, nil
}

// fanOutBatch first locks the parents and allocates ids. The writes follow in a second round trip, because children take
// their root, hold, subject and limit from the locked rows.
func fanOutBatch(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, requests []FanOutRequest) ([]*FanOutResult, error) {
	parents, children := make([]*parentJob, len(requests)), 0
	for i, r := range requests {
		parents[i] = newParentJob(r.Fence, r.Plan)
		children += len(r.Plan.Specs)
	}
	var ids []int64
	allocate := pgdb.Step{SQL: db.SQL(allocateIDsSQL), Args: []any{int32(children)}, Rows: pgdb.ScanRow((*pgtype.FlatArray[int64])(&ids))}
	var written map[tree.ID]*parentJob
	o := pgdb.TxOptions{Plan: pgdb.CachedPlan, Retry: pgdb.RetryLockTimeouts, Then: func() []pgdb.Step {
		written = make(map[tree.ID]*parentJob, len(parents))
		accepted := make([]*parentJob, 0, len(parents))
		for _, p := range parents {
			refused := p.noProgress() && p.lastAttempt || checkDependents(p.plan, &p.link) != nil
			if p.locked && !p.stopped && !refused && CanBatch(p.plan, p.isFinalizer()) && written[p.fence.ID] == nil {
				written[p.fence.ID], accepted = p, append(accepted, p)
			}
		}
		if len(accepted) == 0 {
			return nil
		}
		return append(insertSteps(db, accepted, ids), suspendParents(db, accepted)...)
	}}
	if err := db.Batch(ctx, o, lockParents(db, lockFreeParentsSQL, worker, parents), allocate); err != nil {
		return nil, err
	}
	return pgdb.Column(parents, func(p *parentJob) *FanOutResult {
		switch {
		case written[p.fence.ID] == p:
			return p.result()
		case p.locked && p.stopped:
			return &FanOutResult{Stopped: true}
		}
		return nil
	}), nil
}

// insertSteps returns the steps that insert the children of locked jobs: one statement for all, and one for each parent
// that a bulk operation has restored.
func insertSteps(db *pgdb.DB, parents []*parentJob, ids []int64) []pgdb.Step {
	var jobs []newJob
	var assignments []pgdb.Step
	for _, p := range parents {
		own := ids[:len(p.plan.Specs)]
		ids = ids[len(own):]
		jobs = appendJobs(jobs, p.plan, indexes(p.plan), own, &p.link)
		if p.link.bulk != 0 {
			assignments = append(assignments, pgdb.Step{SQL: db.SQL(assignToBulkSQL), Args: []any{p.link.bulk, own}})
		}
	}
	return append([]pgdb.Step{{SQL: db.SQL(insertPreallocatedSQL), Args: arrayArgs(jobs)}}, assignments...)
}
