package deadletter

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// restoreEntries are dead letters to restore, by tree.
type restoreEntries struct {
	roots []int64           // in the order of their first entries
	of    map[int64][]int64 // each tree's entries, in order
	size  map[int64]int     // dead letters per branched tree, capped at restoreChunk+1
	place map[int64]int     // request order of entries and refusals
	at    map[int64]entryPlace
	weary map[int64]int64 // per tree with stopped entries, a dead letter that died too often

	closing []int64 // ancestors below which [together] added nothing, because they were closing
}

// inOrder sorts refusals into request order.
func (e *restoreEntries) inOrder(refused []Refusal) {
	slices.SortStableFunc(refused, func(a, b Refusal) int { return e.place[int64(a.ID)] - e.place[int64(b.ID)] })
}

// within returns the entries of the given trees, and the tree of each entry.
func (e *restoreEntries) within(roots []int64) (entries, of []int64) {
	entries, of = make([]int64, 0, len(roots)), make([]int64, 0, len(roots))
	for _, root := range roots {
		for _, id := range e.of[root] {
			entries, of = append(entries, id), append(of, root)
		}
	}
	return entries, of
}

// among filters the given trees' entries with stays. It returns the trees that have entries left, and those entries.
func (e *restoreEntries) among(roots []int64, stays func(id int64) bool) (left []int64, of map[int64][]int64) {
	of = make(map[int64][]int64, len(roots))
	for _, root := range roots {
		for _, id := range e.of[root] {
			if stays(id) {
				of[root] = append(of[root], id)
			}
		}
		if of[root] != nil {
			left = append(left, root)
		}
	}
	return left, of
}

func (e *restoreEntries) idsWithin(roots []int64) (ids []tree.ID) {
	for _, root := range roots {
		for _, id := range e.of[root] {
			ids = append(ids, tree.ID(id))
		}
	}
	return ids
}

// entryPlace holds an entry's tree, its version, which increases with every restore, and how often it was restored and
// died again. restores is -1 if the entry did not fail itself but was stopped along with other jobs.
type entryPlace struct {
	root     int64
	seq      int64
	restores int
	alone    bool            // this version has no parent and never had children
	tid      jobsql.Location // where the row was; any update moves it
}

// fields are the scan targets of placeColumns.
func (at *entryPlace) fields() []any {
	return []any{&at.root, &at.seq, &at.restores, &at.alone, &at.tid}
}

// scanPlaces reads rows of an id and placeColumns.
func scanPlaces(each func(id int64, at entryPlace)) func(pgdb.RowScanner) error {
	var id int64
	var at entryPlace
	fields := append([]any{&id}, at.fields()...)
	return pgdb.EachRow(func(row pgdb.RowScanner) error {
		err := row.Scan(fields...)
		each(id, at)
		return err
	})
}

// branched omits single-job trees, which need no further lookups. restoreSQL checks their versions, so it detects one
// that has been restored and gained children meanwhile.
func (e *restoreEntries) branched(roots []int64) []int64 {
	return slices.DeleteFunc(slices.Clone(roots), func(root int64) bool { return e.at[root].alone })
}

// allSingle reports whether each of the trees is a single job.
func (e *restoreEntries) allSingle(roots []int64) bool {
	return !slices.ContainsFunc(roots, func(root int64) bool { return !e.at[root].alone })
}

const (
	// diedItself is true if dead letter d was neither dead-lettered manually nor stopped along with other jobs.
	diedItself = `d.reason NOT IN ('by_hand', 'fail_fast') AND (d.reason <> 'never_sealed' OR NOT d.sealed)`
	// placeColumns select the entryPlace of dead letter d. Manual dead-lettering does not count as dying again.
	placeColumns = `d.root_id, d.claim_seq, CASE WHEN d.reason = 'by_hand' THEN 0 WHEN NOT (` + diedItself + `) THEN -1 ELSE d.restores END,
		d.round = 0 AND d.parent_id IS NULL, d.ctid`
)

// restorable looks up the entries, unless places is given. It refuses those that are not dead letters or have died too
// often.
func restorable(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []tree.ID, places []entryPlace, o RestoreOptions, by jobsql.By, out *Restored) (restoreEntries, error) {
	e := restoreEntries{of: make(map[int64][]int64, len(ids)), place: make(map[int64]int, len(ids)), at: make(map[int64]entryPlace, len(ids))}
	out.Refused = nil
	if err := o.check(); err != nil {
		return e, err
	}
	if err := by.Check(); err != nil {
		return e, err
	}
	if len(ids) > MaxRestoreEntries {
		return e, fmt.Errorf("coppice: %d entries; at most %d at a time", len(ids), MaxRestoreEntries)
	}
	asked := make([]int64, 0, len(ids))
	for i, id := range ids {
		if _, twice := e.place[int64(id)]; !twice {
			e.place[int64(id)] = len(asked)
			asked = append(asked, int64(id))
			if places != nil {
				e.at[int64(id)] = places[i]
			}
		}
	}
	var err error
	if places == nil {
		err = pgdb.QueryTx(ctx, tx, db.SQL(entriesSQL), []any{asked}, scanPlaces(func(id int64, at entryPlace) { e.at[id] = at }))
	}
	if err != nil {
		return e, err
	}
	var missing []int64
	var mayBeOften bool
	e.roots = make([]int64, 0, len(asked))
	for i, id := range asked {
		at, dead := e.at[id]
		if !dead {
			missing = append(missing, id)
			continue
		}
		mayBeOften = mayBeOften || at.restores < 0 || at.restores >= MaxRestores
		if others := e.of[at.root]; others != nil {
			e.of[at.root] = append(others, id)
		} else { // most trees have one entry, which needs no memory of its own
			e.roots, e.of[at.root] = append(e.roots, at.root), asked[i:i+1:i+1]
		}
	}
	if out.Refused, err = refuseMissing(ctx, db, tx, missing); err != nil {
		return e, err
	}
	if mayBeOften && !o.Again {
		if e.weary, err = weary(ctx, db, tx, &e); err != nil {
			return e, err
		}
		out.Refused = append(out.Refused, e.refuseOften(o.Only)...)
	}
	e.size, err = sizes(ctx, db, tx, e.branched(e.roots), restoreChunk+1)
	return e, err
}

// weight is how much of a transaction's restoreChunk a tree takes.
func (e *restoreEntries) weight(root int64) int { return max(e.size[root], 1) }

// sizes counts each tree's dead letters, up to limit.
func sizes(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64, limit int32) (map[int64]int, error) {
	size := make(map[int64]int, len(roots))
	if len(roots) == 0 {
		return size, nil
	}
	return size, pgdb.QueryTx(ctx, tx, db.SQL(sizesSQL), []any{roots, limit}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var root int64
		var n int
		err := row.Scan(&root, &n)
		size[root] = n
		return err
	}))
}

// weary finds a job that died too often in each tree that has stopped entries. Such a job would be restored with those
// entries and stop them again.
func weary(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, e *restoreEntries) (map[int64]int64, error) {
	roots := slices.DeleteFunc(slices.Clone(e.roots), func(root int64) bool {
		return !slices.ContainsFunc(e.of[root], func(id int64) bool { return e.at[id].restores < 0 })
	})
	if len(roots) == 0 {
		return nil, nil
	}
	weary := map[int64]int64{}
	return weary, pgdb.QueryTx(ctx, tx, db.SQL(wearySQL), []any{roots}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var root, id int64
		err := row.Scan(&root, &id)
		weary[root] = id
		return err
	}))
}

// often reports whether an entry died too often, or was stopped along with a job that did.
func (e *restoreEntries) often(id int64) bool {
	at := e.at[id]
	return at.restores >= MaxRestores || at.restores < 0 && e.weary[at.root] != 0
}

func (e *restoreEntries) refusedOften(id int64) Refusal {
	r := Refusal{ID: tree.ID(id), Because: RefusedOften}
	if at := e.at[id]; at.restores < 0 {
		r.Ancestor = tree.ID(e.weary[at.root])
	}
	return r
}

// refuseOften removes entries that died too often. In a whole-tree restore it keeps them if the tree has another entry,
// since they are restored with that entry if [survey.decide] accepts it.
func (e *restoreEntries) refuseOften(only bool) (refused []Refusal) {
	e.roots = slices.DeleteFunc(e.roots, func(root int64) bool {
		if !slices.ContainsFunc(e.of[root], e.often) {
			return false
		}
		rest := slices.DeleteFunc(slices.Clone(e.of[root]), e.often)
		if len(rest) > 0 && !only {
			return false
		}
		for _, id := range e.of[root] {
			if e.often(id) {
				refused = append(refused, e.refusedOften(id))
			}
		}
		e.of[root] = rest
		return len(rest) == 0
	})
	return refused
}

const (
	// entriesSQL reads by dead_jobs_pkey, without locks.
	entriesSQL = `SELECT d.id, ` + placeColumns + ` FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT *, ctid FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d`
	// sizesSQL counts using dead_jobs_tree, without locks, and only as far as needed to batch trees.
	sizesSQL = `SELECT u.root, (SELECT count(*) FROM (SELECT FROM {s}.dead_jobs d WHERE d.root_id = u.root LIMIT $2::integer) d)
		FROM unnest($1::bigint[]) AS u(root)`
)

// wearySQL reads by dead_jobs_often, without locks.
var wearySQL = `SELECT u.root, d.id FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (
	SELECT d.id FROM {s}.dead_jobs d WHERE d.root_id = u.root AND d.restores >= ` + fmt.Sprint(MaxRestores) + ` AND ` + diedItself + ` LIMIT 1) d`
