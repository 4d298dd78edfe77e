package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/tree"
)

// Added is the result of [Store.AddChildren].
type Added struct {
	Made    int      // children that are new
	Found   int      // children that were there already, by their keys
	Skipped int      // children that were left out because live jobs hold their dedup keys ([tree.Skip])
	Woken   []string // the queues of what was made
	// IDs are those of the children, in the order of the plan, also of those that were there. 0 for one that was left out.
	IDs []tree.ID
}

// NotOpenError is returned when children cannot be added to a job, or it cannot be sealed.
type NotOpenError struct {
	ID      tree.ID
	State   tree.State // "": there is no such job, or nothing is known of it any more
	Sealed  bool       // it is live, and sealed: no more children will come
	Closing string     // it is live, and about to end so: "cancelled", or a [tree.Reason]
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

// AddChildren adds children to a job that was inserted with [tree.Open] and is not sealed, in one
// transaction. Earlier children may be running, or have ended. A child with the key of an existing or
// earlier child of the job is not made again, so a producer that gives its children keys can simply start
// over after a crash or a lost connection, even if the job was sealed in between. Errors, after which
// nothing was added: [*NotOpenError]; [*DeadChildError]; [*DuplicateError] for a dedup key that is held.
//
// Locks: the parent, before its rows if keys must be compared, else after them, for a moment; its new rows,
// which have higher ids; unique keys in ascending order.
func (s *Store) AddChildren(ctx context.Context, parent tree.ID, plan *tree.Plan) (*Added, error) {
	return s.addingChildren(ctx, poolTx{s}, parent, func() (out *Added, err error) {
		err = s.atomically(ctx, func(tx pgx.Tx) (err error) {
			out, err = s.addChildren(ctx, pgxTx{tx}, parent, plan, false)
			return err
		})
		return out, err
	})
}

// AddChildrenTx is [Store.AddChildren] in the caller's transaction. After an error of AddChildren the
// transaction can still be used. Until it ends, the parent's row is locked, and workers that settle one of
// the parent's other children wait, with all their outcomes: commit soon, and add to several parents in the
// order of their ids.
func (s *Store) AddChildrenTx(ctx context.Context, tx Tx, parent tree.ID, plan *tree.Plan) (*Added, error) {
	return s.addingChildren(ctx, tx, parent, func() (out *Added, err error) {
		err = tx.guard(ctx, func(tx Tx) (err error) {
			out, err = s.addChildren(ctx, tx, parent, plan, true)
			return err
		})
		return out, err
	})
}

// addingChildren adds children, again if keys or the parent changed under it. What a refusal says is read on the querier.
func (s *Store) addingChildren(ctx context.Context, on querier, parent tree.ID, add func() (*Added, error)) (*Added, error) {
	for try := 1; ; try++ {
		out, err := add()
		if err == nil {
			return out, nil
		}
		if try >= keyTries || !errors.Is(err, errKeyFreed) && !errors.Is(err, errParentChanged) {
			return nil, fmt.Errorf("add children to job %d: %w", parent, s.tellWaits(ctx, on, parent, err))
		}
		if err := pause(ctx, min(try, 6)); err != nil {
			return nil, err
		}
	}
}

// errParentChanged says that the parent's branch was held or released while its children were on their way, or that the parent ran and is open again, in another round.
var errParentChanged = errors.New("the parent's hold or round changed; add the children again")

// addChildren works in a transaction of its own, or in a savepoint of the caller's.
func (s *Store) addChildren(ctx context.Context, tx Tx, parent tree.ID, plan *tree.Plan, callers bool) (*Added, error) {
	lock := ""
	if hasDedup(plan) || hasChildKeys(plan) {
		lock = " FOR UPDATE"
	}
	on := graft{parent: int64(parent)}
	// By jobs_pkey.
	refused := s.openParent(ctx, tx, `SELECT root_id, round, hold_below, coalesce(bulk_id, 0), state, sealed, coalesce(closing, '') FROM {s}.jobs WHERE id = $1::bigint`+lock, &on)
	var not *NotOpenError
	sealed := errors.As(refused, &not) && not.Sealed && not.Closing == "" // its children may all be there already, by their keys
	if refused != nil && (lock == "" || !sealed) {
		return nil, refused
	}
	var there map[int]tree.ID // by place in the plan
	if lock != "" {
		look := func(tx Tx) (err error) {
			there, err = s.childrenThere(ctx, tx, on, plan, true)
			return err
		}
		within := aside
		if !callers {
			within = func(_ context.Context, tx Tx, f func(Tx) error) error { return f(tx) }
		}
		if err := within(ctx, tx, look); err != nil {
			return nil, err
		}
	}
	all := make([]tree.ID, len(plan.Specs))
	for place, id := range there {
		all[place] = id
	}
	if refused != nil { // it is sealed; whoever adds again what it has, since an answer or a process was lost, adds nothing
		if len(there) < plan.Roots {
			return nil, refused
		}
		return &Added{Found: len(there), IDs: rootIDs(plan, all)}, nil
	}
	asked, kept := plan.Without(slices.Sorted(maps.Keys(there)))
	rest, rows, err := s.insertGraft(ctx, tx, asked, &on)
	if err != nil {
		return nil, err
	}
	seen := on
	// With more children, a share of dead ones may be tolerated that was not before.
	err = s.openParent(ctx, tx, `
		UPDATE {s}.jobs p SET pending = pending + $2::integer,
			stalled_at = CASE WHEN (p.dead::float8 / greatest(`+childrenAll+` + $2::integer, 1))::real <= p.tolerate_ratio THEN NULL ELSE p.stalled_at END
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
	return &Added{Made: rest.Roots, Found: len(there), Skipped: asked.Roots - rest.Roots, Woken: rest.Queues(), IDs: rootIDs(plan, all)}, nil
}

// rootIDs lists those of the ids of all specs of a plan that are of its roots.
func rootIDs(plan *tree.Plan, all []tree.ID) (ids []tree.ID) {
	for i := range plan.Specs {
		if plan.Specs[i].Parent < 0 {
			ids = append(ids, all[i])
		}
	}
	return ids
}

// errAside undoes what only looked.
var errAside = errors.New("it only looked")

// aside runs f, which only reads, under the fixed plan, in a savepoint of the caller's transaction that is undone: the caller's own statements are planned as
// if nothing had been.
func aside(ctx context.Context, tx Tx, f func(Tx) error) error {
	err := tx.guard(ctx, func(tx Tx) error {
		if err := tx.query(ctx, fixedPlan, nil, drain); err != nil {
			return err
		}
		if err := f(tx); err != nil {
			return err
		}
		return errAside
	})
	if err == errAside { //nolint:errorlint // one that could not be undone wraps it, and is a failure
		return nil
	}
	return err
}

// openParent reads what the children need to know of their parent, and refuses one that takes none.
func (s *Store) openParent(ctx context.Context, tx Tx, text string, on *graft, more ...any) error {
	p := NotOpenError{ID: tree.ID(on.parent)}
	found := false
	err := tx.query(ctx, s.sql(text), append([]any{on.parent}, more...), func(rows scanner) error {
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
		return s.notOpen(ctx, tx, p.ID)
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

// notOpen says what keeps a job from taking children, or being sealed: a [*NotOpenError], unless the look fails.
func (s *Store) notOpen(ctx context.Context, on querier, id tree.ID) error {
	e := &NotOpenError{ID: id}
	err := on.query(ctx, s.sql(notOpenSQL), []any{int64(id)}, func(rows scanner) error {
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

// sealSQL seals an open job, by jobs_pkey (asked so, jobs_unsealed is no temptation), and makes it ready if it has nothing to wait for, or has it give up
// if a larger share of its children died than it tolerates. A settle that holds the row is waited for, and what it made of the row is what counts.
const sealSQL = `
UPDATE {s}.jobs p SET sealed = true, seal_by = NULL,
	closing = CASE WHEN ` + failsSealed + ` THEN 'fail_fast' END,
	closing_why = CASE WHEN ` + failsSealed + ` THEN format('%s of %s children of job %s had died when it was sealed', p.dead, ` + childrenAll + `, p.id) END,
	state = CASE WHEN NOT ` + sealedGate + ` THEN p.state WHEN p.run_at > now() THEN 'scheduled' ELSE 'ready' END
FROM (SELECT 0 AS n, 0 AS dead) m
WHERE p.id = $1::bigint AND p.state = 'waiting' AND p.sealed IS NOT TRUE AND p.closing IS NULL
RETURNING CASE WHEN p.state = 'waiting' THEN '' ELSE p.queue END, CASE WHEN p.closing IS NOT NULL THEN p.root_id ELSE 0 END`

// Sealed is the result of a seal.
type Sealed struct {
	Changed bool // it was open
	GivesUp bool // more of its children had died than it tolerates
	Swept        // what ended because of that
}

// Seal declares that an open job gets no more children. It becomes ready when those that it has are settled.
// If that is now, Woken has its queue. If more of them have died than [tree.TolerateRatio] allows, and [tree.Fail] applies, the
// job gives up, and what is below it is stopped as by [Store.Sweep]. Sealing a job that is sealed, or has completed, does
// nothing: whoever lost the answer may repeat it. Errors: [*NotOpenError]. Locks: the job's row; then those of a sweep.
func (s *Store) Seal(ctx context.Context, parent tree.ID) (out Sealed, err error) {
	var closing tree.ID
	err = s.again(ctx, func() (err error) {
		out, closing, err = s.seal(ctx, poolTx{s}, parent)
		return err
	})
	s.sweepSealed(ctx, &out, closing)
	return out, err
}

// SealTx is [Store.Seal] in the caller's transaction. After a [*NotOpenError] the transaction can still be
// used. Until it ends the job's row is locked, and settles of its children wait for it. A job that gives up is left to a later
// sweep, as a reaper's.
func (s *Store) SealTx(ctx context.Context, tx Tx, parent tree.ID) (woken []string, err error) {
	out, _, err := s.seal(ctx, tx, parent)
	return out.Woken, err
}

// sweepSealed ends what is below a job that gave up when it was sealed, in the tree that closes; 0: none does.
func (s *Store) sweepSealed(ctx context.Context, out *Sealed, closing tree.ID) {
	if closing != 0 {
		out.Swept, _ = s.Sweep(ctx, closing) // what is left of it a reaper does
	}
}

// seal returns also the root of the tree that the job is in, if it gives up.
func (s *Store) seal(ctx context.Context, on querier, parent tree.ID) (out Sealed, closing tree.ID, err error) {
	err = on.query(ctx, s.sql(sealSQL), []any{int64(parent)}, func(rows scanner) error {
		var queue string
		var root int64
		return scanAll(rows, func() error {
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
		err = s.notOpen(ctx, on, parent)
		var before *NotOpenError
		if errors.As(err, &before) && (before.Sealed || before.State == tree.Completed) {
			err = nil // it was sealed before
		}
	}
	if err != nil {
		return Sealed{}, 0, fmt.Errorf("seal job %d: %w", parent, err)
	}
	return out, closing, nil
}

// KeepOpen gives the producer of an open job more time: at least d from now to seal it, which is more
// than zero and at most [tree.MaxDuration]. Errors: [*NotOpenError]. Locks: the job's row, by jobs_pkey.
func (s *Store) KeepOpen(ctx context.Context, parent tree.ID, d time.Duration) error {
	if d <= 0 || d > tree.MaxDuration {
		return fmt.Errorf("coppice: %v to be sealed is not more than 0 and at most %v", d, tree.MaxDuration)
	}
	err := s.again(ctx, func() error {
		kept := false
		err := poolTx{s}.query(ctx, s.sql(`
			UPDATE {s}.jobs SET seal_by = greatest(seal_by, now() + $2::bigint * interval '1 millisecond')
			WHERE id = $1::bigint AND state = 'waiting' AND sealed IS NOT TRUE AND closing IS NULL RETURNING id`),
			[]any{int64(parent), millisUp(d)}, func(rows scanner) error {
				for rows.Next() {
					kept = true
				}
				return rows.Err()
			})
		if err != nil || kept {
			return err
		}
		return s.notOpen(ctx, poolTx{s}, parent)
	})
	if err != nil {
		return fmt.Errorf("keep job %d open: %w", parent, err)
	}
	return nil
}
