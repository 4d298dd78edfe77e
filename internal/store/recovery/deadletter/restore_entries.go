package deadletter

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// entrySet holds the entries of a restore, which are the requested dead letters, by tree.
type entrySet struct {
	roots        []int64           // in the order of their first entries
	byTree       map[int64][]int64 // each tree's entries, in order
	size         map[int64]int     // dead letters per branched tree, capped at restoreBatchSize+1
	order        map[int64]int     // request order of entries and refusals
	info         map[int64]entryInfo
	overLimitJob map[int64]int64 // per tree with stopped entries, a dead letter that has reached the restore limit

	terminating []int64 // ancestors below which joinEntries added nothing, because they were terminating
}

// entriesOf returns the entries of the given trees, and the tree of each entry.
func (e *entrySet) entriesOf(roots []int64) (entries, rootOf []int64) {
	entries, rootOf = make([]int64, 0, len(roots)), make([]int64, 0, len(roots))
	for _, root := range roots {
		for _, id := range e.byTree[root] {
			entries, rootOf = append(entries, id), append(rootOf, root)
		}
	}
	return entries, rootOf
}

// filter returns the given trees' entries for which keep is true, and the trees that have any. It does not change e.
func (e *entrySet) filter(roots []int64, keep func(id int64) bool) (left []int64, byTree map[int64][]int64) {
	byTree = make(map[int64][]int64, len(roots))
	for _, root := range roots {
		for _, id := range e.byTree[root] {
			if keep(id) {
				byTree[root] = append(byTree[root], id)
			}
		}
		if byTree[root] != nil {
			left = append(left, root)
		}
	}
	return left, byTree
}

// entryInfo holds an entry's tree, its version, which increases with every restore, and how often it was restored and
// died again. restores is -1 if the entry did not fail itself but was stopped along with other jobs.
type entryInfo struct {
	root     int64
	seq      int64
	restores int
	single   bool            // this version has no parent, never had children, and is not [Undecided]
	tid      jobsql.Location // where the row was; any update moves it
}

// targets are the scan targets of entryColumns.
func (info *entryInfo) targets() []any {
	return []any{&info.root, &info.seq, &info.restores, &info.single, &info.tid}
}

// scanEntries reads rows of an id and entryColumns.
func scanEntries(each func(id int64, info entryInfo)) rowReader {
	var id int64
	var info entryInfo
	return pgdb.ScanEach(append([]any{&id}, info.targets()...), func() { each(id, info) })
}

// branched omits single-job trees, which need no further lookups. restoreSQL checks their versions, so it detects one
// that has been restored and gained children meanwhile.
func (e *entrySet) branched(roots []int64) []int64 {
	return pgdb.Without(roots, func(root int64) bool { return e.info[root].single })
}

// allSingle reports whether each of the trees is a single job.
func (e *entrySet) allSingle(roots []int64) bool {
	return !slices.ContainsFunc(roots, func(root int64) bool { return !e.info[root].single })
}

const (
	// failedItself is true if dead letter d was neither dead-lettered manually nor stopped along with other jobs.
	failedItself = `d.reason NOT IN ('by_hand', 'fail_fast') AND (d.reason <> 'never_sealed' OR NOT d.sealed)`
	// entryColumns select the entryInfo of dead letter d. Manual dead-lettering does not count as dying again.
	entryColumns = `d.root_id, d.claim_seq, CASE WHEN d.reason = 'by_hand' THEN 0 WHEN NOT (` + failedItself + `) THEN -1 ELSE d.restores END,
		d.round = 0 AND d.parent_id IS NULL AND NOT ` + Undecided + `, d.ctid`
)

// loadEntries looks up the entries, unless infos is given. It refuses those that are not dead letters or have reached
// the restore limit.
func loadEntries(ctx context.Context, db *pgdb.DB, tx pgdb.Tx,
	ids []tree.ID, infos []entryInfo, o RestoreOptions, by storetype.By,
) (e entrySet, refused []Refusal, err error) {
	if err := cmp.Or(CheckOptions(o), checkRequest(ids, by)); err != nil {
		return e, nil, err
	}
	if e, refused, err = groupEntries(ctx, db, tx, ids, infos, o); err != nil {
		return e, refused, err
	}
	e.size, err = TreeSizes(ctx, db, tx, e.branched(e.roots), restoreBatchSize+1)
	return e, refused, err
}

// groupEntries is loadEntries for a plan, whose request has been checked and which needs no sizes.
func groupEntries(ctx context.Context, db *pgdb.DB, tx pgdb.Tx,
	ids []tree.ID, infos []entryInfo, o RestoreOptions,
) (e entrySet, refused []Refusal, err error) {
	e.byTree, e.order, e.info = make(map[int64][]int64, len(ids)), make(map[int64]int, len(ids)), make(map[int64]entryInfo, len(ids))
	requested := make([]int64, 0, len(ids))
	for i, id := range ids {
		if _, twice := e.order[int64(id)]; !twice {
			e.order[int64(id)] = len(requested)
			requested = append(requested, int64(id))
			if infos != nil {
				e.info[int64(id)] = infos[i]
			}
		}
	}
	if infos == nil {
		read := scanEntries(func(id int64, info entryInfo) { e.info[id] = info })
		if err := pgdb.QueryTx(ctx, tx, db.SQL(entriesSQL), []any{requested}, read); err != nil {
			return e, nil, err
		}
	}
	var missing []int64
	var mayBeOverLimit bool
	e.roots = make([]int64, 0, len(requested))
	for i, id := range requested {
		info, dead := e.info[id]
		if !dead {
			missing = append(missing, id)
			continue
		}
		mayBeOverLimit = mayBeOverLimit || info.restores < 0 || info.restores >= MaxRestores
		if others := e.byTree[info.root]; others != nil {
			e.byTree[info.root] = append(others, id)
		} else { // most trees have one entry, which needs no memory of its own
			e.roots, e.byTree[info.root] = append(e.roots, info.root), requested[i:i+1:i+1]
		}
	}
	if refused, err = refuseMissing(ctx, db, tx, missing); err != nil {
		return e, refused, err
	}
	if mayBeOverLimit && !o.Again {
		if e.overLimitJob, err = findOverLimit(ctx, db, tx, &e); err != nil {
			return e, refused, err
		}
		refused = append(refused, e.refuseOverLimit(o.Only)...)
	}
	return e, refused, nil
}

// weight is how much of a transaction's restoreBatchSize a tree takes.
func (e *entrySet) weight(root int64) int { return max(e.size[root], 1) }

// fitOneBatch reports whether one transaction restores all the trees.
func (e *entrySet) fitOneBatch() bool {
	size := 0
	for _, root := range e.roots {
		size += e.weight(root)
	}
	return size <= restoreBatchSize
}

// TreeSizes counts each tree's dead letters, up to limit.
func TreeSizes(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64, limit int32) (map[int64]int, error) {
	size := make(map[int64]int, len(roots))
	if len(roots) == 0 {
		return size, nil
	}
	return size, pgdb.QueryTx(ctx, tx, db.SQL(treeSizesSQL), []any{roots, limit}, scanMap(size))
}

// findOverLimit finds a job that has reached the restore limit in each tree that has stopped entries. Such a job would
// be restored with those entries and stop them again.
func findOverLimit(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, e *entrySet) (map[int64]int64, error) {
	roots := pgdb.Without(e.roots, func(root int64) bool {
		return !slices.ContainsFunc(e.byTree[root], func(id int64) bool { return e.info[id].restores < 0 })
	})
	if len(roots) == 0 {
		return nil, nil
	}
	found := map[int64]int64{}
	return found, pgdb.QueryTx(ctx, tx, db.SQL(overLimitSQL), []any{roots}, scanMap(found))
}

// overLimit reports whether an entry has reached the restore limit, or was stopped along with a job that has.
func (e *entrySet) overLimit(id int64) bool {
	info := e.info[id]
	return info.restores >= MaxRestores || info.restores < 0 && e.overLimitJob[info.root] != 0
}

// limitRefusal returns the refusal of an entry for which overLimit is true.
func (e *entrySet) limitRefusal(id int64) Refusal {
	r := Refusal{ID: tree.ID(id), Because: RefusedOften}
	if info := e.info[id]; info.restores < 0 {
		r.Ancestor = tree.ID(e.overLimitJob[info.root])
	}
	return r
}

// refuseOverLimit removes entries that have reached the restore limit. In a whole-tree restore it keeps them if the
// tree has another entry, since they are restored with that entry if readSet.decide accepts it.
func (e *entrySet) refuseOverLimit(only bool) (refused []Refusal) {
	e.roots = slices.DeleteFunc(e.roots, func(root int64) bool {
		if !slices.ContainsFunc(e.byTree[root], e.overLimit) {
			return false
		}
		others := pgdb.Without(e.byTree[root], e.overLimit)
		if len(others) > 0 && !only {
			return false
		}
		for _, id := range e.byTree[root] {
			if e.overLimit(id) {
				refused = append(refused, e.limitRefusal(id))
			}
		}
		e.byTree[root] = others
		return len(others) == 0
	})
	return refused
}

const (
	// entriesSQL reads by dead_jobs_pkey, without locks.
	entriesSQL = `SELECT d.id, ` + entryColumns + ` FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT *, ctid FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d`
	// treeSizesSQL counts using dead_jobs_tree, without locks, and only as far as needed to batch trees.
	treeSizesSQL = `SELECT u.root, (SELECT count(*) FROM (SELECT FROM {s}.dead_jobs d WHERE d.root_id = u.root LIMIT $2::integer) d)
		FROM unnest($1::bigint[]) AS u(root)`
)

// overLimitSQL reads by dead_jobs_often, without locks.
var overLimitSQL = `SELECT u.root, d.id FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (
	SELECT d.id FROM {s}.dead_jobs d WHERE d.root_id = u.root AND d.restores >= ` + fmt.Sprint(MaxRestores) + `
		AND ` + failedItself + ` LIMIT 1) d`

// recheckEntries keeps the entries that still match the filter that found them; some may have been edited or kept
// during the lock wait. An entry that has reached the restore limit is refused if its tree has no other entry left.
func recheckEntries(ctx context.Context, db *pgdb.DB, tx pgdb.Tx,
	e entrySet, roots []int64, o RestoreOptions,
) (entrySet, []Refusal, error) {
	entries, _ := e.entriesOf(roots)
	match, err := matchingIDs(ctx, db, tx, o.filter, entries)
	if err != nil || len(match) == len(entries) {
		e.roots = roots
		return e, nil, err
	}
	e.roots, e.byTree = e.filter(roots, func(id int64) bool { return match[id] })
	if o.Again {
		return e, nil, nil
	}
	refused := e.refuseOverLimit(o.Only)
	return e, refused, nil
}
