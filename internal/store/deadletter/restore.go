package deadletter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/notify"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// MaxRestoreEntries is how many dead letters one call may name.
const MaxRestoreEntries = 10_000

// MaxRestores is how many times a job may be restored and die again before a restore requires [RestoreOptions.Again].
// An edit, a snooze or a fan-out resets the count. The index dead_jobs_often also contains this number.
const MaxRestores = 5

// restoreChunk is the target number of dead letters per restore transaction. A transaction has fewer than twice as many
// unless a single tree is larger, since a tree is restored atomically.
const restoreChunk = 5_000

// RestoreOptions control how dead letters are restored. The zero value restores their whole trees without delay.
type RestoreOptions struct {
	// Only narrows the restore to the entries and their dead ancestors and descendants. The tree's other dead letters
	// remain and continue to block their parents.
	Only bool `json:"only,omitempty"`
	// Detach restores an orphan, with its descendants, as the root of a new tree. Otherwise an orphan is refused.
	Detach bool `json:"detach,omitempty"`
	// Reopen brings an orphan's completed ancestors back from the history as waiting finalizers, so that they recompute
	// their results. It needs their history and their children's. If Detach is also set, orphans whose ancestors cannot
	// be reopened are detached.
	Reopen bool `json:"reopen,omitempty"`
	// Again also accepts entries that have died again after each of MaxRestores restores, and jobs that were stopped
	// along with them. Otherwise these are refused, unless they are restored with another entry of their tree.
	Again bool `json:"again,omitempty"`
	// Delay postpones jobs that could run immediately. It ranges from zero (no delay) to tree.MaxDuration. A delayed
	// job keeps its position in its group, which is ordered by id, and blocks the group's later jobs.
	Delay time.Duration `json:"delay_ns,omitempty"`
	// Spread adds a further delay of up to this duration, distributed evenly in id order. At most tree.MaxDuration.
	Spread time.Duration `json:"spread_ns,omitempty"`
	// Priority is assigned to every restored job. If nil, jobs keep their priority.
	Priority *int `json:"priority,omitempty"`

	bulk   int64       // the bulk operation that restores; zero: none
	judged bool        // the bulk's canary or stop condition counts the restored jobs
	edit   *DeadEdit   // applied to the single entry after its restore; nil: none
	among  *DeadFilter // the request that the entries are part of; nil: they are the whole request
}

func (o *RestoreOptions) check() error {
	for _, d := range []struct {
		name string
		d    time.Duration
	}{{"delay", o.Delay}, {"spread", o.Spread}} {
		if d.d < 0 || d.d > tree.MaxDuration {
			return fmt.Errorf("coppice: the %s %v is outside 0 to %v", d.name, d.d, tree.MaxDuration)
		}
	}
	if p := o.Priority; p != nil && (*p < tree.MinPriority || *p > tree.MaxPriority) {
		return fmt.Errorf("coppice: priority %d is outside %d to %d", *p, tree.MinPriority, tree.MaxPriority)
	}
	return nil
}

// priority is Priority as a parameter.
func (o *RestoreOptions) priority() *int16 {
	if o.Priority == nil {
		return nil
	}
	return new(int16(*o.Priority))
}

// Restored is the result of a restore.
type Restored struct {
	Entries  int `json:"entries"`  // entries that caused a tree's restore: the first in each tree
	Trees    int `json:"trees"`    // trees in which jobs were restored
	Jobs     int `json:"jobs"`     // dead letters restored
	Waiting  int `json:"waiting"`  // of these, finalizers that wait for children
	Again    int `json:"again"`    // live finalizers that had been made ready and now wait again
	Stopped  int `json:"stopped"`  // of these, running ones: their claims are void and handlers cancelled
	Reopened int `json:"reopened"` // finalizers reopened from the history
	Detached int `json:"detached"` // orphans that became roots
	Keys     int `json:"keys"`     // dedup keys that were dropped
	// Left counts the dead letters that remain in these trees: orphans, descendants of closing jobs, and those excluded
	// by Only.
	Left int `json:"left"`
	// Refused lists the entries that were not restored, with reasons, in request order.
	Refused []Refusal `json:"refused"`
	// Roots lists the restored trees, in ascending order.
	Roots []tree.ID `json:"-"`
	// Woken lists the queues in which a job became ready or got a due time that workers do not know yet, in ascending
	// order.
	Woken []string `json:"-"`
	// Workers lists the workers whose claims were voided. They are notified on a best-effort basis.
	Workers []tree.WorkerID `json:"-"`

	apart []int64       // trees of detached orphans that still have dead letters
	parts map[int64]int // dead letters left per tree; set with Only, which may restore a tree in parts
}

// Add merges the result of a later restore into r.
func (r *Restored) Add(more *Restored) {
	r.Entries += more.Entries
	r.Trees += more.Trees
	r.Jobs += more.Jobs
	r.Waiting += more.Waiting
	r.Again += more.Again
	r.Stopped += more.Stopped
	r.Reopened += more.Reopened
	r.Detached += more.Detached
	r.Keys += more.Keys
	r.Left += more.Left
	r.Refused = append(r.Refused, more.Refused...)
	r.Roots = pgdb.Union(r.Roots, more.Roots)
	r.Woken = pgdb.Union(r.Woken, more.Woken)
	r.Workers = pgdb.Union(r.Workers, more.Workers)
	r.apart = append(r.apart, more.apart...)
	for root, left := range more.parts {
		if before, again := r.parts[root]; again {
			r.Trees--
			r.Left -= before
		}
		if r.parts == nil {
			r.parts = map[int64]int{}
		}
		r.parts[root] = left
	}
}

// Restore makes dead letters live again, together with the other restorable dead letters of their trees: the dead root,
// and every dead letter whose ancestors are live or also restored (docs/internals-dlq.md, Restore). Jobs keep their
// definition and start afresh. Attempts, errors, age and holds are cleared, the jobs are due immediately, and dedup
// keys are dropped, because newer jobs may hold them. A finalizer that regains pending children waits for them, even if
// it was ready or running. A running finalizer loses its claim without consuming an attempt.
//
// Entries that cannot be restored are refused with a reason and do not affect the others. Repeated entries, and entries
// restored along with another, count once. Each tree is restored atomically; small trees share a transaction. A tree
// that the database rejects is skipped ([Skipped]): the others are restored, and the error names the first skipped
// tree. The same applies to a tree in which another transaction holds a lock for two seconds, or for the session's own
// lock_timeout ([*jobsql.LockedError]). After any other error, the result reports the trees restored so far. The call is safe
// to repeat.
//
// Locks, each set by ascending id: live jobs that may regain children, dead parents, ended ancestors in the history,
// and finally the dead letters to restore.
func Restore(ctx context.Context, db *pgdb.DB, ids []tree.ID, o RestoreOptions, by jobsql.By) (*Restored, error) {
	var passed Skipped
	out, err := restore(ctx, db, ids, o, by, &passed)
	return out, errors.Join(err, passed.Err("restore dead letters"))
}

// RestoreMatching is Restore for a subset of the dead letters that match f. Every match counts as requested, so one
// that died during a once-only step may be restored along with another. Trees that the database rejects are recorded in
// passed rather than in the error; use the same passed in all calls for the filter.
func RestoreMatching(ctx context.Context, db *pgdb.DB, f DeadFilter, ids []tree.ID, o RestoreOptions, by jobsql.By, passed *Skipped) (*Restored, error) {
	if err := f.check(); err != nil {
		return &Restored{}, fmt.Errorf("restore dead letters: %w", err)
	}
	o.among = &f
	return restore(ctx, db, ids, o, by, passed)
}

func restore(ctx context.Context, db *pgdb.DB, ids []tree.ID, o RestoreOptions, by jobsql.By, passed *Skipped) (*Restored, error) {
	out := &Restored{}
	var entries restoreEntries
	err := db.Retry(ctx, pgdb.RetryConflicts, func() (err error) {
		out = &Restored{}
		entries, err = restorable(ctx, db, db.Autocommit(), ids, nil, o, by, out)
		return err
	})
	if err == nil {
		err = restoreAll(ctx, db, entries, o, by, passed, out)
	}
	entries.inOrder(out.Refused)
	notify.Directives(ctx, db, out.Workers)
	if err != nil {
		return out, fmt.Errorf("restore dead letters: %w", err)
	}
	return out, nil
}

// RestoreTx is [Restore] in the caller's transaction. It is atomic: an error leaves the transaction as it was
// before the call. Unless the caller calls [AfterRestore] after the commit, workers learn of voided claims only
// at their next heartbeat, and of restored jobs at their next poll.
func RestoreTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []tree.ID, o RestoreOptions, by jobsql.By) (*Restored, error) {
	for try := 1; ; try++ {
		var out *Restored
		err := pgdb.WithSavepoint(ctx, tx, func(tx pgdb.Tx) error {
			return pgdb.WithFixedPlan(ctx, tx, func() (err error) {
				out, err = restoreNow(ctx, db, tx, ids, o, by)
				return err
			})
		})
		if err == nil {
			return out, nil
		}
		if !moved(err, try) {
			return nil, fmt.Errorf("restore dead letters: %w", err)
		}
	}
}

// restoreNow looks up where the entries are and restores them, all in one transaction.
func restoreNow(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []tree.ID, o RestoreOptions, by jobsql.By) (*Restored, error) {
	out := &Restored{}
	e, err := restorable(ctx, db, tx, ids, nil, o, by, out)
	if err != nil || len(e.roots) == 0 {
		return out, err
	}
	one, err := restoreTrees(ctx, db, tx, e, e.roots, o, by)
	if err != nil {
		return nil, err
	}
	out.Add(one)
	e.inOrder(out.Refused)
	return out, nil
}

// AfterRestore notifies workers of a restore made in the caller's transaction. Call it after the commit.
func AfterRestore(ctx context.Context, db *pgdb.DB, r *Restored) error {
	notify.Directives(ctx, db, r.Workers)
	if len(r.Woken) == 0 {
		return nil
	}
	return notify.Wake(ctx, db, r.Woken)
}

// restoreAll restores trees, batching small ones into transactions of about restoreChunk dead letters.
func restoreAll(ctx context.Context, db *pgdb.DB, e restoreEntries, o RestoreOptions, by jobsql.By, passed *Skipped, out *Restored) error {
	for rest := passed.rest(e.roots); len(rest) > 0; {
		n, size := 0, 0
		for n < len(rest) && fits(size, e.weight(rest[n])) {
			size += e.weight(rest[n])
			n++
		}
		err := pgdb.InBatches(&pgdb.StateOf[deadLetterSizes](db).restore, rest[:n], func(roots []int64) error {
			one, err := restoreFree(ctx, db, e, roots, o, by, passed)
			if err == nil {
				out.Add(one)
			}
			return err
		}, passed.addTree)
		if err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// restoreFree restores trees in one transaction, skipping those that other transactions keep locked.
func restoreFree(ctx context.Context, db *pgdb.DB, e restoreEntries, roots []int64, o RestoreOptions, by jobsql.By, passed *Skipped) (*Restored, error) {
	for tries := 0; ; {
		roots = passed.rest(roots) // an earlier try may have skipped some
		if len(roots) == 0 {
			return &Restored{}, nil
		}
		out, err := restoreOwn(ctx, db, e, roots, o, by)
		if !pgdb.IsLockTimeout(err) {
			return out, err
		}
		locked, err := passLocked(ctx, db, err, "tree", passed, &tries, func(tx pgx.Tx) (map[int64]int64, error) {
			return lockedTrees(ctx, db, tx, e, roots, o, settle.FindHeldLocks)
		})
		if err != nil {
			return nil, err
		}
		for root := range locked {
			passed.leave(root)
		}
	}
}

// fits reports whether a tree may join a transaction, given the number of dead letters in each.
func fits(others, tree int) bool {
	return others == 0 || others < restoreChunk && tree <= restoreChunk
}

// restoreTries bounds the tries of a restore whose trees change between the survey and the locks.
const restoreTries = 10

// moved reports whether a restore should start over. Counters may mismatch because a job died between the survey and
// the locks; if the mismatch persists, they are wrong.
func moved(err error, try int) bool {
	return errors.Is(err, pgdb.ErrTreeChanged) && try < restoreTries || errors.Is(err, pgdb.ErrCounterMismatch) && try < 3
}

// restoreOwn restores trees in its own transaction. If they changed concurrently, it looks the entries up again, since
// they may now belong to another tree.
func restoreOwn(ctx context.Context, db *pgdb.DB, e restoreEntries, roots []int64, o RestoreOptions, by jobsql.By) (out *Restored, err error) {
	for try := 1; ; try++ {
		err = db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.InteractiveWait}, func(tx pgx.Tx) (err error) {
			if try == 1 {
				out, err = restoreTrees(ctx, db, pgdb.PgxTx(tx), e, roots, o, by)
			} else {
				out, err = restoreNow(ctx, db, pgdb.PgxTx(tx), e.idsWithin(roots), o, by)
			}
			return err
		})
		if !moved(err, try) {
			return out, err
		}
		if err := pgdb.WaitToRetry(ctx, try); err != nil {
			return nil, err
		}
	}
}

// restoreTrees restores as much of the given trees as it can, in one transaction.
func restoreTrees(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, e restoreEntries, roots []int64, o RestoreOptions, by jobsql.By) (*Restored, error) {
	e, added, err := together(ctx, db, tx, e, roots, o)
	if err != nil {
		return nil, joinedError{err} // even listing the added entries may time out
	}
	out, err := restoreJoined(ctx, db, tx, e, added, roots, o, by)
	if err != nil && len(added) > 0 {
		return nil, joinedError{err}
	}
	return out, err
}

// restoreJoined restores entries, among them those that [together] added.
func restoreJoined(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, e restoreEntries, added map[int64]bool, roots []int64, o RestoreOptions, by jobsql.By) (*Restored, error) {
	look, err := readSurvey(ctx, db, tx, e, roots, o)
	if err != nil {
		return nil, err
	}
	if err := lockSurveyed(ctx, db, tx, look, e, roots); err != nil {
		return nil, err
	}
	var often []Refusal
	// A bulk has read the versions of its own entries with its filter, and restoreSQL checks these.
	if o.among != nil && (o.bulk == 0 || len(added) > 0 || o.among.mayLapse()) {
		if e, often, err = stillAmong(ctx, db, tx, e, roots, o); err != nil || len(e.roots) == 0 {
			return &Restored{Refused: often}, err
		}
		roots = e.roots
	}
	if e.allSingle(roots) && !o.Only && o.Spread == 0 && o.edit == nil {
		return restoreSingles(ctx, db, tx, e, roots, o, by, &Restored{Refused: often})
	}
	if err := decideAll(ctx, db, tx, look, e, roots, o); err != nil {
		return nil, err
	}
	vanished, err := refuseMissing(ctx, db, tx, look.vanished)
	if err != nil {
		return nil, err
	}
	out := &Restored{Refused: slices.Concat(often, look.refused, vanished)}
	out.Refused = slices.DeleteFunc(out.Refused, func(r Refusal) bool { return added[int64(r.ID)] })
	if len(look.chosen) == 0 {
		return out, nil
	}
	if err := detach(ctx, db, tx, look, by, out); err != nil {
		return nil, err
	}
	if err := reopen(ctx, db, tx, look, o, by, out); err != nil {
		return nil, err
	}
	if err := bringBack(ctx, db, tx, look, e, o, by, out); err != nil {
		return nil, err
	}
	if o.edit != nil {
		entries, _ := e.within(roots)
		if err := applyEdit(ctx, db, tx, editBackSQL, tree.ID(entries[0]), *o.edit, by); err != nil {
			return nil, err
		}
	}
	return out, nil
}
