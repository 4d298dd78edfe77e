package deadletter

import (
	"context"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// A retry by filter with Only proceeds in steps or pages. A finalizer that tolerates dead children could complete
// between two of them and orphan its remaining entries, so those entries join the earlier step (docs/internals-dlq.md,
// Bulks).

const (
	// movedAboveSQL lists dead letters ($1) and the ancestors that their restore may allow to run. It climbs through
	// dead ancestors, and completed ones if these are reopened ($2). From the first live ancestor it follows only live
	// ones, and it stops at a closing one. It uses dead_jobs_pkey, jobs_pkey and history_id, and takes no locks.
	movedAboveSQL = `WITH RECURSIVE up AS (
			SELECT d.id, d.parent_id, d.dead, 'dead' AS place FROM unnest($1::bigint[]) AS u(id)
			CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d WHERE d.parent_id IS NOT NULL
			UNION
			SELECT p.* FROM up CROSS JOIN LATERAL (
				SELECT id, parent_id, dead, CASE WHEN closing IS NULL THEN 'live' ELSE 'closing' END FROM {s}.jobs WHERE id = up.parent_id
				UNION ALL
				SELECT id, parent_id, dead, 'dead' FROM {s}.dead_jobs WHERE id = up.parent_id AND up.place <> 'live'
				UNION ALL
				SELECT id, parent_id, dead, 'past' FROM {s}.history WHERE id = up.parent_id AND up.place <> 'live' AND $2::boolean AND state = 'completed'
				LIMIT 1) p
			WHERE up.place <> 'closing'
		) SELECT id, coalesce(parent_id, 0), dead, place = 'dead', place = 'live', place = 'closing' FROM up`
	policyColumns = `id, root_id, pending, completed, cancelled, removed, dead, on_dead, tolerate_count, tolerate_ratio`
	// leftBehindSQL lists the dead letters that finalizers ($1) would run without after regaining $2 children each, and
	// their dead descendants. $3 lists the jobs being restored. It uses jobs_pkey, dead_jobs_pkey, history_id and
	// dead_jobs_tree, and takes no locks.
	leftBehindSQL = `WITH RECURSIVE below AS (
			SELECT p.id, p.root_id, p.dead, true AS top FROM (SELECT id, -back AS dead FROM unnest($1::bigint[], $2::integer[]) AS u(id, back)) m
			CROSS JOIN LATERAL (
				SELECT ` + policyColumns + ` FROM {s}.jobs WHERE id = m.id
				UNION ALL SELECT ` + policyColumns + ` FROM {s}.dead_jobs WHERE id = m.id
				UNION ALL SELECT ` + policyColumns + ` FROM {s}.history WHERE id = m.id LIMIT 1) p
			WHERE ` + jobsql.Tolerated + `
			UNION ALL
			SELECT c.id, c.root_id, c.dead, false FROM below b
			CROSS JOIN LATERAL (SELECT id, root_id, dead FROM {s}.dead_jobs c WHERE c.root_id = b.root_id AND c.parent_id = b.id OFFSET 0) c
			WHERE b.dead > 0 AND c.id NOT IN (SELECT unnest($3::bigint[]))
		) SELECT id FROM below WHERE NOT top`
)

// joinedError marks the failure of a restore that took in entries of later steps, or tried to: those steps would repeat
// the same restore.
type joinedError struct{ error }

func (e joinedError) Unwrap() error { return e.error }

// together adds to the trees' entries those of later steps or pages that a finalizer could otherwise run without, and
// returns the added set. Refusals of added entries must not be reported, because an entry that stays dead is processed
// again in its own step. It uses dead_jobs_pkey and takes no locks.
func together(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, e restoreEntries, roots []int64, o RestoreOptions) (restoreEntries, map[int64]bool, error) {
	if !o.Only || o.among == nil {
		return e, nil, nil
	}
	entries, _ := e.within(roots)
	left, closing, err := leftBehind(ctx, db, tx, entries, o)
	e.closing = closing
	var added map[int64]bool
	if err == nil && len(left) > 0 {
		added, err = matching(ctx, db, tx, o.among, left)
	}
	if err != nil || len(added) == 0 {
		return e, nil, err
	}
	e.roots, e.of = e.among(roots, func(int64) bool { return true }) // copy: the caller may retry with the original
	e.at = maps.Clone(e.at)
	err = pgdb.QueryTx(ctx, tx, db.SQL(entriesSQL), []any{pgdb.SortedKeys(added)}, scanPlaces(func(id int64, at entryPlace) {
		e.at[id], e.of[at.root] = at, append(e.of[at.root], id)
	}))
	if err == nil && !o.Again {
		e.weary, err = weary(ctx, db, tx, &e)
		e.roots, e.of = e.among(roots, func(id int64) bool { return !added[id] || !e.often(id) })
	}
	return e, added, err
}

// onPath is an entry or an ancestor of one.
type onPath struct {
	parent       int64
	deadChildren int32
	dead, live   bool
	closing      bool // it or an ancestor is closing
}

// leftBehind lists the dead letters that the entries' ancestors could run without after the restore. It also returns
// the closing ancestors, which regain no children.
func leftBehind(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, entries []int64, o RestoreOptions) (left, closing []int64, err error) {
	path := map[int64]onPath{}
	err = pgdb.QueryTx(ctx, tx, db.SQL(movedAboveSQL), []any{entries, o.Reopen}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var id int64
		var p onPath
		err := row.Scan(&id, &p.parent, &p.deadChildren, &p.dead, &p.live, &p.closing)
		if p.closing {
			closing = append(closing, id)
		}
		path[id] = p
		return err
	}))
	if err != nil {
		return nil, nil, err
	}
	back := map[int64]int32{}
	for _, id := range pgdb.SortedKeys(path) { // parents first
		p := path[id]
		switch above, below := path[p.parent]; {
		case p.closing, above.closing:
			path[id] = onPath{closing: true} // it gets no children back
		case !below && p.parent != 0 && !p.live && !o.Detach:
			delete(path, id) // an orphan or its descendant, which is refused
		case p.dead:
			back[p.parent]++
		}
	}
	for _, id := range entries {
		back[id] = path[id].deadChildren // an entry is restored with all its descendants
	}
	parents := slices.DeleteFunc(pgdb.SortedKeys(path), func(id int64) bool { return path[id].deadChildren <= back[id] })
	if len(parents) == 0 {
		return nil, closing, nil
	}
	counts := make([]int32, len(parents))
	for i, id := range parents {
		counts[i] = back[id]
	}
	err = pgdb.QueryTx(ctx, tx, db.SQL(leftBehindSQL), []any{parents, counts, pgdb.SortedKeys(path)}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var id int64
		err := row.Scan(&id)
		left = append(left, id)
		return err
	}))
	return left, closing, err
}
