package enqueue

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/signals"
	"github.com/coppicehq/coppice/tree"
)

// FanOutResult is the result of [FanOut].
type FanOutResult struct {
	// Lost is set if nothing was written because the worker no longer has the claim.
	Lost bool
	// Stopped is set if nothing was written because the job was asked to stop or is in a once-only step. Settle it as
	// [settle.Stopped].
	Stopped bool
	// Made is how many children were inserted.
	Made int
	// Found is how many children existed already, by their keys.
	Found int
	// Woken lists the queues to wake, unsorted: the children's, and the parent's if it has a group or limit or nothing
	// to wait for.
	Woken []string
}

// ErrNoNewChild is returned if a finalizer's last attempt fans out without creating a child.
var ErrNoNewChild = errors.New("no child of it is new, and that costs an attempt, of which none is left; " +
	"return a result when there is nothing more to do")

// FanOut ends an attempt by giving its job children. In one transaction, it inserts the children and makes the job wait
// for them, in a new round with its attempts reset. Without children the job is ready immediately; a finalizer's
// attempts are then not reset, so that it cannot loop forever. A child with the key of a current or former child is not
// created again. With plan.SealBy, the job stays open to more children until it is sealed.
//
// After these errors, nothing was written and the claim is still valid: [*DeadChildError], [*DuplicateError] for a held
// dedup key, and [ErrNoNewChild].
//
// A small fan-out is first tried as a batch of one ([FanOutBatch]).
//
// Locks: ancestors that expect the signal of a new step; the job's row; the new rows, which have higher ids, and their
// unique keys in ascending order.
func FanOut(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, f jobsql.Fence, plan *tree.Plan) (out *FanOutResult, err error) {
	if plan, err = db.Cipher().EncryptPlan(plan); err != nil {
		return nil, err
	}
	if CanBatch(plan, true) {
		results, err := fanOutBatch(ctx, db, worker, []FanOutRequest{{f, plan}})
		if err != nil {
			return nil, fmt.Errorf("fan out from job %d: %w", f.ID, err)
		}
		if results[0] != nil {
			return results[0], nil
		}
	}
	var early signals.Effects
	err = retryRaces(ctx, func() error {
		return db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) (err error) {
			out, err = fanOut(ctx, db, tx, worker, f, plan, &early)
			return err
		})
	})
	if err != nil {
		return nil, fmt.Errorf("fan out from job %d: %w", f.ID, explainDuplicate(ctx, db, db.Autocommit(), f.ID, err))
	}
	out.Woken = append(out.Woken, early.Finish(ctx, db).Woken...)
	return out, nil
}

// fanOut writes a fan-out statement by statement, waiting for locks. It sets early to the effects of the signals that were
// kept for new steps.
func fanOut(
	ctx context.Context, db *pgdb.DB, tx pgx.Tx, worker tree.WorkerID, f jobsql.Fence, plan *tree.Plan, early *signals.Effects,
) (*FanOutResult, error) {
	*early = signals.Effects{}
	expecting, err := signals.LockExpecting(ctx, db, pgdb.PgxTx(tx), f.ID, plan)
	if err != nil {
		return nil, err
	}
	parents := []*parentJob{newParentJob(f, plan)}
	if err := pgdb.RunSteps(ctx, tx, []pgdb.Step{lockParents(db, lockParentsSQL, worker, parents)}); err != nil {
		return nil, err
	}
	p := parents[0]
	if !p.locked {
		return &FanOutResult{Lost: true}, nil
	}
	if p.stopped {
		return &FanOutResult{Stopped: true}, nil
	}
	var existing map[int]tree.ID
	if p.isFinalizer() {
		if existing, err = existingChildren(ctx, db, pgdb.PgxTx(tx), p.link.parent, plan); err != nil {
			return nil, err
		}
	}
	missing, _ := plan.Without(slices.Sorted(maps.Keys(existing)))
	var rows []Inserted
	if p.plan, rows, err = insertChildren(ctx, db, pgdb.PgxTx(tx), missing, &p.link); err != nil {
		return nil, err
	}
	if p.noProgress() && p.lastAttempt {
		return nil, ErrNoNewChild
	}
	if err := pgdb.RunSteps(ctx, tx, suspendParents(db, parents)); err != nil {
		return nil, err
	}
	if err := unblockAfterExisting(ctx, db, pgdb.PgxTx(tx), missing, p.link.parent, len(existing)); err != nil {
		return nil, err
	}
	out := p.result()
	out.Found = len(existing)
	*early, err = expecting.Deliver(ctx, db, pgdb.PgxTx(tx), missing, newID(rows))
	return out, err
}
