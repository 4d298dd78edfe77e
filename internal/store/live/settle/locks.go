package settle

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// lockedSQL lists the given jobs and dead letters that other transactions have locked, with the transaction ids, using
// jobs_pkey and dead_jobs_pkey. As a side effect it locks, without waiting, free rows that were locked in the past.
const lockedSQL = `
WITH live AS MATERIALIZED (SELECT id FROM {s}.jobs WHERE id = ANY ($1::bigint[]) AND xmax <> 0 FOR UPDATE SKIP LOCKED),
	dead AS MATERIALIZED (SELECT id FROM {s}.dead_jobs WHERE id = ANY ($1::bigint[]) AND xmax <> 0 FOR UPDATE SKIP LOCKED)
SELECT id, xmax FROM {s}.jobs WHERE id = ANY ($1::bigint[]) AND xmax <> 0 AND id NOT IN (SELECT id FROM live)
UNION ALL SELECT id, xmax FROM {s}.dead_jobs WHERE id = ANY ($1::bigint[]) AND xmax <> 0 AND id NOT IN (SELECT id FROM dead)`

// lockRecheckDelay is how long one transaction must hold a row lock to count as left open. Coppice's own take milliseconds,
// but a parent whose children are settled by many workers is locked by one after another.
const lockRecheckDelay = 100 * time.Millisecond

// Locks maps jobs and dead letters to the id of the open transaction that keeps them locked.
type Locks map[tree.ID]uint32

// Block reports whether settling o would have to wait: either its job is locked, or its parent is locked and the job
// does not return to its queue.
func (l Locks) Block(o *Outcome) bool {
	_, job := l[o.ID]
	_, parent := l[o.ParentID]
	return job || parent && !o.reschedules()
}

// LockedIDs returns the locked ids, in ascending order.
func LockedIDs(l Locks) []int64 {
	ids := make([]int64, 0, len(l))
	for id := range l {
		ids = append(ids, int64(id))
	}
	slices.Sort(ids)
	return ids
}

// BlockingLocks returns the outcomes' jobs, and the parents of those that end, that one transaction keeps locked for 100 ms
// or more. The call takes that long if any row is locked.
func BlockingLocks(ctx context.Context, db *pgdb.DB, outcomes []Outcome) (Locks, error) {
	rows, _ := LockOrder(pgdb.Pointers(outcomes))
	return heldLocks(ctx, db, rows)
}

// heldLocks is FindHeldLocks in a transaction of its own.
func heldLocks(ctx context.Context, db *pgdb.DB, ids []int64) (found Locks, err error) {
	err = db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan, PoolWait: pgdb.ShortPoolWait}, func(tx pgx.Tx) error {
		found, err = FindHeldLocks(ctx, db, tx, ids)
		return err
	})
	return found, err
}

// FindHeldLocks is like [FindLocks], but ignores locks that pass to another transaction or end within 100 ms.
func FindHeldLocks(ctx context.Context, db *pgdb.DB, tx pgx.Tx, ids []int64) (Locks, error) {
	found, err := FindLocks(ctx, db, tx, ids)
	if err != nil || len(found) == 0 {
		return found, err
	}
	select {
	case <-time.After(lockRecheckDelay):
		return stillLocked(ctx, db, tx, found)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// MaxLockTries bounds the tries after a lock timeout when no lasting lock is found, either because the holder has finished
// or because many transactions are queued for the lock.
const MaxLockTries = 3

// LocksAfterTimeout returns which of ids are kept locked, after a transaction findErr with the lock timeout err. If there are
// none, the caller should try again; tries counts these cases, up to MaxLockTries.
func LocksAfterTimeout(ctx context.Context, db *pgdb.DB, err error, ids []int64, tries *int) (Locks, error) {
	found, findErr := heldLocks(ctx, db, ids)
	if findErr != nil {
		return nil, errors.Join(err, findErr)
	}
	if len(found) == 0 {
		if *tries++; *tries == MaxLockTries {
			return nil, err
		}
	}
	return found, nil
}

// ExplainLockTimeout turns a lock timeout into a [*storetype.LockedError] if a transaction keeps one of the jobs locked. It
// returns other errors, and nil, unchanged.
func ExplainLockTimeout(ctx context.Context, db *pgdb.DB, err error, ids []int64) error {
	if !pgdb.IsLockTimeout(err) {
		return err
	}
	found, findErr := heldLocks(ctx, db, ids)
	if findErr != nil || len(found) == 0 {
		return err
	}
	return jobsql.NewLockedError(ctx, db, LockedIDs(found)[0])
}

// StillLocked returns the locks that are still held by the same transactions.
func StillLocked(ctx context.Context, db *pgdb.DB, locks Locks) (still Locks, err error) {
	err = db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan, PoolWait: pgdb.ShortPoolWait}, func(tx pgx.Tx) error {
		still, err = stillLocked(ctx, db, tx, locks)
		return err
	})
	return still, err
}

func stillLocked(ctx context.Context, db *pgdb.DB, tx pgx.Tx, locks Locks) (Locks, error) {
	found, err := FindLocks(ctx, db, tx, LockedIDs(locks))
	maps.DeleteFunc(found, func(id tree.ID, xid uint32) bool { return locks[id] != xid })
	return found, err
}

// FindLocks returns the rows that other transactions have locked now. It rolls back to a savepoint to release its own
// locks on the others.
func FindLocks(ctx context.Context, db *pgdb.DB, tx pgx.Tx, ids []int64) (Locks, error) {
	found := Locks{}
	err := pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error {
		o := pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.BriefWait} // a whole table may be locked
		if _, err := tx.Exec(ctx, o.Settings()); err != nil {
			return err
		}
		rows, err := tx.Query(ctx, db.SQL(lockedSQL), ids)
		if err != nil {
			return err
		}
		var id tree.ID
		var xid uint32
		if _, err := pgx.ForEachRow(rows, []any{&id, &xid}, func() error { found[id] = xid; return nil }); err != nil {
			return err
		}
		return pgdb.ErrRollback
	})
	if !errors.Is(err, pgdb.ErrRollback) {
		return nil, fmt.Errorf("look for locked jobs: %w", err)
	}
	return found, nil
}
