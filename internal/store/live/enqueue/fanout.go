package enqueue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/tree"
)

// A batch of fan-outs should end at about these sums of [FanOutRequest.Size].
const (
	MaxBatchJobs  = 2_000
	MaxBatchBytes = chunkBytes
)

// FanOutRequest is one fan-out of a batch.
type FanOutRequest struct {
	Fence jobsql.Fence // the parent's claim
	Plan  *tree.Plan   // its children
	// Progress is recorded with the fan-out, which saves a transaction and a version of the parent's row. It may be nil.
	Progress *Progress
	Page     *Page // nil: the job is not paged
}

// Progress is the progress of a job that fans out.
type Progress struct {
	Fraction   float32 // 0 to 1; a page has none
	Checkpoint []byte  // JSON, as it is stored; nil keeps the previous one
}

// Size returns the number of jobs that the fan-out writes, including the parent, and the size of the children's text.
func (r FanOutRequest) Size() (jobs, bytes int) { return 1 + len(r.Plan.Specs), planBytes(r.Plan) }

// IsSmall reports whether the fan-out is quick enough to write that others may wait for it.
func (r FanOutRequest) IsSmall() bool {
	return len(r.Plan.Specs) < minCopyRows && planBytes(r.Plan) <= MaxBatchBytes/8
}

// parent returns the request's job, for a new try.
func (r FanOutRequest) parent() *parentJob {
	children := &insertion{plan: r.Plan, link: &parentLink{parent: int64(r.Fence.ID)}, omitsDead: r.Page != nil}
	return &parentJob{fence: r.Fence, progress: r.Progress, page: r.Page, insertion: children}
}

// FanOutResult is the result of [FanOut].
type FanOutResult struct {
	// Lost is set if nothing was written because the worker no longer has the claim.
	Lost bool
	// Stopped is set if nothing was written because the job was asked to stop or is in a once-only effect. Settle it as
	// [settle.Stopped].
	Stopped bool
	// Made is how many children were inserted.
	Made int
	// Found is how many children existed already, by their keys.
	Found int
	// Woken lists the queues to wake, unsorted: the children's, and the parent's if it has a group or limit or nothing
	// to wait for.
	Woken []string
	// Refusal is why nothing was written for a request of a batch. A fan-out that is written alone returns it as its error.
	Refusal error
}

// ErrNoNewChild is returned if a finalizer's last attempt fans out without creating a child.
var ErrNoNewChild = errors.New("no child of it is new, and that costs an attempt, of which none is left; " +
	"return a result when there is nothing more to do")

// FanOut ends an attempt by giving its job children. In one transaction, it inserts the children and makes the job wait
// for them, in a new round with its attempts reset. Without children the job is ready immediately; a finalizer's
// attempts are then not reset, so that it cannot loop forever (see noProgress). A child with the key of a current or former child is not
// created again. With plan.SealBy, the job stays open to more children until it is sealed.
//
// After these errors, nothing was written and the claim is still valid: [*storetype.DeadChildError], [*storetype.DuplicateError] for a held
// dedup key, and [ErrNoNewChild].
//
// Locks: ancestors that expect the signal of a new step; the job's row; the new rows, which have higher ids, and their
// unique keys in ascending order.
func FanOut(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, f jobsql.Fence, plan *tree.Plan) (*FanOutResult, error) {
	return FanOutRequest{Fence: f, Plan: plan}.Write(ctx, db, worker)
}

// Write is [FanOut] for a request.
func (r FanOutRequest) Write(ctx context.Context, db *pgdb.DB, worker tree.WorkerID) (*FanOutResult, error) {
	results, err := fanOuts(ctx, db, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, lockParentsSQL, worker, []FanOutRequest{r})
	if err != nil {
		return nil, err
	}
	out := cmp.Or(results[0], &FanOutResult{Lost: true})
	if out.Refusal != nil {
		return nil, out.Refusal
	}
	return out, nil
}

// batchLockWait limits a batch's wait for a dedup key or an ancestor. It outlasts another batch that has the same keys, and
// ends before the server would report a deadlock with a caller's transaction.
const batchLockWait = `set_config('lock_timeout', '250ms', true)`

// FanOutBatch is [FanOut] for many jobs of one worker, in one transaction, as if in sequence. A nil result means that nothing
// was written for that request, which is left to FanOut: its job is locked, its claim is lost, or the batch has given up
// waiting for a lock.
func FanOutBatch(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, requests []FanOutRequest) ([]*FanOutResult, error) {
	o := pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}
	if slices.ContainsFunc(requests, func(r FanOutRequest) bool { return hasDedupKeys(r.Plan) || signals.HasSteps(r.Plan) }) {
		o = pgdb.TxOptions{Set: batchLockWait}
	}
	results, err := fanOuts(ctx, db, o, lockFreeParentsSQL, worker, requests)
	if leftToEach(err) {
		return make([]*FanOutResult, len(requests)), nil
	}
	return results, err
}

// fanOuts writes fan-outs in one transaction. lock is a statement of lockParentsText.
func fanOuts(
	ctx context.Context, db *pgdb.DB, o pgdb.TxOptions, lock string, worker tree.WorkerID, requests []FanOutRequest,
) (results []*FanOutResult, err error) {
	requests = slices.Clone(requests)
	for i := range requests {
		if requests[i].Plan, err = db.Cipher().EncryptPlan(requests[i].Plan); err != nil {
			return nil, err
		}
	}
	var parents []*parentJob
	var early signals.Effects
	o.Plan = pgdb.CachedPlan
	err = pgdb.Pipeline(ctx, db, o, func(tx pgdb.Tx) (err error) {
		parents = pgdb.Column(requests, FanOutRequest.parent)
		early, err = writeFanOuts(ctx, db, tx, lock, worker, parents)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("fan out from job %d: %w", requests[0].Fence.ID, err)
	}
	woken := early.Finish(ctx, db).Woken
	return pgdb.Column(parents, func(p *parentJob) *FanOutResult { return p.result(woken) }), nil
}

// writeFanOuts locks the parents and allocates ids in one round trip. The writes follow in another, because children take their
// root, hold, subject and limit from the locked rows. It returns the effects of the signals that were kept for new steps.
func writeFanOuts(
	ctx context.Context, db *pgdb.DB, tx pgdb.Tx, lock string, worker tree.WorkerID, parents []*parentJob,
) (none signals.Effects, _ error) {
	expecting, err := signals.LockExpecting(ctx, db, tx, pgdb.Column(parents, (*parentJob).children)...)
	if err != nil {
		return none, err
	}
	if err := lockParents(ctx, db, tx, lock, worker, parents); err != nil {
		return none, err
	}
	// COPY allocates its own ids.
	if err := allocateIDs(ctx, db, tx, insertions(parents, func(p *parentJob) bool { return len(p.plan.Specs) < minCopyRows })); err != nil {
		return none, err
	}
	if err := pgdb.Flush(ctx, tx); err != nil {
		return none, err
	}
	if err := omitExisting(ctx, db, tx, false, insertions(parents, func(p *parentJob) bool { return p.accepted() && p.isFinalizer() })...); err != nil {
		return none, err
	}
	if err := insertChildren(ctx, db, tx, insertions(parents, (*parentJob).accepted)...); err != nil {
		return none, err
	}
	var written []*parentJob
	for _, p := range parents {
		if p.accepted() && p.noProgress() && p.lastAttempt {
			p.refusal = ErrNoNewChild
		}
		if p.refused() {
			p.refusal = explainDuplicate(ctx, db, tx, p.fence.ID, p.refusal)
		} else if p.accepted() {
			written = append(written, p)
		}
	}
	if len(written) == 0 {
		return none, nil
	}
	if err := suspendParents(ctx, db, tx, written); err != nil {
		return none, err
	}
	if err := recordPages(ctx, db, tx, written); err != nil {
		return none, err
	}
	early, err := finishChildren(ctx, db, tx, expecting, insertions(parents, (*parentJob).accepted)...)
	if err != nil {
		return none, err
	}
	return early, callFanOutHook(ctx, db, tx, parents)
}

// insertions returns the children of the parents that match.
func insertions(parents []*parentJob, match func(*parentJob) bool) (batch []*insertion) {
	for _, p := range parents {
		if match(p) {
			batch = append(batch, p.insertion)
		}
	}
	return batch
}
