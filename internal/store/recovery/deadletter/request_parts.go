package deadletter

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// A canary or a pace protects a service that may still be down, so a large tree must not return at once. The retry decides about such a
// tree as a whole, lists what would return, and then restores that list in parts, each as with the option Only.
//
// For example, a dead root has 349 dead children, of which the filter selects 300. One of the others is undecided.
//
//	the division   the 300 selected children, and then 48 others; the undecided one would not have returned either
//	each part      some of these, and with the first also the root, which waits for the rest
//
// Deciding first gives the parts the outcome that one transaction would have had. It also keeps the work linear in the size of the tree.

// MaxUndivided is the number of dead letters up to which a tree always returns at once.
const MaxUndivided = 20

// PartLimits are the most dead letters that return at once. Zero means any number.
type PartLimits struct {
	Pace   int // for all trees
	Canary int // for the trees that the canary takes
}

// Least returns the limit for a tree that both apply to, or zero.
func (l PartLimits) Least() int {
	if l.Pace == 0 || l.Canary == 0 {
		return l.Pace + l.Canary
	}
	return min(l.Pace, l.Canary)
}

// Division lists the dead letters of a tree that returns in parts.
type Division struct {
	Root      int64
	Jobs      []int64 // in the order of their return; their dead ancestors return with them
	Selected  []bool  // whether each is an entry of the request
	Ancestors int     // the entries among those ancestors
	Parents   []int64 // of the jobs, each once
}

// divisionSQL lists the dead letters of pickedSQL and of @skipped, except those that the operation @bulk_id has restored before. It says
// whether each regains children, is blocked, and has a group. It uses dead_jobs_pkey, without locks.
var divisionSQL = sync.OnceValue(func() statement {
	return named(`WITH RECURSIVE ` + pickedSQL + `
SELECT d.id, coalesce(d.parent_id, 0), b.regained > 0, ` + jobsql.Blocked + `, d.group_key IS NOT NULL
FROM (SELECT id, max(regained) AS regained FROM (SELECT id, regained FROM subtree UNION ALL SELECT unnest(@skipped::bigint[]), 0) u GROUP BY id) b
CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = b.id OFFSET 0) d
WHERE d.bulk_id IS DISTINCT FROM @bulk_id::bigint ORDER BY d.id`)
})

// listedJob is a row of divisionSQL.
type listedJob struct {
	id, parent                     int64
	isAncestor, blocked, isGrouped bool
}

// rank orders the jobs of a division. The selected ones come first, because a canary is to try those. A group keeps its order, and
// jobs that will not run yet, or are only cancelled, come last.
func (j listedJob) rank(selected, skipped bool) int {
	switch {
	case skipped:
		return 3
	case j.blocked:
		return 2
	case selected || j.isGrouped:
		return 0
	}
	return 1
}

// Divide returns the division of the batch's first tree that would restore more than limit dead letters, or nil. It passes over the
// tree except. It takes no locks.
func (b *Batch) Divide(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, limit int, except int64) (*Division, error) {
	for _, root := range b.roots {
		if root == except || b.deadLetters[root] <= min(limit, restoreBatchSize) { // they are counted no further
			continue
		}
		if d, err := divide(ctx, db, tx, b.entrySet, root, b.options, limit); d != nil || err != nil {
			return d, err
		}
	}
	return nil, nil
}

// PlanDivision is [Batch.Divide] for the tree of one match of a prepared filter.
func PlanDivision(ctx context.Context, db *pgdb.DB, f *DeadFilter, entry tree.ID, o RestoreOptions, limit int) (d *Division, err error) {
	if o, err = Compare(ctx, db, *f, o, nil); err != nil {
		return nil, err
	}
	o.filter = f
	err = db.Read(ctx, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan}.Settings()); err != nil {
			return err
		}
		e, _, err := groupEntries(ctx, db, pgdb.PgxTx(tx), []tree.ID{entry}, nil, o)
		if err == nil && len(e.roots) > 0 {
			d, err = divide(ctx, db, pgdb.PgxTx(tx), e, e.roots[0], o, limit)
		}
		return err
	})
	return d, err
}

func divide(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, e entrySet, root int64, o RestoreOptions, limit int) (*Division, error) {
	rs, err := foreseeTree(ctx, db, tx, e, root, o)
	if err != nil || rs == nil {
		return nil, err
	}
	picked, _ := rs.pickedParams()
	var jobs []listedJob
	var j listedJob
	read := pgdb.ScanEach([]any{&j.id, &j.parent, &j.isAncestor, &j.blocked, &j.isGrouped}, func() { jobs = append(jobs, j) })
	err = divisionSQL().query(ctx, db, tx, read, picked, params{"skipped": pgdb.SortedKeys(rs.skip.jobs), "bulk_id": o.bulk})
	if err != nil || len(jobs)-len(rs.skip.jobs) <= limit {
		return nil, err
	}
	if together, err := findIndivisible(ctx, db, tx, picked, []int64{root}); err != nil || together[root] {
		return nil, err
	}
	selected, err := matchingIDs(ctx, db, tx, o.filter, pgdb.Column(jobs, func(j listedJob) int64 { return j.id }))
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(jobs, func(a, b listedJob) int {
		return a.rank(selected[a.id], rs.skip.has(a.id)) - b.rank(selected[b.id], rs.skip.has(b.id))
	})
	d, parents := &Division{Root: root}, map[int64]bool{}
	for _, j := range jobs {
		parents[j.parent] = true
		switch {
		case !j.isAncestor || rs.skip.has(j.id):
			d.Jobs, d.Selected = append(d.Jobs, j.id), append(d.Selected, selected[j.id])
		case selected[j.id]:
			d.Ancestors++
		}
	}
	d.Parents = slices.Sorted(maps.Keys(parents))
	return d, nil
}

// withUndoSQL lists those of the trees $1 that have an undo job. It uses the primary keys and history_id, without locks.
const withUndoSQL = `SELECT u.id FROM unnest($1::bigint[]) AS u(id) WHERE (SELECT ` + jobsql.HasUndoJob + ` FROM (
	SELECT meta FROM {s}.jobs WHERE id = u.id UNION ALL SELECT meta FROM {s}.dead_jobs WHERE id = u.id
	UNION ALL SELECT meta FROM {s}.history WHERE id = u.id LIMIT 1) r)`

// findIndivisible returns the trees that must return at once. Those with an undo job are among them, since a death in one part would undo the
// tree while the next parts add to its work.
func findIndivisible(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, picked params, trees []int64) (map[int64]bool, error) {
	found, err := findOptionalWithDependents(ctx, db, tx, picked, trees)
	if err != nil {
		return nil, err
	}
	var root int64
	return found, pgdb.QueryTx(ctx, tx, db.SQL(withUndoSQL), []any{trees}, pgdb.ScanEach([]any{&root}, func() { found[root] = true }))
}

// foreseeTree decides about a tree as its restore would, but without locks. It returns nil if nothing would return.
func foreseeTree(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, e entrySet, root int64, o RestoreOptions) (*readSet, error) {
	e, _, err := joinEntries(ctx, db, tx, e, []int64{root}, o)
	if err != nil {
		return nil, joinedError{err}
	}
	states := newStateCheck(db, tx, o)
	roots, _, err := states.refuse(ctx, e, []int64{root})
	if err != nil {
		return nil, err
	}
	rs, err := states.foresee(ctx, e, roots)
	if err != nil || len(rs.chosen) == 0 {
		return nil, err
	}
	outlook, err := states.judge(ctx, rs, nil)
	if err != nil || len(outlook.Stopped) > 0 {
		return nil, err
	}
	return rs, nil
}

// untriedSQL lists those of the jobs $1 that are dead letters, and that the operation $2 has not restored. It uses dead_jobs_pkey, without locks.
const untriedSQL = `SELECT u.id FROM unnest($1::bigint[]) AS u(id)
	WHERE (SELECT d.bulk_id IS DISTINCT FROM $2::bigint FROM {s}.dead_jobs d WHERE d.id = u.id)`

// Untried returns those of the jobs that are dead letters, and that the operation has not restored.
func (r *Request) Untried(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64) (untried []int64, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(untriedSQL), []any{ids, int64(r.Bulk)}, scanIDs(&untried))
	return untried, err
}

// RestorePart restores some jobs of a [Division]. isLater says that an earlier part has changed the tree. The refusals must not be reported,
// because an entry that stays dead is processed again when the operation reaches it. Locks: as [Restore].
func (r *Request) RestorePart(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64, isLater, isLast bool) (out BatchResult, err error) {
	o := r.options()
	o.part = &part{isLater: isLater, endsTree: isLast && !o.Only}
	o.Only, o.Again = true, true // the division has applied the restore limit
	if ids, err = r.Untried(ctx, db, tx, ids); err != nil {
		return out, err
	}
	if out.Restored, err = loadAndRestore(ctx, db, tx, treeIDs(ids), o, r.Actor); err != nil {
		return out, err
	}
	err = out.followDetached(ctx, db, tx, o)
	return out, err
}

// part marks the options with which a part is restored. Its entries need not be selected.
type part struct {
	isLater  bool
	endsTree bool // with it, the whole tree has returned
}

// entriesMatchFilter reports whether a filter has selected the entries.
func (o *RestoreOptions) entriesMatchFilter() bool { return o.filter != nil && o.part == nil }

// restoresWholeTrees reports whether no dead letter is left in a tree only because of the option Only, or for a later part.
func (o *RestoreOptions) restoresWholeTrees() bool {
	return !o.Only || o.part != nil && o.part.endsTree
}
