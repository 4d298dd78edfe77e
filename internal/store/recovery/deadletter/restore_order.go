package deadletter

import (
	"cmp"
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// The first run of a schedule that a retry restores starts at once. Dead letters are listed by when they died, so a retry that takes
// several transactions must put a run off until it has restored those of earlier periods (docs/internals/schedules.md, Retried runs).

// OutOfTurn returns the runs among a page's trees that must be put off. trees has the tree of each dead letter of the page, which ends
// at last. postponed are the trees that earlier pages have put off. It takes no locks.
func OutOfTurn(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, f DeadFilter, trees []int64, last DeadKey, postponed []int64) ([]int64, error) {
	turns, err := schedule.ByPeriod(ctx, db, tx, pgdb.SortedUnique(slices.Clone(trees)))
	if err != nil || len(turns) == 0 {
		return nil, err
	}
	place := map[int64]int{} // when the retry reaches a tree
	for i, root := range slices.Backward(trees) {
		place[root] = i
	}
	failed, err := schedule.FailedUpTo(ctx, db, tx, turns)
	if err != nil {
		return nil, err
	}
	later, err := treesWithMatches(ctx, db, tx, f, slices.DeleteFunc(failed, func(root int64) bool {
		_, inPage := place[root]
		return inPage
	}), last)
	if err != nil {
		return nil, err
	}
	for _, root := range slices.Concat(later, postponed) {
		place[root] = len(trees)
	}
	if turns, err = schedule.ByPeriod(ctx, db, tx, pgdb.SortedKeys(place)); err != nil {
		return nil, err
	}
	var early []int64
	reached := map[string]int{} // when it has reached all earlier periods of a schedule
	for _, t := range turns {
		if place[t.Root] < reached[t.Schedule] {
			early = append(early, t.Root)
			reached[t.Schedule] = len(trees)
		}
		reached[t.Schedule] = max(reached[t.Schedule], place[t.Root])
	}
	slices.SortFunc(early, func(a, b int64) int { return cmp.Compare(place[a], place[b]) })
	return early, nil
}

// treesWithMatches returns those of the trees that have a match after a key. It uses dead_jobs_tree.
func treesWithMatches(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, f DeadFilter, roots []int64, after DeadKey) (found []int64, err error) {
	if f.byTree() {
		roots = pgdb.Without(roots, func(root int64) bool { return tree.ID(root) != f.RootID && !slices.Contains(f.RootIDs, tree.ID(root)) })
	}
	if len(roots) == 0 {
		return nil, nil
	}
	f.setTrees(roots...)
	err = queryBuilt(ctx, db, tx, keyRange(f.withQueueAndTimes(f.selectFrom("DISTINCT d.root_id")), &after, nil), scanIDs(&found))
	return found, err
}

// OutOfTurn is the function of that name for the next entries of a request.
func (r *Request) OutOfTurn(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, list []Entry, postponed []int64) ([]int64, error) {
	if len(list) == 0 {
		return nil, nil
	}
	return OutOfTurn(ctx, db, tx, *r.entryFilter(), pgdb.Column(list, Entry.Root), list[len(list)-1].DeadKey, postponed)
}

// HasMatchIn reports whether the request selects a dead letter after a key in one of the trees.
func (r *Request) HasMatchIn(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64, after DeadKey) (bool, error) {
	found, err := treesWithMatches(ctx, db, tx, *r.entryFilter(), roots, after)
	return len(found) > 0, err
}

// PostponedRuns holds the entries of scheduled runs, by tree, until a retry has read all its pages.
type PostponedRuns map[int64][]tree.ID

// scheduledEntriesSQL includes failure jobs, which must not overtake their runs. It uses the primary keys, without locks.
const scheduledEntriesSQL = `SELECT u.id, d.root_id FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT root_id, coalesce((SELECT f.root_id FROM {s}.failure_jobs f WHERE f.job_id = j.root_id), root_id) AS run
		FROM {s}.dead_jobs j WHERE id = u.id OFFSET 0) d
	WHERE EXISTS (SELECT FROM {s}.schedules WHERE name > '' AND on_overlap <> 'allow') AND (SELECT on_overlap <> 'allow' FROM {s}.schedules
		WHERE name = (SELECT schedule FROM {s}.period_runs WHERE root_id = d.run))`

// Take keeps the entries of runs that take turns, and returns the others.
func (p PostponedRuns) Take(ctx context.Context, db *pgdb.DB, ids []tree.ID) ([]tree.ID, error) {
	rootOf := map[int64]int64{}
	if err := pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(scheduledEntriesSQL), []any{pgdb.Bigints(ids)}, scanMap(rootOf)); err != nil {
		return nil, err
	}
	var others []tree.ID
	for _, id := range ids {
		if root, ok := rootOf[int64(id)]; ok {
			p[root] = append(p[root], id)
		} else {
			others = append(others, id)
		}
	}
	return others, nil
}

// Entries returns the entries that were kept: those of runs by period, and then those of failure jobs. Call it once.
func (p PostponedRuns) Entries(ctx context.Context, db *pgdb.DB) (ids []tree.ID, err error) {
	turns, err := schedule.ByPeriod(ctx, db, db.Autocommit(), pgdb.SortedKeys(p))
	if err != nil {
		return nil, err
	}
	for _, t := range turns {
		ids = append(ids, p[t.Root]...)
		delete(p, t.Root)
	}
	for _, root := range pgdb.SortedKeys(p) {
		ids = append(ids, p[root]...)
	}
	return ids, nil
}
