package engine

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/tree"
)

// FanOutTx gives the handler's job children in tx, so that they and the transaction's other writes exist together or not at
// all. Use it if you write rows of your own for the children, such as a mark on each order that has a job. With [FanOut], a crash after
// your commit would leave marked rows without jobs. To walk a table without writing to it, use [Paged].
//
// The commit has the effect of FanOut, whose rules for rounds apply: the job waits for its children, and then its
// [Finalize] handler runs. The commit also wakes the workers. But a child with the tree.Key of an earlier one is invalid, since
// its row would be marked without getting a job. The transaction has the rules of [CompleteTx]:
//
//   - ctx must be the handler's context or derived from it, and tx must be on the worker's database. In a cluster, begin tx
//     on job.Client().Store().Pool(), or the error is [ErrWrongNode].
//   - Any error fails the whole transaction, including its savepoints, so that it cannot commit even if the error is ignored.
//     The handler may try again in a new one.
//   - Call it last, once, and then commit. The job is locked in between, so it cannot be rescued or cancelled. If the
//     transaction is idle for [WorkerConfig.Lease], the server rolls it back and closes its connection.
//   - When the handler returns, the worker asks the database whether the fan-out committed. If so, the handler's result is
//     discarded, and its error becomes a dead letter of its own. If not, its error applies as usual, and nil fails the attempt.
//
// Return right after the commit. The children and the job's next round do not wait for the handler, and that round may end ctx.
//
// Errors: [ErrClaimLost] if this worker no longer owns the job, or has already ended the attempt; a [*StopError] if the job was
// asked to stop; [*DeadChildError] or [*DuplicateError]; the error of a [Hooks.BeforeInsert]; the cause of ctx ending; a
// database error. It also fails within a [Once] effect. If the children are invalid, returning the error makes the job a dead
// letter with tree.ReasonBadFanOut.
func FanOutTx(ctx context.Context, tx pgx.Tx, children ...*tree.Node) error {
	if tx == nil {
		return fanOutTx(ctx, nil, children)
	}
	return fanOutTx(ctx, pgdb.PgxTx(tx), children)
}

// FanOutSQLTx is like [FanOutTx] for a database/sql transaction, with any PostgreSQL driver.
func FanOutSQLTx(ctx context.Context, tx *sql.Tx, children ...*tree.Node) error {
	if tx == nil {
		return fanOutTx(ctx, nil, children)
	}
	return fanOutTx(ctx, pgdb.SQLTx(tx), children)
}

func fanOutTx(ctx context.Context, tx pgdb.Tx, children []*tree.Node) error {
	return endInTx(ctx, tx, "FanOutTx", "fan out from", func(j *JobInfo) (*txEnd, error) {
		if err := j.undecrypted.err(); err != nil { // the children could be based on incomplete input
			return nil, err
		}
		if j.isPaged() {
			return nil, &badFanOutError{Err: errPagedFanOut}
		}
		plan, err := tree.NewFanOut(children...)
		if err != nil {
			return nil, &badFanOutError{Err: j.cipher().RedactPlanError(err)}
		}
		w := j.runner.fanOuts
		call, err := w.client.beginFanOut(ctx, j, plan, true)
		if err != nil {
			return nil, err
		}
		end, err := w.writeInTx(ctx, tx, j.attempt, plan)
		if err != nil {
			call.end(nil, Streamed{ID: j.ID}, err)
			return nil, err
		}
		call.end(nil, Streamed{ID: j.ID, Made: end.fanOut.Made, Found: end.fanOut.Found}, nil)
		w.client.commits.Watch(end.written.TxID(), end.fanOut.Woken)
		return end, nil
	})
}

// writeInTx writes an attempt's fan-out in its handler's transaction.
func (w *fanOutWriter) writeInTx(ctx context.Context, tx pgdb.Tx, a *jobAttempt, plan *tree.Plan) (*txEnd, error) {
	a.expectLog(ctx)
	written, err := settle.BeginFanOutTx(ctx, tx, a.claim.Fence, a.claim.Round, w.config.Lease)
	if err != nil {
		return nil, w.explainTxError(ctx, err)
	}
	pending, err := enqueue.FanOutRequest{Fence: a.claim.Fence, Plan: plan}.WriteTx(ctx, w.client.db, tx, w.ID())
	if stopped, ok := errors.AsType[*enqueue.StoppedError](err); ok {
		// The request has not reached the worker yet. Ending the handler's context with it keeps the error from counting as a failure.
		stop := stopError(stopped.Directive)
		w.held.Apply([]control.Directive{stopped.Directive}, func(control.Directive) error { return stop })
		return nil, cmp.Or(context.Cause(ctx), stop)
	}
	if err != nil {
		return nil, w.explainTxError(ctx, cmp.Or(failure.OfFanOut(a.claim.ID, err), err))
	}
	if pending.Found > 0 {
		return nil, &badFanOutError{Err: fmt.Errorf("%d of the children would not be created, because an earlier round used the same tree.Key; "+
			"leave them out, or give them other keys or none", pending.Found)}
	}
	return &txEnd{written: written, fanOut: pending, children: plan}, nil
}

// committed ends an attempt whose fan-out has committed in the handler's transaction.
func (w *fanOutWriter) committed(a *jobAttempt, end *txEnd) {
	ctx, cancel := context.WithTimeout(w.ctx, cascadeTimeout)
	defer cancel()
	early := end.fanOut.Signals.Finish(ctx, w.client.db)
	w.client.notify(early.Woken, early.Ended)
	w.reports.report(a, StatusFannedOut)
	w.written(a, end.children, &end.fanOut.FanOutResult, false)
}
