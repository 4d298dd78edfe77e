package engine

import (
	"context"
	"database/sql"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/internal/store/live/settle"
)

// CompleteTx completes the handler's job with a result in tx, so that the transaction's other writes commit exactly
// once. ctx must be the handler's context or derived from it, and tx must be on the worker's database. For no result,
// pass [None]. In a cluster, begin tx on job.Client().Store().Pool(), or the error is [ErrWrongNode].
//
// Any error fails the whole transaction, including its savepoints, so that it cannot commit even if the error is
// ignored. The handler may try again in a new one, as after a serialization failure.
//
// Call it last, and then commit. A job with a parent is usually completed during the commit, so that its siblings need not
// wait until then. The job cannot be rescued in between. If the transaction is idle for [WorkerConfig.Lease]
// after the call, the server rolls it back and closes its connection.
//
// When the handler returns, the worker asks the database whether the completion committed. If so, the job has this
// result, whatever the handler returned. An error or a [FanOut] then becomes a dead letter of its own, unless it only says that the
// commit was interrupted: a group in the job's queue, whose retry runs those children and not the handler.
// If not, the handler's error applies as usual, and nil fails the attempt. To add children instead of completing, use [FanOutTx].
//
// Errors: [ErrClaimLost] if this worker no longer owns the job, or has already completed it; a result that cannot be
// stored; the cause of ctx ending; a database error; a [Fatal] error in the Stream stage of a pipeline.
func CompleteTx[R any](ctx context.Context, tx pgx.Tx, result R) error {
	if tx == nil {
		return completeTx(ctx, nil, result)
	}
	return completeTx(ctx, pgdb.PgxTx(tx), result)
}

// CompleteSQLTx is like [CompleteTx] for a database/sql transaction, with any PostgreSQL driver.
func CompleteSQLTx[R any](ctx context.Context, tx *sql.Tx, result R) error {
	if tx == nil {
		return completeTx(ctx, nil, result)
	}
	return completeTx(ctx, pgdb.SQLTx(tx), result)
}

func completeTx(ctx context.Context, tx pgdb.Tx, result any) error {
	return endInTx(ctx, tx, "CompleteTx", "complete", func(j *JobInfo) (*txEnd, error) {
		r, a := j.runner, j.attempt
		if a.readsPage {
			return nil, Fatal(errors.New("a page function cannot complete its job, whose finalizer would not run; call CompleteTx there"))
		}
		outcome := failure.OutcomeOf(a.claim, settle.Completed)
		outcome.Keep = a.keepsHistory()
		raw, err := j.encode(result)
		if err == nil {
			outcome.Result, err = j.storedResult(raw, a.assigned.maxResultBytes)
		}
		if err != nil {
			return nil, err
		}
		a.expectLog(ctx)
		done, err := settle.CompleteTx(ctx, r.client.db, tx, r.ID(), r.config.Version, outcome, r.config.Lease)
		if err != nil {
			return nil, r.explainTxError(ctx, err)
		}
		return &txEnd{written: done}, nil
	})
}
