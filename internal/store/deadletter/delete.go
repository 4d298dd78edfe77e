package deadletter

import (
	"context"
	"errors"
	"fmt"
	"slices"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// MaxDeleteEntries is how many dead letters one call may name.
const MaxDeleteEntries = MaxRestoreEntries

// deleteChunk bounds the dead letters of one transaction of a delete.
const deleteChunk = 1_000

// RefusedLiveChildren means that a dead letter cannot be deleted because it has live children. Cancel them or wait for
// them first.
const RefusedLiveChildren RefusedBecause = "live_children"

// Deleted is the result of a delete, or of a purge of one queue.
type Deleted struct {
	Entries int       `json:"entries"` // dead letters removed
	Resumed int       `json:"resumed"` // finalizers that have nothing left to wait for
	Refused []Refusal `json:"refused"` // in request order
	Woken   []string  `json:"-"`       // queues in which a job became ready or scheduled, ascending
}

// Add merges another result into d.
func (d *Deleted) Add(more *Deleted) {
	d.Entries += more.Entries
	d.Resumed += more.Resumed
	d.Refused = append(d.Refused, more.Refused...)
	d.Woken = pgdb.Union(d.Woken, more.Woken)
}

// DeletePlan describes what deleting all matches of a filter would do now.
type DeletePlan struct {
	Matched      int64 // dead letters
	LiveChildren int64 // matches that would be refused because they have live children
	Finalizers   int64 // live finalizers stalled by matches; they proceed once nothing else blocks them
	Kept         int64 // matches that would be deleted although exempt from retention
	Orphans      int64 // remaining dead letters whose parents would be deleted
	AtLeast      bool  // only DeletePlanEntries matches were examined: counts may be higher, and Orphans also lower
}

// DeletePlanEntries is the maximum number of dead letters whose relatives a [DeletePlan] examines.
const DeletePlanEntries = 100_000

// orphansLeft counts the dead children that would remain after deleting dead letters d. Each row adds its dead children
// to its own total and subtracts one from its parent's. A self-join of d could become a quadratic nested loop.
const orphansLeft = `(SELECT coalesce(sum(o.n), 0)::bigint FROM (SELECT sum(u.n) AS n FROM d
	CROSS JOIN LATERAL (VALUES (d.id, d.dead), (d.parent_id, -1)) AS u(id, n) WHERE d.pending = 0 GROUP BY u.id HAVING sum(u.n) > 0) o)`

// freed counts the stalled parents of the deletable dead letters in d, looking each up in jobs_pkey. OFFSET 0 keeps the
// planner from scanning all stalled jobs instead.
const freed = `(SELECT count(*) FROM (SELECT DISTINCT parent_id FROM d WHERE d.pending = 0) u
	CROSS JOIN LATERAL (SELECT state, stalled_at FROM {s}.jobs p WHERE p.id = u.parent_id OFFSET 0) p WHERE p.state = 'waiting' AND p.stalled_at IS NOT NULL)`

// PlanDelete reports what deleting the dead letters that match f would do. It counts them like [CountDead],
// samples the newest like [DeadLetters], and looks up their parents in jobs_pkey regardless of statistics. It
// takes no locks. Errors: [jobsql.ErrBadFilter].
func PlanDelete(ctx context.Context, db *pgdb.DB, f DeadFilter) (plan DeletePlan, err error) {
	if plan.Matched, err = CountDead(ctx, db, f); err != nil || plan.Matched == 0 {
		return plan, err
	}
	var looked int64
	err = readDead(ctx, db, &f, true, func() (string, []any, error) {
		// Ask for no more than match, or the scan would read all other rows in search of one more.
		some := f.someDead(int(min(plan.Matched, DeletePlanEntries)), "d.id, d.parent_id, d.pending, d.dead, d.kept").PlaceholderFormat(sq.Question)
		return sq.Select("count(*)", "count(*) FILTER (WHERE d.pending > 0)", freed, "count(*) FILTER (WHERE d.kept AND d.pending = 0)", orphansLeft).
			PlaceholderFormat(sq.Dollar).PrefixExpr(sq.ConcatExpr("WITH d AS MATERIALIZED (", some, ")")).From("d").ToSql()
	}, pgdb.ScanRow(&looked, &plan.LiveChildren, &plan.Finalizers, &plan.Kept, &plan.Orphans))
	if err != nil {
		return plan, fmt.Errorf("plan a delete of dead letters: %w", err)
	}
	if plan.AtLeast = looked == DeletePlanEntries && plan.Matched > looked; !plan.AtLeast {
		plan.Matched = looked // some may have gone since
	}
	return plan, nil
}

// DeleteDead permanently removes dead letters, with their errors and their children's results. A finalizer with nothing
// left to wait for then proceeds without them. Dead children of a deleted job become orphans.
//
// Jobs that are not dead letters or have live children are refused and do not affect the others. An entry is skipped if
// the database rejects it ([Skipped]), or if another transaction keeps it or its parent locked for two seconds or the
// session's own lock_timeout ([*jobsql.LockedError]). The others are still deleted, and the error names the first skipped
// entry. After any other error, the result reports what was deleted so far.
//
// Locks: live parents by ascending id, then dead parents, then parents in the history, so that they cannot be reopened,
// then the other dead letters.
func DeleteDead(ctx context.Context, db *pgdb.DB, ids []tree.ID, by jobsql.By) (*Deleted, error) {
	var passed Skipped
	out, err := deleteDead(ctx, db, ids, &Removal{By: by, Action: "delete"}, &passed)
	return out, errors.Join(err, passed.Err("delete dead letters"))
}

// DeleteStillMatching is DeleteDead for dead letters that recently matched f. It silently skips any that no longer
// match once locked, for example because they were restored and died again, or are now kept. Entries that the database
// rejects are recorded in passed rather than in the error; use the same passed in all calls for the filter.
func DeleteStillMatching(ctx context.Context, db *pgdb.DB, f DeadFilter, ids []tree.ID, by jobsql.By, passed *Skipped) (*Deleted, error) {
	if err := f.check(); err != nil {
		return &Deleted{}, fmt.Errorf("delete dead letters: %w", err)
	}
	return deleteDead(ctx, db, ids, &Removal{By: by, Action: "delete", still: &f}, passed)
}

func deleteDead(ctx context.Context, db *pgdb.DB, ids []tree.ID, why *Removal, passed *Skipped) (*Deleted, error) {
	out := &Deleted{}
	if err := why.By.Check(); err != nil {
		return out, err
	}
	if len(ids) > MaxDeleteEntries {
		return out, fmt.Errorf("coppice: %d entries; at most %d at a time", len(ids), MaxDeleteEntries)
	}
	seen := make(map[tree.ID]bool, len(ids))
	var asked []int64
	for _, id := range ids {
		if !seen[id] {
			seen[id] = true
			asked = append(asked, int64(id))
		}
	}
	for chunk := range slices.Chunk(asked, deleteChunk) {
		if err := removeAll(ctx, db, chunk, why, passed, out); err != nil {
			return out, fmt.Errorf("delete dead letters: %w", err)
		}
	}
	return out, nil
}

// maxPassedBy bounds the database rejections that an operation tolerates, since the database may be rejecting
// everything.
const maxPassedBy = 100

// Skipped records the dead letters or trees that an operation skipped because the database rejected them, for example
// in a trigger, or another transaction kept them locked. More than 100 rejections end the operation. The zero value is
// empty.
type Skipped struct {
	first   error
	n       int
	refused int            // how many of n the database rejected
	left    map[int64]bool // trees (restore) or dead letters (delete) that later calls must not try again
}

// Err returns an error, prefixed with doing, that describes what was skipped, or nil if nothing was.
func (p *Skipped) Err(doing string) error {
	switch p.n {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("%s: %w", doing, p.first)
	}
	return fmt.Errorf("%s: %w; and %d more", doing, p.first, p.n-1)
}

// add records a database rejection, or returns err if there have been too many.
func (p *Skipped) add(err error) error {
	if p.refused == maxPassedBy {
		return err
	}
	p.refused++
	p.pass(err)
	return nil
}

func (p *Skipped) pass(err error) {
	if p.n++; p.n == 1 {
		p.first = err
	}
}

// leave makes later calls ignore a skipped tree or dead letter.
func (p *Skipped) leave(id int64) {
	if p.left == nil {
		p.left = map[int64]bool{}
	}
	p.left[id] = true
}

// rest returns the ids that have not been passed to leave.
func (p *Skipped) rest(ids []int64) []int64 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int64) bool { return p.left[id] })
}

// addTree skips a tree that the database rejected, or returns an error if there have been too many.
func (p *Skipped) addTree(root int64, err error) error {
	if err := p.add(fmt.Errorf("tree %d: %w", root, err)); err != nil {
		return err
	}
	p.leave(root)
	return nil
}

// removeAll removes dead letters, in one transaction if possible. It stops after too many rejections; earlier removals
// remain committed.
func removeAll(ctx context.Context, db *pgdb.DB, ids []int64, why *Removal, passed *Skipped, out *Deleted) error {
	return pgdb.InBatches(&pgdb.StateOf[deadLetterSizes](db).remove, ids, func(ids []int64) error {
		one, err := removeFree(ctx, db, ids, why, passed)
		if err == nil {
			out.Add(one)
		}
		return err
	}, func(id int64, err error) error { return passed.add(fmt.Errorf("dead letter %d: %w", id, err)) })
}

// removeFree removes dead letters in one transaction, skipping those that other transactions keep locked.
func removeFree(ctx context.Context, db *pgdb.DB, ids []int64, why *Removal, passed *Skipped) (*Deleted, error) {
	for tries := 0; ; {
		ids = passed.rest(ids) // an earlier try may have skipped some
		if len(ids) == 0 {
			return &Deleted{}, nil
		}
		out, err := removeDead(ctx, db, ids, why)
		if !pgdb.IsLockTimeout(err) || why.Queue != "" {
			return out, err
		}
		locked, err := passLocked(ctx, db, err, "dead letter", passed, &tries, func(tx pgx.Tx) (map[int64]int64, error) {
			return lockedEntries(ctx, db, tx, ids, settle.FindHeldLocks)
		})
		if err != nil {
			return nil, err
		}
		for id := range locked {
			passed.leave(id)
		}
	}
}
