package bulk

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Entries that another transaction has locked are deferred until all others have been processed (docs/internals/dead-letters.md,
// Bulks).

// maxDeferred is the number of deferred items at which an operation waits for them instead of advancing. Every step
// writes the list.
const maxDeferred = 10_000

// maxLockedWait is the longest wait between steps when all remaining entries are locked.
const maxLockedWait = 10 * time.Second

// deferral is a deferred tree. It covers the entries that follow After, or all of them if After is nil. If Entry is
// set, it covers only that entry.
type deferral struct {
	Root  int64               `json:"root"`
	Entry tree.ID             `json:"entry,omitempty"`
	After *deadletter.DeadKey `json:"after,omitempty"`
	Row   int64               `json:"row,omitempty"` // the job that was locked; 0: the lock was not on a job

	FailureJob bool `json:"failure_job,omitempty"` // the tree is not locked, but waits for the canary or for its run
	Turn       bool `json:"turn,omitempty"`        // it is not locked, but follows the runs of earlier periods
}

// deferredBatch is the deferred work now being processed: either entries or all matches in some trees. If both are
// empty, the next batch has yet to be chosen.
type deferredBatch struct {
	Roots   []int64   `json:"roots,omitempty"`
	Entries []tree.ID `json:"entries,omitempty"`
}

// findDeferrals returns what to defer after a batch timed out on a lock. A retry defers whole trees. A delete defers
// single entries, or the tree if the lock is on the parent, which may have a million dead children.
func findDeferrals(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, batch *stepBatch) (found []deferral, err error) {
	var rows map[int64]int64
	if b.Kind == KindDelete {
		rootOf := rootsByID(batch.todo)
		rows, err = deadletter.LockedEntries(ctx, db, tx, pgdb.Bigints(deadletter.EntryIDs(batch.todo)), settle.FindLocks)
		whole := map[int64]bool{}
		for _, id := range pgdb.SortedKeys(rows) {
			switch root := rootOf[tree.ID(id)]; {
			case rows[id] == id || b.carried.Retrying != nil && b.carried.Retrying.Entries != nil:
				found = append(found, deferral{Root: root, Entry: tree.ID(id), Row: rows[id]})
			case !whole[root]:
				whole[root] = true
				found = append(found, deferral{Root: root, After: b.cursor, Row: rows[id]})
			}
		}
		found = slices.DeleteFunc(found, func(d deferral) bool { return d.Entry != 0 && whole[d.Root] })
	} else {
		rows, err = batch.loaded.LockedTrees(ctx, db, tx)
		for _, root := range pgdb.SortedKeys(rows) {
			found = append(found, deferral{Root: root, After: b.cursor, Row: rows[root]})
		}
	}
	if err == nil && len(found) == 0 { // a whole table may be locked, which ends the step
		_, err = tx.Exec(ctx, db.SQL(`LOCK TABLE {s}.jobs, {s}.dead_jobs IN ROW EXCLUSIVE MODE NOWAIT`))
	}
	return found, err
}

// deferFailureJobs keeps the failure jobs of a list out of a canary, because an alert that succeeds says nothing about the work. They
// follow the other entries. If there are no others, or more failure jobs than can be deferred, the canary has to take them.
func deferFailureJobs(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, list []deadletter.Entry) ([]deferral, error) {
	if b.State != StateCanary || b.carried.Retrying != nil || len(b.carried.Deferred) >= maxDeferred {
		return nil, nil
	}
	batch := newStepBatch(list, list)
	roots, err := onfailure.Among(ctx, db, pgdb.PgxTx(tx), pgdb.SortedUnique(batch.trees))
	found := pgdb.Column(roots, func(root int64) deferral { return deferral{Root: root, After: b.cursor, FailureJob: true} })
	return batch.deferEntries(nil, found), err
}

func (b *bulkRow) defersLockedEntries() bool {
	return slices.ContainsFunc(b.carried.Deferred, func(d deferral) bool { return !d.FailureJob })
}

// deferEntries excludes the found entries from the next try and adds them to deferred.
func (batch *stepBatch) deferEntries(deferred, found []deferral) []deferral {
	trees, entries := map[int64]bool{}, map[tree.ID]bool{}
	for _, d := range found {
		if d.Entry != 0 {
			entries[d.Entry] = true
		} else {
			trees[d.Root] = true
		}
	}
	for _, e := range batch.todo {
		entries[e.ID] = entries[e.ID] || trees[e.Root()]
	}
	for i, entry := range batch.list {
		batch.list[i].Deferred = entry.Deferred || entries[entry.ID]
	}
	deferred = slices.DeleteFunc(deferred, func(d deferral) bool { return trees[d.Root] }) // now deferred with their whole tree
	return append(deferred, found...)
}

// deferredTrees returns the trees that are deferred as a whole.
func (b *bulkRow) deferredTrees() []int64 {
	out := []int64{} // NULL would leave out everything
	for _, d := range b.carried.Deferred {
		if d.Entry == 0 {
			out = append(out, d.Root)
		}
	}
	return out
}

// nextDeferredBatch selects deferred work that is no longer locked, once all other entries have been processed. It
// reports whether the operation can only wait for locks, and if so describes one in Why.
func nextDeferredBatch(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow) (waits bool, err error) {
	retrying, deferred := b.carried.Retrying, b.carried.Deferred
	if retrying == nil && len(deferred) < maxDeferred || retrying != nil && len(retrying.Roots)+len(retrying.Entries) > 0 {
		return false, nil
	}
	var rows []int64
	for _, d := range deferred {
		if d.Row != 0 {
			rows = append(rows, d.Row)
		}
	}
	locks, err := settle.FindHeldLocks(ctx, db, tx, pgdb.SortedUnique(rows))
	if err != nil {
		return false, err
	}
	var free, locked, afterCanary []deferral
	canaryNeedsOthers := b.State == StateCanary && b.defersLockedEntries()
	for _, d := range deferred {
		if _, ok := locks[tree.ID(d.Row)]; ok {
			locked = append(locked, d)
		} else if d.FailureJob && canaryNeedsOthers {
			afterCanary = append(afterCanary, d)
		} else {
			free = append(free, d)
		}
	}
	switch {
	case retrying == nil && len(locked) < maxDeferred:
		return false, nil
	case retrying == nil || len(free) == 0:
		b.idle = true
		return true, describeLock(ctx, db, tx, b, locked[0])
	}
	free, rest, err := nextInTurn(ctx, db, tx, free)
	if err != nil {
		return false, err
	}
	b.carried.Deferred = slices.Concat(rest, afterCanary, locked)
	b.cursor = free[0].After
	for _, d := range free {
		switch {
		case (d.Entry == 0) != (free[0].Entry == 0) || !sameKey(d.After, b.cursor):
			b.carried.Deferred = append(b.carried.Deferred, d)
		case d.Entry != 0:
			retrying.Entries = append(retrying.Entries, d.Entry)
		default:
			retrying.Roots = append(retrying.Roots, d.Root)
		}
	}
	return false, nil
}

func sameKey(a, b *deadletter.DeadKey) bool {
	return a == b || a != nil && b != nil && a.ID == b.ID && a.FailedAt.Equal(b.FailedAt)
}

// describeLock sets Why to describe the lock that the operation is waiting for.
func describeLock(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, d deferral) error {
	by, err := jobsql.FindLocker(ctx, db, pgdb.PgxTx(tx), d.Row)
	b.Why = fmt.Sprintf("waiting for locked rows, including rows of tree %d: %v", d.Root, &storetype.LockedError{ID: tree.ID(d.Row), By: by})
	if d.Row == 0 {
		b.Why = fmt.Sprintf("waiting for rows that tree %d needs, locked by %v", d.Root, by)
	}
	return err
}

// lockedWait returns how long to wait when all remaining entries are locked: a tenth of the time since the last
// progress, between idleWait and maxLockedWait.
func (b *bulkRow) lockedWait() time.Duration {
	since := b.StartedAt
	if !b.SteppedAt.IsZero() {
		since = b.SteppedAt
	}
	return min(max(b.now.Sub(since)/10, idleWait), maxLockedWait)
}
