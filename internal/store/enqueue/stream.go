package enqueue

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/control"
	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// AddResult is the result of [AddChildren].
type AddResult struct {
	Made    int      // children that are new
	Found   int      // children that already existed, matched by key
	Skipped int      // children that were left out because live jobs hold their dedup keys ([tree.Skip])
	Woken   []string // the queues of the new jobs
	// IDs lists the ids of new and existing children, in plan order, with 0 for a skipped child.
	IDs []tree.ID
}

// NotOpenError is returned when children cannot be added to a job, or it cannot be sealed.
type NotOpenError struct {
	ID      tree.ID
	State   tree.State // "": there is no record of the job
	Sealed  bool       // it is live, and sealed: no more children will come
	Closing string     // it is live but closing, with this outcome: "cancelled" or a [tree.Reason]
}

func (e *NotOpenError) Error() string {
	switch {
	case e.State == "":
		return fmt.Sprintf("coppice: there is no job %d to add children to, or its history was not kept", e.ID)
	case e.State == tree.Dead:
		return fmt.Sprintf("coppice: job %d takes no more children: it is in the dead-letter queue; retry it first", e.ID)
	case !e.State.Live():
		return fmt.Sprintf("coppice: job %d takes no more children: it is %s", e.ID, e.State)
	case e.Closing != "":
		return fmt.Sprintf("coppice: job %d takes no more children: it is being closed (%s)", e.ID, e.Closing)
	case e.State == tree.Running:
		return fmt.Sprintf("coppice: job %d takes no children from outside: it is running; its handler gives it some by returning engine.FanOut or engine.FanOutOpen", e.ID)
	case e.Sealed:
		return fmt.Sprintf("coppice: job %d takes no more children: it is sealed; only jobs that are open do (tree.Open, engine.FanOutOpen)", e.ID)
	}
	return fmt.Sprintf("coppice: job %d takes no children: it is %s", e.ID, e.State)
}

// AddChildren adds children, in one transaction, to a job that was inserted with [tree.Open] and is not sealed. Earlier
// children may be running or have ended. A child with the key of a current or former child is not created again, so a
// producer that uses keys can start over after a crash or a lost connection, even if the job has since been sealed.
// After these errors, nothing was added: [*NotOpenError], [*DeadChildError], and [*DuplicateError] for a held dedup
// key.
//
// Locks: the parent, before the insert if keys must be compared and otherwise briefly after it; the new rows, which
// have higher ids; unique keys in ascending order.
func AddChildren(ctx context.Context, db *pgdb.DB, parent tree.ID, plan *tree.Plan) (*AddResult, error) {
	return addingChildren(ctx, db, db.Autocommit(), parent, func() (out *AddResult, err error) {
		err = db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) (err error) {
			out, err = addChildren(ctx, db, pgdb.PgxTx(tx), parent, plan, false)
			return err
		})
		return out, err
	})
}

// AddChildrenTx is [AddChildren] in the caller's transaction, which remains usable after the errors listed there.
// The parent stays locked until the transaction ends, which delays the whole batch of any worker that settles one of
// its children. Commit promptly, and add to multiple parents in id order.
func AddChildrenTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parent tree.ID, plan *tree.Plan) (*AddResult, error) {
	return addingChildren(ctx, db, tx, parent, func() (out *AddResult, err error) {
		err = inCallersSession(ctx, db, tx, plan, func(tx pgdb.Tx, plan *tree.Plan) error {
			return pgdb.WithSavepoint(ctx, tx, func(tx pgdb.Tx) (err error) {
				out, err = addChildren(ctx, db, tx, parent, plan, true)
				return err
			})
		})
		return out, err
	})
}

// addingChildren calls add, and retries if keys or the parent changed concurrently. It uses on to read the details of a
// rejection.
func addingChildren(ctx context.Context, db *pgdb.DB, on pgdb.Tx, parent tree.ID, add func() (*AddResult, error)) (*AddResult, error) {
	for try := 1; ; try++ {
		out, err := add()
		if err == nil {
			return out, nil
		}
		if try >= keyTries || !errors.Is(err, errKeyFreed) && !errors.Is(err, errParentChanged) {
			return nil, fmt.Errorf("add children to job %d: %w", parent, db.ExplainMissing(tellWaits(ctx, db, on, parent, err)))
		}
		if err := pgdb.WaitToRetry(ctx, try); err != nil {
			return nil, err
		}
	}
}

// errParentChanged means that, during the insert, the parent's branch was held or released, or the parent ran and
// became open again in another round.
var errParentChanged = errors.New("the parent's hold or round changed; add the children again")

// addChildren works in a transaction of its own, or in a savepoint of the caller's.
func addChildren(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parent tree.ID, plan *tree.Plan, callers bool) (*AddResult, error) {
	lock := ""
	if hasDedup(plan) || hasChildKeys(plan) {
		lock = " FOR UPDATE"
	}
	on := graft{parent: int64(parent)}
	// By jobs_pkey.
	refused := openParent(ctx, db, tx, `SELECT root_id, round, hold_below, coalesce(bulk_id, 0), state, sealed, coalesce(closing, '') FROM {s}.jobs WHERE id = $1::bigint`+lock, &on)
	var not *NotOpenError
	sealed := errors.As(refused, &not) && not.Sealed && not.Closing == "" // all the children may already exist
	if refused != nil && (lock == "" || !sealed) {
		return nil, refused
	}
	var there map[int]tree.ID // by plan index
	if lock != "" {
		look := func(tx pgdb.Tx) (err error) {
			there, err = childrenThere(ctx, db, tx, on, plan, true)
			return err
		}
		within := pgdb.ReadWithFixedPlan
		if !callers {
			within = func(_ context.Context, tx pgdb.Tx, f func(pgdb.Tx) error) error { return f(tx) }
		}
		if err := within(ctx, tx, look); err != nil {
			return nil, err
		}
	}
	all := make([]tree.ID, len(plan.Specs))
	for place, id := range there {
		all[place] = id
	}
	if refused != nil { // sealed, but a producer may resend existing children after a lost response or a crash
		if len(there) < plan.Roots {
			return nil, refused
		}
		return &AddResult{Found: len(there), IDs: rootIDs(plan, all)}, nil
	}
	asked, kept := plan.Without(slices.Sorted(maps.Keys(there)))
	rest, rows, err := insertGraft(ctx, db, tx, asked, &on)
	if err != nil {
		return nil, err
	}
	seen := on
	// More children may bring the share of dead ones within the tolerated ratio.
	err = openParent(ctx, db, tx, `
		UPDATE {s}.jobs p SET pending = pending + $2::integer,
			stalled_at = CASE WHEN (p.dead::float8 / greatest(`+jobsql.ChildCount+` + $2::integer, 1))::real <= p.tolerate_ratio THEN NULL ELSE p.stalled_at END
		WHERE id = $1::bigint
		RETURNING root_id, round, hold_below, coalesce(bulk_id, 0), state, sealed, coalesce(closing, '')`, &on, int32(rest.Roots))
	if err == nil && on != seen {
		err = errParentChanged
	}
	if err != nil {
		return nil, err
	}
	for i, place := range kept {
		all[place] = rows[i].ID
	}
	return &AddResult{Made: rest.Roots, Found: len(there), Skipped: asked.Roots - rest.Roots, Woken: rest.Queues(), IDs: rootIDs(plan, all)}, nil
}

// rootIDs returns the ids of a plan's roots, given the ids of all its specs.
func rootIDs(plan *tree.Plan, all []tree.ID) (ids []tree.ID) {
	for i := range plan.Specs {
		if plan.Specs[i].Parent < 0 {
			ids = append(ids, all[i])
		}
	}
	return ids
}

// openParent reads the parent's fields into on, and returns an error if the parent does not accept children.
func openParent(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, text string, on *graft, more ...any) error {
	p := NotOpenError{ID: tree.ID(on.parent)}
	found := false
	err := pgdb.QueryTx(ctx, tx, db.SQL(text), append([]any{on.parent}, more...), func(rows pgdb.RowScanner) error {
		for rows.Next() {
			found = true
			if err := rows.Scan(&on.root, &on.round, &on.held, &on.bulk, &p.State, &p.Sealed, &p.Closing); err != nil {
				return err
			}
		}
		return rows.Err()
	})
	switch {
	case err != nil:
		return err
	case !found:
		return notOpen(ctx, db, tx, p.ID)
	case p.State != tree.Waiting || p.Sealed || p.Closing != "":
		return &p
	}
	return nil
}

// notOpenSQL reads by jobs_pkey, dead_jobs_pkey or history_id. No locks.
const notOpenSQL = `
SELECT state, sealed, closing FROM (
	SELECT state, sealed, coalesce(closing, '') AS closing FROM {s}.jobs WHERE id = $1::bigint
	UNION ALL
	SELECT state, false, '' FROM {s}.dead_jobs WHERE id = $1::bigint
	UNION ALL
	(SELECT state, false, '' FROM {s}.history WHERE id = $1::bigint LIMIT 1)) AS found
LIMIT 1`

// notOpen returns a [*NotOpenError] that explains why a job cannot accept children or be sealed, or the error from
// looking it up.
func notOpen(ctx context.Context, db *pgdb.DB, on pgdb.Tx, id tree.ID) error {
	e := &NotOpenError{ID: id}
	err := pgdb.QueryTx(ctx, on, db.SQL(notOpenSQL), []any{int64(id)}, func(rows pgdb.RowScanner) error {
		for rows.Next() {
			if err := rows.Scan(&e.State, &e.Sealed, &e.Closing); err != nil {
				return err
			}
		}
		return rows.Err()
	})
	if err != nil {
		return err
	}
	return e
}

func hasChildKeys(plan *tree.Plan) bool {
	for i := range plan.Specs {
		if plan.Specs[i].Parent < 0 && plan.Specs[i].ChildKey != "" {
			return true
		}
	}
	return false
}

// sealSQL seals an open job, using jobs_pkey; the condition is written to avoid jobs_unsealed. The job becomes ready if
// it has nothing to wait for, or fails if its share of dead children exceeds its tolerance. If a settle has the row
// locked, the statement waits and uses the updated row.
const sealSQL = `
UPDATE {s}.jobs p SET sealed = true, seal_by = NULL,
	closing = CASE WHEN ` + jobsql.FailsOnSeal + ` THEN 'fail_fast' END,
	closing_why = CASE WHEN ` + jobsql.FailsOnSeal + ` THEN format('%s of %s children of job %s had died when it was sealed', p.dead, ` + jobsql.ChildCount + `, p.id) END,
	state = CASE WHEN NOT ` + jobsql.CanFinalizeIfSealed + ` THEN p.state WHEN p.run_at > now() THEN 'scheduled' ELSE 'ready' END
FROM (SELECT 0 AS n, 0 AS dead) m
WHERE p.id = $1::bigint AND p.state = 'waiting' AND p.sealed IS NOT TRUE AND p.closing IS NULL
RETURNING CASE WHEN p.state = 'waiting' THEN '' ELSE p.queue END, CASE WHEN p.closing IS NOT NULL THEN p.root_id ELSE 0 END`

// SealResult is the result of a seal.
type SealResult struct {
	Changed      bool // it was open
	GivesUp      bool // more of its children had died than it tolerates
	settle.Swept      // the jobs that ended as a result
}

// Seal declares that an open job gets no more children. It becomes ready once its children have settled; if they
// already have, Woken contains its queue. If more have died than [tree.TolerateRatio] allows and the policy is
// [tree.Fail], the job fails and its descendants are stopped, as by [control.Sweep]. Sealing a sealed or completed job
// does nothing, so the call is safe to repeat. Errors: [*NotOpenError]. Locks: the job's row, then those of a sweep.
func Seal(ctx context.Context, db *pgdb.DB, parent tree.ID) (out SealResult, err error) {
	var closing tree.ID
	err = db.Retry(ctx, pgdb.RetryLockTimeouts, func() (err error) {
		out, closing, err = seal(ctx, db, db.Autocommit(), parent)
		return err
	})
	sweepSealed(ctx, db, &out, closing)
	return out, err
}

// SealTx is [Seal] in the caller's transaction, which remains usable after a [*NotOpenError]. The job stays
// locked until the transaction ends, which blocks settles of its children. A job that fails is left to a later sweep,
// such as a reaper's.
func SealTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parent tree.ID) (woken []string, err error) {
	out, _, err := seal(ctx, db, tx, parent)
	return out.Woken, err
}

// sweepSealed sweeps the tree of a job that failed when it was sealed. closing is the tree, or 0 for none.
func sweepSealed(ctx context.Context, db *pgdb.DB, out *SealResult, closing tree.ID) {
	if closing != 0 {
		out.Swept, _ = control.Cascade(ctx, db, closing) // a reaper finishes whatever is left
	}
}

// seal seals a job. If that makes the job fail, it also returns the root of its tree.
func seal(ctx context.Context, db *pgdb.DB, on pgdb.Tx, parent tree.ID) (out SealResult, closing tree.ID, err error) {
	err = pgdb.QueryTx(ctx, on, db.SQL(sealSQL), []any{int64(parent)}, func(rows pgdb.RowScanner) error {
		var queue string
		var root int64
		return pgdb.ForEachRow(rows, func() error {
			if err := rows.Scan(&queue, &root); err != nil {
				return err
			}
			if out.Changed, out.GivesUp, closing = true, root != 0, tree.ID(root); queue != "" {
				out.Woken = []string{queue}
			}
			return nil
		})
	})
	if err == nil && !out.Changed {
		err = notOpen(ctx, db, on, parent)
		var before *NotOpenError
		if errors.As(err, &before) && (before.Sealed || before.State == tree.Completed) {
			err = nil // it was sealed before
		}
	}
	if err != nil {
		return SealResult{}, 0, fmt.Errorf("seal job %d: %w", parent, db.ExplainMissing(err))
	}
	return out, closing, nil
}

// KeepOpen extends an open job's seal deadline to at least d from now. d must be positive and at most
// [tree.MaxDuration]. Errors: [*NotOpenError]. Locks: the job's row, using jobs_pkey.
func KeepOpen(ctx context.Context, db *pgdb.DB, parent tree.ID, d time.Duration) error {
	if d <= 0 || d > tree.MaxDuration {
		return fmt.Errorf("coppice: the seal timeout %v must be more than 0 and at most %v", d, tree.MaxDuration)
	}
	err := db.Retry(ctx, pgdb.RetryLockTimeouts, func() error {
		kept := false
		err := pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(`
			UPDATE {s}.jobs SET seal_by = greatest(seal_by, now() + $2::bigint * interval '1 millisecond')
			WHERE id = $1::bigint AND state = 'waiting' AND sealed IS NOT TRUE AND closing IS NULL RETURNING id`),
			[]any{int64(parent), pgdb.MillisUp(d)}, func(rows pgdb.RowScanner) error {
				for rows.Next() {
					kept = true
				}
				return rows.Err()
			})
		if err != nil || kept {
			return err
		}
		return notOpen(ctx, db, db.Autocommit(), parent)
	})
	if err != nil {
		return fmt.Errorf("keep job %d open: %w", parent, db.ExplainMissing(err))
	}
	return nil
}
