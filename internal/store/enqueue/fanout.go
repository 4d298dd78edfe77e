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
	"github.com/coppicehq/coppice/tree"
)

// FanOutResult is the result of [FanOut].
type FanOutResult struct {
	// Lost is set if nothing was written because the worker no longer has the claim.
	Lost bool
	// Stopped is set if nothing was written because the job was asked to stop or is in a once-only step. Settle it as
	// [settle.EndStopped].
	Stopped bool
	// Made is how many children were inserted.
	Made int
	// Found is how many children existed already, by their keys.
	Found int
	// Woken lists the queues to wake, unsorted: the children's, and the parent's if it has a group or limit or nothing
	// to wait for.
	Woken []string
}

// DeadChildError is returned when a new child has the key of one that is in the dead-letter queue. That one
// can neither be waited for nor replaced until it is retried or deleted.
type DeadChildError struct {
	Key string
	ID  tree.ID // the dead letter
	// Places lists the plan indexes of all such children, in ascending order. Key and ID refer to the first.
	Places []int
}

func (e *DeadChildError) Error() string {
	more := ""
	if n := len(e.Places) - 1; n > 0 {
		more = fmt.Sprintf(", and %d more keys are those of others", n)
	}
	return fmt.Sprintf("coppice: child key %q is that of dead letter %d%s; retry or delete what is dead, or use other keys", e.Key, e.ID, more)
}

// ErrNoNewChild is returned if a finalizer's last attempt fans out without creating a child.
var ErrNoNewChild = errors.New("no child of it is new, and that costs an attempt, of which none is left; return a result when there is nothing more to do")

// FanOut ends an attempt by giving its job children. In one transaction, it inserts the children and makes the job wait
// for them, in a new round with its attempts reset. Without children the job is ready immediately; a finalizer's
// attempts are then not reset, so that it cannot loop forever. A child with the key of a current or former child is not
// created again. With plan.SealBy, the job stays open to more children until it is sealed.
//
// After these errors, nothing was written and the claim is still valid: [*DeadChildError], [*DuplicateError] for a held
// dedup key, and [ErrNoNewChild].
//
// Locks: the job's row, then the new rows, which have higher ids, and their unique keys in ascending order.
func FanOut(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, f jobsql.Fence, plan *tree.Plan) (*FanOutResult, error) {
	for try := 1; ; try++ {
		var out *FanOutResult
		err := db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) (err error) {
			out, err = fanOut(ctx, db, tx, worker, f, plan)
			return err
		})
		if err == nil {
			return out, nil
		}
		if try >= keyTries || !errors.Is(err, errKeyFreed) {
			return nil, fmt.Errorf("fan out from job %d: %w", f.ID, tellWaits(ctx, db, db.Autocommit(), f.ID, err))
		}
		if err := pgdb.WaitToRetry(ctx, try); err != nil {
			return nil, err
		}
	}
}

func fanOut(ctx context.Context, db *pgdb.DB, tx pgx.Tx, worker tree.WorkerID, f jobsql.Fence, plan *tree.Plan) (*FanOutResult, error) {
	on := graft{parent: int64(f.ID)}
	var queue string
	var stopped, last bool
	// By jobs_pkey.
	err := tx.QueryRow(ctx, db.SQL(`
		SELECT root_id, round + 1, hold_below, coalesce(bulk_id, 0), queue, closing IS NOT NULL OR effect IS NOT NULL, attempt >= max_attempts FROM {s}.jobs
		WHERE id = $1::bigint AND claim_seq = $2::bigint AND worker_id = $3::bigint FOR UPDATE`),
		int64(f.ID), f.Seq, int64(worker)).Scan(&on.root, &on.round, &on.held, &on.bulk, &queue, &stopped, &last)
	if errors.Is(err, pgx.ErrNoRows) {
		return &FanOutResult{Lost: true}, nil
	}
	if err != nil {
		return nil, err
	}
	if stopped {
		return &FanOutResult{Stopped: true}, nil
	}
	there, err := childrenThere(ctx, db, pgdb.PgxTx(tx), on, plan, on.round > 1)
	if err != nil {
		return nil, err
	}
	rest, _ := plan.Without(slices.Sorted(maps.Keys(there)))
	if rest, _, err = insertGraft(ctx, db, pgdb.PgxTx(tx), rest, &on); err != nil {
		return nil, err
	}
	goesRound := rest.Roots == 0 && on.round > 1 && plan.SealBy == 0
	if goesRound && last {
		return nil, ErrNoNewChild
	}
	// A running job has no unsettled children, so only the new ones are pending.
	var state tree.State
	var keys jobsql.Keys
	var seal *int64
	if plan.SealBy > 0 {
		ms := pgdb.MillisUp(plan.SealBy)
		seal = &ms
	}
	err = tx.QueryRow(ctx, db.SQL(`
		UPDATE {s}.jobs SET worker_id = NULL, round = $2::integer, attempt = CASE WHEN $5::boolean THEN attempt ELSE 0 END,
			restores = CASE WHEN $5::boolean THEN restores ELSE 0 END, steps = NULL, round_checkpoint = checkpoint, pending = pending + $3::integer,
			sealed = $4::bigint IS NULL, seal_by = statement_timestamp() + $4::bigint * interval '1 millisecond',
			state = CASE WHEN pending + $3::integer > 0 OR $4::bigint IS NOT NULL THEN 'waiting' WHEN run_at > now() THEN 'scheduled' ELSE 'ready' END
		WHERE id = $1::bigint RETURNING state, coalesce(group_key, ''), coalesce(limit_key, '')`),
		on.parent, on.round, int32(rest.Roots), seal, goesRound).Scan(&state, &keys.Group, &keys.Limit)
	if err != nil {
		return nil, err
	}
	for _, mark := range settle.UnparkSteps(db, []*settle.Outcome{{Queue: queue, Keys: keys}}) {
		if _, err := tx.Exec(ctx, mark.SQL, mark.Args...); err != nil {
			return nil, err
		}
	}
	out := &FanOutResult{Made: rest.Roots, Found: len(there), Woken: rest.Queues()}
	switch {
	case state != tree.Waiting:
		out.Woken = []string{queue}
	case jobsql.HasKeys(keys):
		out.Woken = append(out.Woken, queue)
	}
	return out, nil
}

// tellWaits sets Waits and Behind if err is a *DuplicateError for the children of parent. Behind applies only to a
// running parent, which returns to its position in its group; an open parent has no position there.
func tellWaits(ctx context.Context, db *pgdb.DB, on pgdb.Tx, parent tree.ID, err error) error {
	var held *DuplicateError
	if !errors.As(err, &held) {
		return err
	}
	text := db.SQL(`SELECT (` + aboveSQL + `), EXISTS (` + groupSQL + ` AND r.state = 'running' AND r.id < j.id)`)
	return errors.Join(err, pgdb.QueryTx(ctx, on, text, []any{int64(parent), int64(held.ID)}, pgdb.ScanTxRow(&held.Waits, &held.Behind)))
}

// aboveSQL reports whether job $2 is job $1 or one of its ancestors. It uses jobs_pkey and takes no locks.
const aboveSQL = `
WITH RECURSIVE up AS (
	SELECT id, parent_id FROM {s}.jobs WHERE id = $1::bigint
	UNION ALL
	SELECT p.id, p.parent_id FROM up u CROSS JOIN LATERAL (SELECT * FROM {s}.jobs p WHERE p.id = u.parent_id OFFSET 0) p WHERE p.id >= $2::bigint
)
SELECT EXISTS (SELECT FROM up WHERE id = $2::bigint)`

// groupSQL finds live job j if it is in the same group as job r and is not closing. It uses jobs_pkey and takes no
// locks.
const groupSQL = `
SELECT FROM {s}.jobs r JOIN {s}.jobs j ON j.group_key = r.group_key AND j.closing IS NULL WHERE r.id = $1::bigint AND j.id = $2::bigint`

// WaitsFor reports whether live job id cannot end before a running job, because it is that job, its ancestor, or in its
// group. The fence distinguishes the running job from one with the same id in another schema or database.
//
// Every Wait in a handler calls it, so it uses jobs_pkey regardless of statistics. It takes no locks.
func WaitsFor(ctx context.Context, db *pgdb.DB, id tree.ID, running jobsql.Fence) (waits bool, err error) {
	err = db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
		SQL:  db.SQL(`SELECT EXISTS (SELECT FROM {s}.jobs WHERE id = $1::bigint AND claim_seq = $3::bigint) AND ((` + aboveSQL + `) OR EXISTS (` + groupSQL + `))`),
		Args: []any{int64(running.ID), int64(id), running.Seq},
		Rows: pgdb.ScanRow(&waits),
	})
	if err != nil {
		return false, fmt.Errorf("read what job %d waits for: %w", id, err)
	}
	return waits, nil
}

// insertGraft inserts children by the method that suits their number, keys and transaction. It returns the plan without
// skipped nodes, and a result for each spec of the original plan.
func insertGraft(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, on *graft) (made *tree.Plan, rows []Inserted, err error) {
	own, copies := pgdb.UnwrapPgx(tx)
	switch {
	case len(plan.Specs) == 0:
	case hasDedup(plan):
		plan, rows, err = insertSkipping(ctx, db, tx, plan, on)
	case copies && len(plan.Specs) >= bulk:
		var ids []int64
		ids, err = copyIn(ctx, db, own, plan, on)
		rows = fresh(ids)
	default:
		rows, err = insertChunks(ctx, db, tx, plan, on)
	}
	if err == nil {
		err = adopt(ctx, db, tx, on.bulk, rows)
	}
	return plan, rows, err
}

// childrenThereSQL looks up a job's children by key: live (jobs_child), ended (results_child) and dead
// (dead_jobs_child). It costs one lookup per key and index, even with a million children, and takes no locks.
const childrenThereSQL = `
SELECT u.n::integer, coalesce(d.id, l.id, e.child_id), d.id IS NOT NULL
FROM unnest($2::text[]) WITH ORDINALITY AS u(key, n)
LEFT JOIN LATERAL (SELECT c.id FROM {s}.jobs c WHERE c.parent_id = $1::bigint AND c.child_key = u.key LIMIT 1) l ON true
LEFT JOIN LATERAL (SELECT c.child_id FROM {s}.results c WHERE c.parent_id = $1::bigint AND c.child_key = u.key LIMIT 1) e ON true
LEFT JOIN LATERAL (SELECT c.id FROM {s}.dead_jobs c WHERE c.parent_id = $1::bigint AND c.child_key = u.key LIMIT 1) d ON true
WHERE l.id IS NOT NULL OR e.child_id IS NOT NULL OR d.id IS NOT NULL`

// childrenThere finds the plan's children whose keys the parent already has, and maps their plan indexes to the
// existing ids. The parent is locked, so no child can move between tables meanwhile. may is false if the parent cannot
// have had children.
func childrenThere(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, on graft, plan *tree.Plan, may bool) (there map[int]tree.ID, err error) {
	var at []int
	var keys []string
	for i := range plan.Specs {
		if spec := &plan.Specs[i]; spec.Parent < 0 && spec.ChildKey != "" {
			at = append(at, i)
			keys = append(keys, spec.ChildKey)
		}
	}
	if len(keys) == 0 || !may {
		return nil, nil
	}
	there = map[int]tree.ID{}
	var died []int // plan indexes
	for from := 0; from < len(keys) && err == nil; from += chunk {
		err = pgdb.QueryTx(ctx, tx, db.SQL(childrenThereSQL), []any{on.parent, keys[from:min(from+chunk, len(keys))]}, func(rows pgdb.RowScanner) error {
			var n int
			var id int64
			var dead bool
			return pgdb.ForEachRow(rows, func() error {
				if err := rows.Scan(&n, &id, &dead); err != nil {
					return err
				}
				place := at[from+n-1]
				there[place] = tree.ID(id)
				if dead {
					died = append(died, place)
				}
				return nil
			})
		})
	}
	if err == nil && len(died) > 0 {
		slices.Sort(died)
		err = &DeadChildError{Places: died, Key: plan.Specs[died[0]].ChildKey, ID: there[died[0]]}
	}
	return there, err
}
