package deadletter

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// Entries that another transaction has locked are deferred until all others have been processed (docs/internals-dlq.md,
// Bulks).

// stepOptions returns the options for a bulk step. Its lock timeout is short, because the caller may have other operations
// to advance.
func stepOptions() pgdb.TxOptions {
	return pgdb.TxOptions{Plan: pgdb.CachedPlan, Set: `set_config('lock_timeout', '100', true)`}
}

// bulkLater is the number of deferred items at which an operation waits for them instead of advancing. Every step
// writes the list.
const bulkLater = 10_000

// bulkLockedWait is the longest wait between steps when all remaining entries are locked.
const bulkLockedWait = 10 * time.Second

// putOff is a deferred tree. It covers the entries that follow After, or all of them if After is nil. If Entry is set,
// it covers only that entry.
type putOff struct {
	Root  int64    `json:"root"`
	Entry tree.ID  `json:"entry,omitempty"`
	After *DeadKey `json:"after,omitempty"`
	Row   int64    `json:"row,omitempty"` // the job that was locked; 0: the lock was not on a job
}

// bulkTurn is the deferred work now being processed: either entries or all matches in some trees. If both are empty,
// the next batch has yet to be chosen.
type bulkTurn struct {
	Roots   []int64   `json:"roots,omitempty"`
	Entries []tree.ID `json:"entries,omitempty"`
}

// lockedOf returns what to defer after an attempt timed out on a lock. A retry defers whole trees. A delete defers
// single entries, or the tree if the lock is on the parent, which may have a million dead children.
func lockedOf(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, t *stepAttempt) (found []putOff, err error) {
	var rows map[int64]int64
	if b.Kind == BulkDelete {
		ids := make([]int64, len(t.ids))
		rootOf := make(map[int64]int64, len(t.ids))
		for i, id := range t.ids {
			ids[i], rootOf[int64(id)] = int64(id), t.places[i].root
		}
		rows, err = lockedEntries(ctx, db, tx, ids, settle.FindLocks)
		whole := map[int64]bool{}
		for _, id := range pgdb.SortedKeys(rows) {
			switch root := rootOf[id]; {
			case rows[id] == id || b.notes.Turn != nil && b.notes.Turn.Entries != nil:
				found = append(found, putOff{Root: root, Entry: tree.ID(id), Row: rows[id]})
			case !whole[root]:
				whole[root] = true
				found = append(found, putOff{Root: root, After: b.cursor, Row: rows[id]})
			}
		}
		found = slices.DeleteFunc(found, func(p putOff) bool { return p.Entry != 0 && whole[p.Root] })
	} else {
		rows, err = lockedTrees(ctx, db, tx, t.entries, t.entries.roots, t.options, settle.FindLocks)
		for _, root := range pgdb.SortedKeys(rows) {
			found = append(found, putOff{Root: root, After: b.cursor, Row: rows[root]})
		}
	}
	if err == nil && len(found) == 0 { // a whole table may be locked, which ends the step
		_, err = tx.Exec(ctx, db.SQL(`LOCK TABLE {s}.jobs, {s}.dead_jobs IN ROW EXCLUSIVE MODE NOWAIT`))
	}
	return found, err
}

// putOff excludes the found entries from the next attempt and adds them to later.
func (t *stepAttempt) putOff(later, found []putOff) []putOff {
	trees, alone := map[int64]bool{}, map[tree.ID]bool{}
	for _, p := range found {
		if p.Entry != 0 {
			alone[p.Entry] = true
		} else {
			trees[p.Root] = true
		}
	}
	for i, id := range t.ids {
		alone[id] = alone[id] || trees[t.places[i].root]
	}
	for i, k := range t.list {
		t.list[i].later = k.later || alone[k.ID]
	}
	later = slices.DeleteFunc(later, func(p putOff) bool { return trees[p.Root] }) // now deferred with their whole tree
	return append(later, found...)
}

// putOffTrees returns the trees that are deferred as a whole.
func (b *bulkRow) putOffTrees() []int64 {
	out := []int64{} // NULL would leave out everything
	for _, p := range b.notes.Later {
		if p.Entry == 0 {
			out = append(out, p.Root)
		}
	}
	return out
}

// nextTurn selects deferred work that is no longer locked, once all other entries have been processed. It reports
// whether the operation can only wait for locks, and if so describes one in Why.
func nextTurn(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow) (waits bool, err error) {
	turn, later := b.notes.Turn, b.notes.Later
	if turn == nil && len(later) < bulkLater || turn != nil && len(turn.Roots)+len(turn.Entries) > 0 {
		return false, nil
	}
	var rows []int64
	for _, p := range later {
		if p.Row != 0 {
			rows = append(rows, p.Row)
		}
	}
	slices.Sort(rows)
	locks, err := settle.FindHeldLocks(ctx, db, tx, slices.Compact(rows))
	if err != nil {
		return false, err
	}
	var free, locked []putOff
	for _, p := range later {
		if _, is := locks[tree.ID(p.Row)]; is {
			locked = append(locked, p)
		} else {
			free = append(free, p)
		}
	}
	switch {
	case turn == nil && len(locked) < bulkLater:
		return false, nil
	case turn == nil || len(free) == 0:
		b.idle = true
		return true, waitFor(ctx, db, tx, b, locked[0])
	}
	b.notes.Later, b.cursor = locked, free[0].After
	for _, p := range free {
		switch {
		case (p.Entry == 0) != (free[0].Entry == 0) || !samePlace(p.After, b.cursor):
			b.notes.Later = append(b.notes.Later, p)
		case p.Entry != 0:
			turn.Entries = append(turn.Entries, p.Entry)
		default:
			turn.Roots = append(turn.Roots, p.Root)
		}
	}
	return false, nil
}

func samePlace(a, b *DeadKey) bool {
	return a == b || a != nil && b != nil && a.ID == b.ID && a.FailedAt.Equal(b.FailedAt)
}

// waitFor sets Why to describe the lock that the operation is waiting for.
func waitFor(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, p putOff) error {
	by, err := jobsql.FindLocker(ctx, db, pgdb.PgxTx(tx), p.Row)
	b.Why = fmt.Sprintf("waiting for locked rows, including rows of tree %d: %v", p.Root, &jobsql.LockedError{ID: tree.ID(p.Row), By: by})
	if p.Row == 0 {
		b.Why = fmt.Sprintf("waiting for rows that tree %d needs, locked by %v", p.Root, by)
	}
	return err
}

// lockedWait returns how long to wait when all remaining entries are locked: a tenth of the time since the last
// progress, between bulkRestWait and bulkLockedWait.
func (b *bulkRow) lockedWait() time.Duration {
	since := b.StartedAt
	if !b.SteppedAt.IsZero() {
		since = b.SteppedAt
	}
	return min(max(b.clock.Sub(since)/10, bulkRestWait), bulkLockedWait)
}
