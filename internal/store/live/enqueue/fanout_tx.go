package enqueue

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/tree"
)

// PendingFanOut is a fan-out that takes effect if the caller's transaction commits.
type PendingFanOut struct {
	FanOutResult
	// Signals are the effects of the signals that were kept for new steps. Finish them after the commit.
	Signals signals.Effects
}

// StoppedError is returned by [FanOutRequest.WriteTx] if the job was asked to stop.
type StoppedError struct{ control.Directive }

func (*StoppedError) Error() string { return "the job was asked to stop" }

// errInEffect refuses a fan-out that would leave a waiting job with the mark of an unfinished effect.
var errInEffect = errors.New("a once-only effect of the job is in progress; fan out after it has returned. " +
	"A job that is once-only itself cannot fan out")

// lockWithoutReadSQL is lockParentsSQL for the caller's transaction, which may be serializable. A search of jobs_pkey would then take a
// predicate lock on the index's page. Every other fan-out adds its children to that page, so of eight unrelated jobs seven would fail. The
// check for a conflict takes no such lock, and the later statements find the row by its location.
//
// If the job is gone, the statement inserts a placeholder, which dropPlaceholderSQL deletes. Both use jobs_pkey.
var lockWithoutReadSQL = sync.OnceValue(func() string {
	return `WITH locked AS (
		INSERT INTO {s}.jobs AS j (id, root_id, state, queue, kind, args) VALUES (($1::bigint[])[1], ($1::bigint[])[1], 'waiting', '', '', 'null')
		ON CONFLICT (id) DO UPDATE SET awaited = j.awaited WHERE j.claim_seq = ($2::bigint[])[1] AND j.worker_id = $3::bigint
		RETURNING ctid, *
	)
	SELECT 1, ` + lockedColumns() + ` FROM locked AS jobs WHERE worker_id IS NOT NULL`
})

const dropPlaceholderSQL = `DELETE FROM {s}.jobs WHERE id = $1::bigint AND kind || '' = ''`

// WriteTx is [FanOutRequest.Write] in the caller's transaction (docs/internals/settle.md, Fan-outs). Whatever prevents the
// fan-out is an error, after which the caller must not let the transaction commit: [settle.ErrStale], [*StoppedError], or an
// error of [FanOut].
//
// Locks: as FanOut, until the transaction ends. The lock on the job keeps its claim valid until then.
func (r FanOutRequest) WriteTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, worker tree.WorkerID) (*PendingFanOut, error) {
	plan, err := db.Cipher().EncryptPlan(r.Plan)
	if err != nil {
		return nil, err
	}
	if r.Plan, err = inPoolEncoding(ctx, db, tx, plan); err != nil {
		return nil, err
	}
	p := r.parent()
	p.inCallersTx = true
	var early signals.Effects
	err = pgdb.WithFixedPlan(ctx, tx, func() (err error) {
		early, err = writeFanOuts(ctx, db, tx, lockWithoutReadSQL(), worker, []*parentJob{p})
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case !p.locked:
		return nil, cmp.Or(db.ExecTx(ctx, tx, dropPlaceholderSQL, int64(r.Fence.ID)), settle.ErrStale)
	case p.stopped:
		return nil, p.explainStop(ctx, db, tx)
	case p.refused():
		return nil, p.refusal
	}
	return &PendingFanOut{FanOutResult: *p.result(early.Woken), Signals: early}, nil
}

// stopRequestSQL reads a job that the transaction has locked, using jobs_pkey.
const stopRequestSQL = `SELECT coalesce(closing, ''), coalesce(closing_by, ''), coalesce(closing_why, '') FROM {s}.jobs WHERE id = $1::bigint`

// explainStop returns the reason why a locked job may not get children.
func (p *parentJob) explainStop(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	d := control.Directive{Fence: p.fence}
	if err := pgdb.QueryTx(ctx, tx, db.SQL(stopRequestSQL), []any{int64(d.ID)}, pgdb.ScanTxRow(&d.Closing, &d.Actor, &d.Why)); err != nil {
		return err
	}
	if d.Closing == "" {
		return errInEffect
	}
	return &StoppedError{d}
}
