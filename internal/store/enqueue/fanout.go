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
	"github.com/coppicehq/coppice/internal/store/settle"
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
// Locks: ancestors that expect the signal of a new step; the job's row; the new rows, which have higher ids, and their
// unique keys in ascending order.
func FanOut(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, f jobsql.Fence, plan *tree.Plan) (out *FanOutResult, err error) {
	if plan, err = db.Cipher().EncryptPlan(plan); err != nil {
		return nil, err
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

// fanOut sets early to the effects of the signals that were kept for new steps.
func fanOut(
	ctx context.Context, db *pgdb.DB, tx pgx.Tx, worker tree.WorkerID, f jobsql.Fence, plan *tree.Plan, early *signals.Effects,
) (*FanOutResult, error) {
	*early = signals.Effects{}
	expecting, err := signals.LockExpecting(ctx, db, pgdb.PgxTx(tx), f.ID, plan)
	if err != nil {
		return nil, err
	}
	link := parentLink{parent: int64(f.ID)}
	var queue string
	var stopped, lastAttempt bool
	// It uses jobs_pkey.
	err = tx.QueryRow(ctx, db.SQL(`
		SELECT root_id, round + 1, hold_below, coalesce(bulk_id, 0), queue, closing IS NOT NULL OR effect IS NOT NULL,
			attempt >= max_attempts, `+inheritedColumns+` FROM {s}.jobs
		WHERE id = $1::bigint AND claim_seq = $2::bigint AND worker_id = $3::bigint FOR UPDATE`),
		int64(f.ID), f.Seq, int64(worker)).Scan(&link.root, &link.round, &link.held, &link.bulk, &queue, &stopped, &lastAttempt,
		&link.subject, &link.origin, &link.treeLimit, &link.level)
	if errors.Is(err, pgx.ErrNoRows) {
		return &FanOutResult{Lost: true}, nil
	}
	if err != nil {
		return nil, err
	}
	if stopped {
		return &FanOutResult{Stopped: true}, nil
	}
	var existing map[int]tree.ID
	if link.round > 1 { // a job has no children before its first round
		if existing, err = existingChildren(ctx, db, pgdb.PgxTx(tx), link.parent, plan); err != nil {
			return nil, err
		}
	}
	missing, _ := plan.Without(slices.Sorted(maps.Keys(existing)))
	rest, rows, err := insertChildren(ctx, db, pgdb.PgxTx(tx), missing, &link)
	if err != nil {
		return nil, err
	}
	noProgress := rest.Roots == 0 && link.round > 1 && plan.SealBy == 0
	if noProgress && lastAttempt {
		return nil, ErrNoNewChild
	}
	// A running job has no unsettled children, so only the new ones are pending.
	var state tree.State
	var keys jobsql.Keys
	sealMillis := orNullMillis(max(plan.SealBy, 0))
	err = tx.QueryRow(ctx, db.SQL(`
		UPDATE {s}.jobs SET worker_id = NULL, round = $2::integer, attempt = CASE WHEN $5::boolean THEN attempt ELSE 0 END,
			restores = CASE WHEN $5::boolean THEN restores ELSE 0 END, steps = NULL, round_checkpoint = checkpoint,
			pending = pending + $3::integer,
			sealed = $4::bigint IS NULL, seal_by = statement_timestamp() + $4::bigint * interval '1 millisecond',
			state = CASE WHEN pending + $3::integer > 0 OR $4::bigint IS NOT NULL THEN 'waiting'
				WHEN run_at > now() THEN 'scheduled' ELSE 'ready' END
		WHERE id = $1::bigint RETURNING state, coalesce(group_key, ''), coalesce(limit_key, '')`),
		link.parent, link.round, int32(rest.Roots), sealMillis, noProgress).Scan(&state, &keys.Group, &keys.Limit)
	if err != nil {
		return nil, err
	}
	left := []*settle.Outcome{{Fence: f, Queue: queue, Keys: keys}}
	steps := settle.UnparkSteps(db, left)
	if link.level > 0 {
		steps = append(steps, settle.UnparkTreeSteps(db, left)...)
	}
	for _, step := range steps {
		if _, err := tx.Exec(ctx, step.SQL, step.Args...); err != nil {
			return nil, err
		}
	}
	out := &FanOutResult{Made: rest.Roots, Found: len(existing), Woken: rest.Queues()}
	switch {
	case state != tree.Waiting:
		out.Woken = []string{queue}
	case jobsql.HasKeys(keys):
		out.Woken = append(out.Woken, queue)
	}
	*early, err = expecting.Deliver(ctx, db, pgdb.PgxTx(tx), missing, newID(rows))
	return out, err
}
