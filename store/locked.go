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

// lockedSQL lists the given jobs and dead letters that other transactions have locked, with the transaction ids, using
// jobs_pkey and dead_jobs_pkey. As a side effect it locks, without waiting, free rows that were locked in the past.
const lockedSQL = `
WITH live AS MATERIALIZED (SELECT id FROM {s}.jobs WHERE id = ANY ($1::bigint[]) AND xmax <> 0 FOR UPDATE SKIP LOCKED),
	dead AS MATERIALIZED (SELECT id FROM {s}.dead_jobs WHERE id = ANY ($1::bigint[]) AND xmax <> 0 FOR UPDATE SKIP LOCKED)
SELECT id, xmax FROM {s}.jobs WHERE id = ANY ($1::bigint[]) AND xmax <> 0 AND id NOT IN (SELECT id FROM live)
UNION ALL SELECT id, xmax FROM {s}.dead_jobs WHERE id = ANY ($1::bigint[]) AND xmax <> 0 AND id NOT IN (SELECT id FROM dead)`

// looksApart is how long one transaction must hold a row lock to count as left open. Coppice's own take milliseconds,
// but a parent whose children are settled by many workers is locked by one after another.
const looksApart = 100 * time.Millisecond

// Locks maps jobs and dead letters to the id of the open transaction that keeps them locked.
type Locks map[tree.ID]uint32

// Block reports whether settling e would have to wait: either its job is locked, or its parent is locked and the job
// does not return to its queue.
func (l Locks) Block(e *Ending) bool {
	_, job := l[e.ID]
	_, parent := l[e.ParentID]
	return job || parent && !e.goesBack()
}

// lockedIDs returns the locked ids, in ascending order.
func lockedIDs(l Locks) []int64 {
	ids := make([]int64, 0, len(l))
	for id := range l {
		ids = append(ids, int64(id))
	}
	slices.Sort(ids)
	return ids
}

// OpenLocks returns the endings' jobs, and the parents of those that end, that one transaction keeps locked for 100 ms
// or more. The call takes that long if any row is locked.
func (s *Store) OpenLocks(ctx context.Context, endings []Ending) (found Locks, err error) {
	rows, _ := lockOrder(pointers(endings))
	return s.openLocksOf(ctx, rows)
}

func (s *Store) openLocksOf(ctx context.Context, ids []int64) (found Locks, err error) {
	err = s.transact(ctx, txOptions{plan: freePlan, poolWait: shortPoolWait}, func(tx pgx.Tx) error {
		found, err = s.keptLocked(ctx, tx, ids)
		return err
	})
	return found, err
}

func (s *Store) keptLocked(ctx context.Context, tx pgx.Tx, ids []int64) (Locks, error) {
	found, err := s.locked(ctx, tx, ids)
	if err != nil || len(found) == 0 {
		return found, err
	}
	select {
	case <-time.After(looksApart):
		return s.stillLocked(ctx, tx, found)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// lineTries bounds the tries after a lock timeout when no lasting lock is found, either because the holder has finished
// or because many transactions are queued for the lock.
const lineTries = 3

// inTheWay returns which of ids are kept locked, after a transaction failed with the lock timeout err. If there are
// none, the caller should try again; tries counts these cases, up to lineTries.
func (s *Store) inTheWay(ctx context.Context, err error, ids []int64, tries *int) (Locks, error) {
	found, failed := s.openLocksOf(ctx, ids)
	if failed != nil {
		return nil, errors.Join(err, failed)
	}
	if len(found) == 0 {
		if *tries++; *tries == lineTries {
			return nil, err
		}
	}
	return found, nil
}

// StillLocked returns the locks that are still held by the same transactions.
func (s *Store) StillLocked(ctx context.Context, locks Locks) (still Locks, err error) {
	err = s.transact(ctx, txOptions{plan: freePlan, poolWait: shortPoolWait}, func(tx pgx.Tx) error {
		still, err = s.stillLocked(ctx, tx, locks)
		return err
	})
	return still, err
}

func (s *Store) stillLocked(ctx context.Context, tx pgx.Tx, locks Locks) (Locks, error) {
	found, err := s.locked(ctx, tx, lockedIDs(locks))
	maps.DeleteFunc(found, func(id tree.ID, by uint32) bool { return locks[id] != by })
	return found, err
}

// locked returns the rows that other transactions have locked now. It rolls back to a savepoint to release its own
// locks on the rest.
func (s *Store) locked(ctx context.Context, tx pgx.Tx, ids []int64) (Locks, error) {
	found := Locks{}
	err := pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, txOptions{plan: cachedPlan, lockWait: briefWait}.settings()); err != nil { // a whole table may be locked
			return err
		}
		rows, err := tx.Query(ctx, s.sql(lockedSQL), ids)
		if err != nil {
			return err
		}
		var id tree.ID
		var by uint32
		if _, err := pgx.ForEachRow(rows, []any{&id, &by}, func() error { found[id] = by; return nil }); err != nil {
			return err
		}
		return errRollback
	})
	if !errors.Is(err, errRollback) {
		return nil, fmt.Errorf("look for locked jobs: %w", err)
	}
	return found, nil
}
