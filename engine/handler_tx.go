package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/engine/internal/batcher"
	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/tree"
)

// A handler can end its attempt in a transaction of its own, with CompleteTx or FanOutTx. The worker does not control that
// transaction, and the handler may ignore an error, roll back, or lose the response to its commit. Two rules cover these cases:
//
//   - If the call fails, it makes the transaction fail, so the handler's writes cannot commit alone (endInTx).
//   - When the handler returns, the worker asks the database what has committed, instead of trusting the handler (concludeTx).

// txEnd is the end of an attempt that a handler has written in its transaction.
type txEnd struct {
	written *settle.Completion

	// The following fields are set only by FanOutTx.
	fanOut   *enqueue.PendingFanOut
	children *tree.Plan
}

// endInTx calls write with the job of ctx, and makes tx fail unless that succeeds. function and verb name the call in errors.
func endInTx(ctx context.Context, tx pgdb.Tx, function, verb string, write func(*JobInfo) (*txEnd, error)) error {
	var end *txEnd
	job := JobFrom(ctx)
	defer func() { // also if an encoder panics
		if end == nil && tx != nil {
			abortTx(ctx, tx, job)
		}
	}()
	if bridge.InBatch(ctx) {
		return fmt.Errorf("coppice: %s is %w", function, errInBatch)
	}
	if job == nil || job.runner == nil {
		return fmt.Errorf("coppice: there is no job to %s: the context is not that of a worker's handler", verb)
	}
	calls := job.txCalls()
	err := job.runner.checkTx(ctx, tx)
	repeated := err == nil && calls.madeIn(ctx, tx)
	if err == nil {
		end, err = write(job)
	}
	lost := errors.Is(err, ErrClaimLost)
	if lost && repeated { // the first call has ended the claim, and the abort brings it back, so this is an ordinary failure
		lost = false
		err = fmt.Errorf("a transaction can call CompleteTx or FanOutTx only once, and the first call has ended the attempt: %w", err)
	}
	if err != nil {
		err = fmt.Errorf("coppice: %s job %d in the transaction: %w", verb, job.ID, err)
	}
	calls.add(end, err)
	if lost {
		job.runner.held.Lose(job.runner.withoutEnded(ctx, job.fence)...)
	}
	return err
}

// abortTx makes a handler's transaction fail. job is nil outside a handler.
func abortTx(ctx context.Context, tx pgdb.Tx, job *JobInfo) {
	switch {
	case job == nil || job.runner == nil:
		pgdb.Abort(ctx, tx)
	case pgdb.InTestTx(job.runner.client.db):
		pgdb.AbortSavepoint(ctx, tx)
	default:
		pgdb.Abort(ctx, tx)
		job.runner.client.Wake(job.Queue) // a claim may have skipped a rescued job while the transaction had it locked
	}
}

// checkTx returns an error if the handler of ctx cannot end its attempt in tx.
func (w *workerEnv) checkTx(ctx context.Context, tx pgdb.Tx) error {
	if tx == nil {
		return errors.New("the transaction is nil")
	}
	if err := bridge.CompletionRefusal(ctx); err != nil {
		return err
	}
	return cluster.RequireNode(ctx, w.client.db, tx, w.client.node)
}

// explainTxError returns the error that a handler gets for a failed write in its transaction.
func (w *workerEnv) explainTxError(ctx context.Context, err error) error {
	if errors.Is(err, settle.ErrStale) {
		return ErrClaimLost
	}
	if cause := context.Cause(ctx); cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w: %w", cause, err) // the driver reports only ctx.Err()
	}
	return w.client.db.ExplainMissing(err)
}

// txCalls returns the attempt's record, which the first call creates.
func (j *JobInfo) txCalls() *txCalls {
	j.usedTx.Store(true)
	c, _ := j.runner.handlerTxs.LoadOrStore(j.fence, &txCalls{})
	return c.(*txCalls)
}

// withoutEnded returns the claims, which are gone from the database, without those that their handlers may have ended
// in a transaction.
func (w *workerEnv) withoutEnded(ctx context.Context, gone ...jobsql.Fence) []jobsql.Fence {
	return slices.DeleteFunc(gone, func(f jobsql.Fence) bool {
		c, ok := w.handlerTxs.Load(f)
		if !ok {
			return false
		}
		status, err := w.commits.status(ctx, c.(*txCalls), false)
		return status.Committed != nil || err != nil
	})
}

// concludeTx reports whether it has concluded an attempt that called CompleteTx or FanOutTx. If not, the attempt has failed.
func (r *runner) concludeTx(a *jobAttempt) bool {
	c := a.info.txCalls()
	defer r.handlerTxs.Delete(a.claim.Fence)
	done, err := r.awaitCommit(a, c)
	if err == nil && done.Committed == nil {
		if a.err == nil && a.skipped == "" {
			a.err, a.result = c.failure(), nil
		}
		return false
	}
	late := a.returned
	if a.panicked {
		late = a.err
	}
	if err == nil {
		a.err, a.panicked, a.result = nil, false, done.Committed.Result
	}
	if a.leave != nil {
		a.leave()
	}
	if err != nil { // if it did not commit, the job returns to its queue as an unknown claim, or when the lease expires
		r.held.Forget(a.claim.Fence)
		r.requestReconcile()
		r.fanOuts.abandoned.Add(1)
		r.reports.report(a, StatusUnknown)
		r.logs.job(slog.LevelWarn, "coppice: could not learn whether the handler's transaction committed", a.claim,
			slog.String("error", err.Error()))
		return true
	}
	if done.end.fanOut != nil {
		if late != nil {
			r.keepLateError(a, late, "fanned out")
		}
		r.fanOuts.committed(a, done.end)
		return true
	}
	if late != nil {
		r.keepLateError(a, late, "completed")
	}
	r.settler.OnWritten([]settle.Outcome{r.reports.observed(a, *done.Committed)}, done.Result)
	return true
}

// awaitCommit returns once one of the attempt's calls has committed, or none can. It waits for open transactions and for the
// database, except that a stopping worker gives up after a lease.
func (r *runner) awaitCommit(a *jobAttempt, c *txCalls) (txStatus, error) {
	began := r.sinceStart()
	for try := 0; ; try++ {
		overdue := r.sinceStart()-began > r.config.Lease // before the try, which fails if the process is frozen during it
		ctx, cancel := context.WithTimeout(r.fanOuts.ctx, r.config.callTimeout(try))
		done, err := r.commits.status(ctx, c, true)
		cancel()
		waited := r.sinceStart() - began
		switch {
		case err == nil && !done.Open:
			return done, nil
		case err == nil:
			err = errors.New("it is still open")
			if waited > r.config.Lease/2 {
				r.logs.warnOnce(a.info, "coppice: a handler returned without ending the transaction in which it completed its job or fanned out")
			}
		case pgdb.IsRejected(err) || pgdb.IsPermissionDenied(err):
			return done, err
		default:
			r.client.db.ResetAfterTimeout(err)
		}
		if r.stopping.Load() && (overdue || r.fanOuts.ctx.Err() != nil || pgdb.IsPoolClosed(err)) {
			return done, err
		}
		time.Sleep(backoff.Delay(5*time.Millisecond, time.Second, try)) // back off
	}
}

// txCalls records an attempt's calls of CompleteTx and FanOutTx. At most one of them commits.
type txCalls struct {
	mu      sync.Mutex // protects following fields
	written []*txEnd
	lastErr error // of the latest call
}

// add records the result of a call.
func (c *txCalls) add(done *txEnd, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lastErr = err; done != nil {
		c.written = append(c.written, done)
	}
}

// madeIn reports whether an earlier call has succeeded in tx. It asks the database only if there was such a call in any transaction.
func (c *txCalls) madeIn(ctx context.Context, tx pgdb.Tx) bool {
	c.mu.Lock()
	written := c.written
	c.mu.Unlock()
	if len(written) == 0 {
		return false
	}
	id, _ := pgdb.IDOf(ctx, tx) // if this fails, so does the call
	return slices.ContainsFunc(written, func(e *txEnd) bool { return e.written.TxID() == id })
}

var (
	errNotCommitted       = errors.New("the handler returned nil, but the transaction in which it completed the job did not commit")
	errFanOutNotCommitted = errors.New("the handler returned nil, but the transaction in which it fanned out did not commit")
)

// failure returns the error of an attempt that returned nil although none of its calls committed.
func (c *txCalls) failure() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lastErr != nil {
		return c.lastErr
	}
	if n := len(c.written); n > 0 && c.written[n-1].fanOut != nil {
		return errFanOutNotCommitted
	}
	return errNotCommitted
}

// commitChecker learns whether the transactions in which handlers ended their attempts have committed. It combines the
// lookups of a worker's attempts.
type commitChecker struct {
	lookups batcher.Batcher[settle.TxLookup, settle.TxStatus]
}

// newCommitChecker returns a commitChecker. Its first lookup also deletes the wake-ups that crashed workers have left.
func newCommitChecker(db *pgdb.DB) *commitChecker {
	var purged atomic.Bool
	return &commitChecker{lookups: batcher.Batcher[settle.TxLookup, settle.TxStatus]{
		Name: "look up the handler's transaction", MaxRows: 1000, MaxWait: batcher.DefaultMaxWait, Disabled: db.PoolHasPrepareHook(),
		Size: func(settle.TxLookup) (rows, bytes int) { return 1, 0 },
		Exec: func(ctx context.Context, lookups []settle.TxLookup) ([]settle.TxStatus, error) {
			return settle.LookUpTxs(ctx, db, lookups, !purged.Swap(true))
		},
	}}
}

// txStatus is what became of an attempt's calls.
type txStatus struct {
	settle.TxStatus
	end *txEnd // the one that has committed, if any
}

// status returns the status of the call that committed, if any, or else whether one still may. final is that of
// [settle.TxLookup].
func (k *commitChecker) status(ctx context.Context, c *txCalls, final bool) (txStatus, error) {
	c.mu.Lock()
	written := c.written
	c.mu.Unlock()
	open := false
	for _, w := range slices.Backward(written) { // of several in one transaction, only the last can have taken effect
		status, err := k.lookups.Do(ctx, settle.TxLookup{Completion: w.written, Final: final})
		if err != nil || status.Committed != nil {
			return txStatus{status, w}, err
		}
		open = open || status.Open
	}
	return txStatus{TxStatus: settle.TxStatus{Open: open}}, nil
}
