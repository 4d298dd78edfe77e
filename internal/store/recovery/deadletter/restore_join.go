package deadletter

import (
	"context"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// A retry by filter with Only proceeds in steps or pages. A finalizer that tolerates dead children could complete
// between two of them and orphan its remaining entries, so those entries join the earlier step (docs/internals/dead-letters.md,
// Bulks).

const (
	// affectedAncestorsSQL lists dead letters ($1) and the ancestors that their restore may allow to run. It climbs
	// through dead ancestors, and completed ones if these are reopened ($2). From the first live ancestor it follows only
	// live ones, and it stops at a terminating one. It uses dead_jobs_pkey, jobs_pkey and history_id, and takes no locks.
	affectedAncestorsSQL = `WITH RECURSIVE ancestors AS (
			SELECT d.id, d.parent_id, d.dead, 'dead' AS in_table FROM unnest($1::bigint[]) AS u(id)
			CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d WHERE d.parent_id IS NOT NULL
			UNION
			SELECT p.* FROM ancestors CROSS JOIN LATERAL (
				SELECT id, parent_id, dead, CASE WHEN closing IS NULL THEN 'live' ELSE 'terminating' END
				FROM {s}.jobs WHERE id = ancestors.parent_id
				UNION ALL
				SELECT id, parent_id, dead, 'dead' FROM {s}.dead_jobs WHERE id = ancestors.parent_id AND ancestors.in_table <> 'live'
				UNION ALL
				SELECT id, parent_id, dead, 'ended' FROM {s}.history WHERE id = ancestors.parent_id
					AND ancestors.in_table <> 'live' AND $2::boolean AND state = 'completed'
				LIMIT 1) p
			WHERE ancestors.in_table <> 'terminating'
		) SELECT id, coalesce(parent_id, 0), dead, in_table = 'dead', in_table = 'live', in_table = 'terminating' FROM ancestors`
	policyColumns = `id, root_id, pending, completed, cancelled, removed, dead, on_dead, tolerate_count, tolerate_ratio`
	// strandedSQL lists the dead letters that finalizers ($1) would run without after regaining $2 children each, and
	// their dead descendants. $3 lists the jobs being restored. It uses jobs_pkey, dead_jobs_pkey, history_id and
	// dead_jobs_tree, and takes no locks.
	strandedSQL = `WITH RECURSIVE subtree AS (
			SELECT p.id, p.root_id, p.dead, true AS top
				FROM (SELECT id, -regained AS dead FROM unnest($1::bigint[], $2::integer[]) AS u(id, regained)) m
			CROSS JOIN LATERAL (
				SELECT ` + policyColumns + ` FROM {s}.jobs WHERE id = m.id
				UNION ALL SELECT ` + policyColumns + ` FROM {s}.dead_jobs WHERE id = m.id
				UNION ALL SELECT ` + policyColumns + ` FROM {s}.history WHERE id = m.id LIMIT 1) p
			WHERE ` + jobsql.Tolerated + `
			UNION ALL
			SELECT c.id, c.root_id, c.dead, false FROM subtree b
			CROSS JOIN LATERAL (SELECT id, root_id, dead FROM {s}.dead_jobs c WHERE c.root_id = b.root_id AND c.parent_id = b.id OFFSET 0) c
			WHERE b.dead > 0 AND c.id NOT IN (SELECT unnest($3::bigint[]))
		) SELECT id FROM subtree WHERE NOT top`
)

// joinedError marks the failure of a restore that took in entries of later steps, or tried to: those steps would repeat
// the same restore.
type joinedError struct{ error }

func (e joinedError) Unwrap() error { return e.error }

// joinEntries adds to the trees' entries those of later steps or pages that a finalizer could otherwise run without,
// and returns the added set. Refusals of added entries must not be reported, because an entry that stays dead is
// processed again in its own step. It uses dead_jobs_pkey and takes no locks.
func joinEntries(ctx context.Context, db *pgdb.DB, tx pgdb.Tx,
	e entrySet, roots []int64, o RestoreOptions,
) (entrySet, map[int64]bool, error) {
	if !o.Only || !o.entriesMatchFilter() {
		return e, nil, nil
	}
	entries, _ := e.entriesOf(roots)
	stranded, terminating, err := findStranded(ctx, db, tx, entries, o)
	e.terminating = terminating
	var added map[int64]bool
	if err == nil && len(stranded) > 0 {
		added, err = matchingIDs(ctx, db, tx, o.filter, stranded)
	}
	if err != nil || len(added) == 0 {
		return e, nil, err
	}
	e.roots, e.byTree = e.filter(roots, func(int64) bool { return true }) // copy: the caller may retry with the original
	e.info = maps.Clone(e.info)
	err = pgdb.QueryTx(ctx, tx, db.SQL(entriesSQL), []any{pgdb.SortedKeys(added)}, scanEntries(func(id int64, at entryInfo) {
		e.info[id], e.byTree[at.root] = at, append(e.byTree[at.root], id)
	}))
	if err == nil && !o.Again {
		e.overLimitJob, err = findOverLimit(ctx, db, tx, &e)
		e.roots, e.byTree = e.filter(roots, func(id int64) bool { return !added[id] || !e.overLimit(id) })
	}
	return e, added, err
}

// Joining returns the other matches of a prepared filter that a step with Only would restore together with the given entries. It leaves
// out the trees in which that makes more than limit, since they return in parts. It takes no locks.
func Joining(ctx context.Context, db *pgdb.DB, f *DeadFilter, entries []tree.ID, o RestoreOptions, limit int) (joining []tree.ID, err error) {
	err = db.Read(ctx, func(tx pgx.Tx) error {
		stranded, _, err := findStranded(ctx, db, pgdb.PgxTx(tx), pgdb.Bigints(entries), o)
		if err != nil || len(stranded) == 0 {
			return err
		}
		found, err := matchingIDs(ctx, db, pgdb.PgxTx(tx), f, stranded)
		if err != nil {
			return err
		}
		ids, rootOf, size := pgdb.SortedKeys(found), map[int64]int64{}, map[int64]int{}
		err = pgdb.QueryTx(ctx, pgdb.PgxTx(tx), db.SQL(rootsSQL), []any{slices.Concat(ids, pgdb.Bigints(entries))}, scanMap(rootOf))
		for _, root := range rootOf {
			size[root]++
		}
		joining = treeIDs(pgdb.Without(ids, func(id int64) bool { return size[rootOf[id]] > limit }))
		return err
	})
	return joining, err
}

// pathNode is an entry or an ancestor of one.
type pathNode struct {
	parent       int64
	deadChildren int32
	dead, live   bool
	terminating  bool // it or an ancestor is terminating
}

// findStranded lists the dead letters that the entries' ancestors could run without after the restore. It also returns
// the terminating ancestors, which regain no children.
func findStranded(ctx context.Context, db *pgdb.DB, tx pgdb.Tx,
	entries []int64, o RestoreOptions,
) (stranded, terminating []int64, err error) {
	path := map[int64]pathNode{}
	var id int64
	var p pathNode
	targets := []any{&id, &p.parent, &p.deadChildren, &p.dead, &p.live, &p.terminating}
	err = pgdb.QueryTx(ctx, tx, db.SQL(affectedAncestorsSQL), []any{entries, o.Reopen}, pgdb.ScanEach(targets, func() {
		if p.terminating {
			terminating = append(terminating, id)
		}
		path[id] = p
	}))
	if err != nil {
		return nil, nil, err
	}
	regained := map[int64]int32{}
	for _, id := range pgdb.SortedKeys(path) { // parents first
		p := path[id]
		switch parent, hasParent := path[p.parent]; {
		case p.terminating, parent.terminating:
			path[id] = pathNode{terminating: true} // it regains no children
		case !hasParent && p.parent != 0 && !p.live && !o.Detach:
			delete(path, id) // an orphan or its descendant, which is refused
		case p.dead:
			regained[p.parent]++
		}
	}
	for _, id := range entries {
		regained[id] = path[id].deadChildren // an entry is restored with all its descendants
	}
	parents := slices.DeleteFunc(pgdb.SortedKeys(path), func(id int64) bool { return path[id].deadChildren <= regained[id] })
	if len(parents) == 0 {
		return nil, terminating, nil
	}
	counts := pgdb.Column(parents, func(id int64) int32 { return regained[id] })
	err = pgdb.QueryTx(ctx, tx, db.SQL(strandedSQL), []any{parents, counts, pgdb.SortedKeys(path)}, scanIDs(&stranded))
	return stranded, terminating, err
}
