package deadletter

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// maxRejections bounds the database rejections that an operation tolerates, since the database may be rejecting
// everything.
const maxRejections = 100

// Skipped records the dead letters or trees that an operation skipped because the database rejected them, for example
// in a trigger, or another transaction kept them locked. More than 100 rejections end the operation. The zero value is
// empty.
type Skipped struct {
	first    error
	n        int
	rejected int            // how many of n the database rejected
	excluded map[int64]bool // trees (restore) or dead letters (delete) that later calls must not try again
}

// Err returns an error, prefixed with doing, that describes what was skipped, or nil if nothing was.
func (s *Skipped) Err(doing string) error {
	switch s.n {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("%s: %w", doing, s.first)
	}
	return fmt.Errorf("%s: %w; and %d more", doing, s.first, s.n-1)
}

// reject records a database rejection, or returns err if there have been too many.
func (s *Skipped) reject(err error) error {
	if s.rejected == maxRejections {
		return err
	}
	s.rejected++
	s.record(err)
	return nil
}

// record counts a skipped item, and keeps the first error.
func (s *Skipped) record(err error) {
	if s.n++; s.n == 1 {
		s.first = err
	}
}

// exclude makes later calls ignore a skipped tree or dead letter.
func (s *Skipped) exclude(id int64) {
	if s.excluded == nil {
		s.excluded = map[int64]bool{}
	}
	s.excluded[id] = true
}

// rejectTree records and excludes a tree that the database rejected, or returns an error if there have been too many.
func (s *Skipped) rejectTree(root int64, err error) error {
	if err := s.reject(fmt.Errorf("tree %d: %w", root, err)); err != nil {
		return err
	}
	s.exclude(root)
	return nil
}

// remaining returns the ids that are not excluded.
func (s *Skipped) remaining(ids []int64) []int64 {
	return pgdb.Without(ids, func(id int64) bool { return s.excluded[id] })
}

// runUnlocked calls do with the ids that are not excluded; what names such an item in errors. After a lock timeout it
// skips the items that findLocked maps to a locked job, and calls do with the others. If it finds none, it tries again
// a few times. Without findLocked, it returns the timeout.
func (s *Skipped) runUnlocked(ctx context.Context, db *pgdb.DB, what string, ids []int64,
	do func([]int64) error, findLocked func(pgx.Tx, []int64) (map[int64]int64, error),
) error {
	for tries := 0; ; {
		if ids = s.remaining(ids); len(ids) == 0 {
			return nil
		}
		err := do(ids)
		if !pgdb.IsLockTimeout(err) || findLocked == nil {
			return err
		}
		var found map[int64]int64
		findErr := db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan, PoolWait: pgdb.ShortPoolWait}, func(tx pgx.Tx) (err error) {
			if _, err := tx.Exec(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.BriefWait}.Settings()); err != nil {
				return err
			}
			found, err = findLocked(tx, ids)
			return err
		})
		if findErr != nil {
			return errors.Join(err, findErr)
		}
		if len(found) == 0 {
			if tries++; tries == settle.MaxLockTries {
				return err
			}
		}
		for _, id := range pgdb.SortedKeys(found) {
			locked := &storetype.LockedError{ID: tree.ID(found[id])}
			if s.n == 0 { // only the first is named in the error
				locked = jobsql.NewLockedError(ctx, db, found[id])
			}
			s.record(fmt.Errorf("%s %d: %w", what, id, locked))
			s.exclude(id)
		}
	}
}

// lockFinder is [settle.FindLocks], or [settle.FindHeldLocks] to ignore locks that pass from one transaction to the next.
type lockFinder func(ctx context.Context, db *pgdb.DB, tx pgx.Tx, ids []int64) (settle.Locks, error)

// rootsSQL reads the trees of live jobs and dead letters, using jobs_pkey and dead_jobs_pkey. It takes no locks.
const rootsSQL = `SELECT id, root_id FROM {s}.jobs WHERE id = ANY ($1::bigint[])
	UNION ALL SELECT id, root_id FROM {s}.dead_jobs WHERE id = ANY ($1::bigint[])`

// lockedTrees maps each tree whose restore would block to a job that another transaction has locked. It plans the
// restore without locks, so that it considers only the rows that the restore needs. It does not detect table locks or
// locks in other tables.
func lockedTrees(ctx context.Context, db *pgdb.DB, tx pgx.Tx,
	e entrySet, roots []int64, o RestoreOptions, find lockFinder,
) (map[int64]int64, error) {
	e, _, err := joinEntries(ctx, db, pgdb.PgxTx(tx), e, roots, o)
	if err != nil {
		return nil, err
	}
	plan, err := loadReadSet(ctx, db, pgdb.PgxTx(tx), e, roots, o, noLock)
	if err == nil {
		err = decideEntries(ctx, db, pgdb.PgxTx(tx), plan, e, roots, o)
	}
	if errors.Is(err, pgdb.ErrTreeChanged) { // the caller tries again
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	rows := pgdb.Union(pgdb.Union(plan.liveToLock, plan.deadToLock), pgdb.SortedKeys(plan.skip.jobs))
	if len(plan.chosen) > 0 {
		moved, err := movedRows(ctx, db, pgdb.PgxTx(tx), plan)
		if err != nil {
			return nil, err
		}
		rows = pgdb.Union(rows, moved)
	}
	locks, err := find(ctx, db, tx, rows)
	if err != nil || len(locks) == 0 {
		return nil, err
	}
	found, requested := map[int64]int64{}, pgdb.SetOf(roots)
	var id, root int64
	return found, pgdb.QueryTx(ctx, pgdb.PgxTx(tx), db.SQL(rootsSQL), []any{settle.LockedIDs(locks)}, pgdb.ScanEach([]any{&id, &root}, func() {
		if lowest, ok := found[root]; requested[root] && (!ok || id < lowest) {
			found[root] = id
		}
	}))
}

// LockedEntries maps each dead letter whose delete would block to the locked job: the dead letter or its parent.
func LockedEntries(ctx context.Context, db *pgdb.DB, tx pgx.Tx, ids []int64, find lockFinder) (map[int64]int64, error) {
	_, _, parentOf, err := readPositions(ctx, db, pgdb.PgxTx(tx), ids)
	if err != nil {
		return nil, err
	}
	locks, err := find(ctx, db, tx, pgdb.SortedUnique(slices.AppendSeq(slices.Clone(ids), maps.Values(parentOf))))
	if err != nil {
		return nil, err
	}
	found := map[int64]int64{}
	for _, id := range ids {
		for _, row := range []int64{id, parentOf[id]} {
			if _, ok := locks[tree.ID(row)]; ok {
				found[id] = row
			}
		}
	}
	return found, nil
}
