package deadletter

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// This file finds the locked rows that block an operation on dead letters, so that it can continue with the rest.

// looksForLocks is [settle.FindLocks], or [settle.FindHeldLocks] to ignore locks that pass from one transaction to the next.
type looksForLocks func(ctx context.Context, db *pgdb.DB, tx pgx.Tx, ids []int64) (settle.Locks, error)

// lockedTrees maps each tree whose restore would block to a job that another transaction has locked. It plans the
// restore without locks, so that it considers only the rows that the restore needs. It does not detect table locks or
// locks in other tables.
func lockedTrees(ctx context.Context, db *pgdb.DB, tx pgx.Tx, e restoreEntries, roots []int64, o RestoreOptions, look looksForLocks) (map[int64]int64, error) {
	e, _, err := together(ctx, db, pgdb.PgxTx(tx), e, roots, o)
	if err != nil {
		return nil, err
	}
	plan, err := readSurvey(ctx, db, pgdb.PgxTx(tx), e, roots, o)
	if err == nil {
		err = readLocked(ctx, db, pgdb.PgxTx(tx), plan, e, roots, "")
	}
	if err == nil {
		err = decideAll(ctx, db, pgdb.PgxTx(tx), plan, e, roots, o)
	}
	if errors.Is(err, pgdb.ErrTreeChanged) { // the caller tries again
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	rows := pgdb.Union(slices.Clone(plan.lockLive), plan.lockDead)
	if len(plan.chosen) > 0 {
		moved, err := moves(ctx, db, pgdb.PgxTx(tx), plan)
		if err != nil {
			return nil, err
		}
		rows = pgdb.Union(rows, moved)
	}
	locks, err := look(ctx, db, tx, rows)
	if err != nil || len(locks) == 0 {
		return nil, err
	}
	// By jobs_pkey and dead_jobs_pkey. No locks.
	in, err := tx.Query(ctx, db.SQL(`SELECT id, root_id FROM {s}.jobs WHERE id = ANY ($1::bigint[])
		UNION ALL SELECT id, root_id FROM {s}.dead_jobs WHERE id = ANY ($1::bigint[])`), settle.LockedIDs(locks))
	if err != nil {
		return nil, err
	}
	found, asked := map[int64]int64{}, slices.Sorted(slices.Values(roots))
	var id, root int64
	_, err = pgx.ForEachRow(in, []any{&id, &root}, func() error {
		_, wanted := slices.BinarySearch(asked, root)
		if first, there := found[root]; wanted && (!there || id < first) {
			found[root] = id
		}
		return nil
	})
	return found, err
}

// lockedEntries maps each dead letter whose delete would block to the locked job: the dead letter or its parent.
func lockedEntries(ctx context.Context, db *pgdb.DB, tx pgx.Tx, ids []int64, look looksForLocks) (map[int64]int64, error) {
	parentOf := make(map[int64]int64, len(ids))
	in, err := tx.Query(ctx, db.SQL(deadPlacesSQL), ids)
	if err != nil {
		return nil, err
	}
	rows := slices.Clone(ids)
	var id, parent int64
	if _, err := pgx.ForEachRow(in, []any{&id, &parent, nil}, func() error {
		if parentOf[id] = parent; parent != 0 {
			rows = append(rows, parent)
		}
		return nil
	}); err != nil {
		return nil, err
	}
	slices.Sort(rows)
	locks, err := look(ctx, db, tx, slices.Compact(rows))
	if err != nil {
		return nil, err
	}
	found := map[int64]int64{}
	for _, id := range ids {
		for _, row := range []int64{id, parentOf[id]} {
			if _, is := locks[tree.ID(row)]; is {
				found[id] = row
			}
		}
	}
	return found, nil
}

// passLocked handles the lock timeout err by finding the blocked items, recording them in passed and returning them. If
// there are none, the caller should try again; tries counts these cases, up to settle.LineTries.
func passLocked(ctx context.Context, db *pgdb.DB, err error, what string, passed *Skipped, tries *int, look func(tx pgx.Tx) (map[int64]int64, error)) (map[int64]int64, error) {
	var found map[int64]int64
	failed := db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan, PoolWait: pgdb.ShortPoolWait}, func(tx pgx.Tx) (err error) {
		if _, err := tx.Exec(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.BriefWait}.Settings()); err != nil {
			return err
		}
		found, err = look(tx)
		return err
	})
	if failed != nil {
		return nil, errors.Join(err, failed)
	}
	if len(found) == 0 {
		if *tries++; *tries == settle.MaxLockTries {
			return nil, err
		}
	}
	for _, id := range pgdb.SortedKeys(found) {
		locked := &jobsql.LockedError{ID: tree.ID(found[id])}
		if passed.n == 0 { // only the first is named in the error
			locked = jobsql.NewLockedError(ctx, db, found[id])
		}
		passed.pass(fmt.Errorf("%s %d: %w", what, id, locked))
	}
	return found, nil
}
