package engine

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/tree"
)

// Once CompleteTx or FanOutTx has committed, the attempt has its outcome, and the parent may already have used it. What the handler
// returns after that can no longer fail the job, and to run the job again would repeat the transaction.
//
// So it becomes a dead letter of its own: a group in the job's queue, with the error, and with the children of a late FanOut. A retry runs
// those children, and never the handler.

// keepLateError records an error that a handler returned after its transaction had ended the attempt. did says how, as in "fanned out".
func (r *runner) keepLateError(a *jobAttempt, late error, did string) {
	if isOfCommit(late) {
		r.logs.lateErrors.Failed(errors.New(errorText(late)), "job_id", int64(a.claim.ID), "kind", a.claim.Kind)
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(a.ctx), r.config.Lease)
	defer cancel()
	text := fmt.Sprintf("job %d (%s) had %s in its transaction, which has committed, when its handler returned: %s", a.claim.ID, a.claim.Kind, did, errorText(late))
	var err error
	children := childrenIn(late)
	if len(children) > 0 {
		const advice = "\nretry this dead letter to run those children without their parent; add children in the transaction, with FanOutTx"
		err = r.insertDead(ctx, tree.ReasonBadFanOut, text+advice, func(tx pgdb.Tx) (tree.ID, error) {
			receipt, err := Inserter{client: r.client, tx: tx, ownTx: true}.Insert(ctx, tree.NewGroup(tree.Queue(a.claim.Queue)).Add(children...))
			return receipt.ID, err
		})
		if err != nil {
			text += "\nthose children could not be stored: " + errorText(err)
		}
	}
	if len(children) == 0 || err != nil {
		err = r.insertDead(ctx, tree.ReasonFatal, text, func(tx pgdb.Tx) (tree.ID, error) { return r.insertGroup(ctx, tx, a.claim.Queue) })
	}
	if err != nil {
		r.logs.job(slog.LevelError, "coppice: could not record what a handler returned after its transaction", a.claim,
			slog.String("returned", errorText(late)), slog.String("error", err.Error()))
		return
	}
	r.logs.deadJobs.Failed(errors.New(text), "job_id", int64(a.claim.ID), "kind", a.claim.Kind)
}

// insertDead inserts a tree that is a dead letter from the start.
func (r *runner) insertDead(ctx context.Context, reason tree.Reason, text string, insert func(pgdb.Tx) (tree.ID, error)) error {
	return r.client.db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		root, err := insert(pgdb.PgxTx(tx))
		if err != nil {
			return err
		}
		return control.DeadLetterInserted(ctx, r.client.db, pgdb.PgxTx(tx), root, reason, tree.CleanText(text, tree.MaxErrorBytes))
	})
}

// insertGroup inserts a group without children. It calls no hooks, which could refuse it.
func (r *runner) insertGroup(ctx context.Context, tx pgdb.Tx, queue string) (tree.ID, error) {
	plan, err := tree.NewPlan(tree.NewGroup(tree.Queue(queue)))
	if err != nil {
		return 0, err
	}
	rows, err := enqueue.InsertTx(ctx, r.client.db, tx, plan)
	if err != nil {
		return 0, err
	}
	return rows[0].ID, nil
}

// childrenIn returns the children of all fan-outs in err's chain.
func childrenIn(err error) (children []*tree.Node) {
	var seen []*controlError
	walk(err, func(e error) bool {
		if c, ok := any(e).(*controlError); ok && !slices.Contains(seen, c) {
			seen = append(seen, c)
			children = append(children, c.nodes...)
		}
		return false
	})
	return children
}

// isOfCommit reports whether an error is what a handler gets if the response to its commit is lost or interrupted, or if it then uses
// the transaction or its claim again. The worker knows that the commit succeeded, so nothing has failed.
func isOfCommit(err error) bool {
	return find[url.Error](err) == nil && covered(err, func(e error) bool { // an HTTP request can end in the same ways
		switch e.(type) { //nolint:errorlint // covered visits the chain
		case *net.OpError, *StopError:
			return true
		}
		if many, one := unwrap(e); many != nil || one != nil {
			return false
		}
		ends := []error{context.Canceled, context.DeadlineExceeded, ErrClaimLost, ErrShutdown, ErrTimeout, io.EOF, pgx.ErrTxClosed, sql.ErrTxDone}
		return slices.Contains(ends, e) || pgdb.IsConnectionError(e)
	})
}
