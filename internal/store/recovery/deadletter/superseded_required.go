package deadletter

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// A parent that requires a superseded dead letter is cancelled with it, and so are that parent's other descendants. If a retry is to run
// some of those, the superseded dead letter stays dead instead. They then run, and the parent still never runs without its child.

// liveOrDeadParent is the FROM item for the job p with the given id. It uses the primary keys.
func liveOrDeadParent(id string) string {
	const columns = `id, root_id, parent_id, queue, meta, on_dead, tolerate_count, tolerate_ratio, pending, completed, cancelled, removed, dead`
	return `(SELECT ` + columns + ` FROM {s}.jobs WHERE id = ` + id + `
		UNION ALL SELECT ` + columns + ` FROM {s}.dead_jobs WHERE id = ` + id + ` LIMIT 1) p`
}

// requiringParentsSQL lists the parents that cannot run without the dead letters $1, each with the highest ancestor that would be
// cancelled with it. It uses the primary keys and takes no locks.
var requiringParentsSQL = sync.OnceValue(func() string {
	return `WITH RECURSIVE cancelled AS (
		SELECT p.id AS first, p.id, p.parent_id FROM (
			SELECT parent_id, 0 AS dead, bool_or(kind = '` + tree.SignalKind + `') AS signal, bool_or(` + jobsql.IsProducer + `) AS producer
			FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs WHERE id = u.id OFFSET 0) d
			WHERE NOT ` + jobsql.IsOptional + ` GROUP BY parent_id) m
		CROSS JOIN LATERAL ` + liveOrDeadParent("m.parent_id") + `
		WHERE m.producer OR (m.signal AND NOT ` + jobsql.Tolerated + `)
			OR (` + jobsql.RequiresChildren("p.meta") + ` AND NOT ` + jobsql.ToleratesDeadRows() + `)
		UNION ALL
		SELECT c.first, p.id, p.parent_id FROM cancelled c CROSS JOIN LATERAL ` + liveOrDeadParent("c.parent_id") + `
		WHERE ` + jobsql.RequiresChildren("p.meta") + `
	) SELECT first, min(id) FROM cancelled GROUP BY first`
})

// workBelowSQL lists the descendants of the jobs $1 that a retry may run, or has run:
//
//   - dead: a dead letter that waits for no other job;
//   - live: a job that is not waiting, in a tree that was retried;
//   - earlier: a job that an earlier step of the bulk operation $2 has restored.
//
// It also descends through the jobs $3 that the retry reopens, whose parents are $4.
// It uses the primary keys, the three indexes of trees and audit_tree, and takes no locks.
var workBelowSQL = `WITH RECURSIVE below AS (
		SELECT p.id AS top, p.id, p.root_id, true AS is_parent, NULL::text AS work,
			(SELECT true FROM {s}.audit WHERE root_id = p.root_id AND action || '' = 'restore' LIMIT 1) AS retried
		FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL ` + liveOrDeadParent("u.id") + `
		UNION ALL
		SELECT b.top, c.id, b.root_id, c.round > 0, CASE WHEN c.bulk_id = $2::bigint THEN 'earlier' ELSE c.work END, b.retried
		FROM below b CROSS JOIN LATERAL (
			SELECT id, round, bulk_id, CASE WHEN pending + dead = 0 AND NOT ` + jobsql.Blocked + ` THEN 'dead' END AS work
			FROM {s}.dead_jobs WHERE root_id = b.root_id AND parent_id = b.id
			UNION ALL SELECT id, round, bulk_id, CASE WHEN b.retried AND state <> 'waiting' AND closing IS NULL THEN 'live' END
			FROM {s}.jobs WHERE root_id = b.root_id AND parent_id = b.id
			UNION ALL SELECT id, round, bulk_id, NULL
			FROM {s}.history WHERE root_id = b.root_id AND parent_id = b.id AND b.retried AND $2::bigint <> 0
			UNION ALL SELECT id, 1, NULL, NULL FROM unnest($3::bigint[], $4::bigint[]) AS r(id, parent_id)
			WHERE parent_id = b.id AND (b.retried AND $2::bigint <> 0) IS NOT TRUE OFFSET 0) c
		WHERE b.is_parent
	) SELECT top, id, root_id, work FROM below WHERE work IS NOT NULL`

// requiredSet holds the dead letters that stay dead while the rest of their trees is restored: superseded ones, or else undecided ones.
type requiredSet struct {
	jobs      map[int64]int64 // these and their dead descendants, each with the ancestor that it would cancel
	perParent map[int64]int   // children in jobs, for each parent that is not in jobs itself
	revisited map[int64]int64 // by tree, such an ancestor if an earlier step of the bulk operation has restored the rest of the tree

	rest map[int64]*pickedJob // the dead letters to restore, one by one; nil: none stays
}

// pickedJob is a row of pickedSQL.
type pickedJob struct {
	regained int
	held     bool
}

// findRequired moves the dead letters that must stay from rs.skip.jobs to rs.skip.required.
func findRequired(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, o RestoreOptions) error {
	s := &rs.skip
	if len(s.perParent) == 0 {
		return nil
	}
	ids := pgdb.SortedKeys(s.jobs)
	children := pgdb.Without(ids, func(id int64) bool { return s.perParent[s.jobs[id].parent] == 0 })
	topOf := map[int64]int64{}
	if err := pgdb.QueryTx(ctx, tx, db.SQL(requiringParentsSQL()), []any{children}, scanMap(topOf)); err != nil || len(topOf) == 0 {
		return err
	}
	s.required = requiredSet{jobs: map[int64]int64{}, perParent: map[int64]int{}, revisited: map[int64]int64{}}
	hasWork, err := findWorkBelow(ctx, db, tx, rs, pgdb.SortedUnique(slices.Collect(maps.Values(topOf))), o)
	if err != nil {
		return err
	}
	for _, id := range ids { // ancestors first
		switch parent := s.jobs[id].parent; {
		case hasWork[topOf[parent]]:
			s.required.jobs[id] = topOf[parent]
			s.required.perParent[parent]++
			delete(s.perParent, parent)
		case s.required.jobs[parent] != 0:
			s.required.jobs[id] = s.required.jobs[parent]
		default:
			continue
		}
		delete(s.jobs, id)
		delete(s.superseded, id)
		delete(s.unreadable, id)
	}
	return nil
}

// findWorkBelow returns those of the jobs whose cancellation would keep a retried job from running. The answer must not depend on how
// a request is divided into batches, so the jobs of earlier and later batches count too.
func findWorkBelow(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, tops []int64, o RestoreOptions) (map[int64]bool, error) {
	hasWork := map[int64]bool{}
	above := map[int64][]int64{} // for each dead letter that is not skipped, those of tops
	var top, id, root int64
	var work string
	reopened := pgdb.SortedKeys(rs.reopened)
	args := []any{tops, o.bulk, reopened, pgdb.Column(reopened, rs.parentOf)}
	err := pgdb.QueryTx(ctx, tx, db.SQL(workBelowSQL), args, pgdb.ScanEach([]any{&top, &id, &root, &work}, func() {
		if work != "dead" {
			hasWork[top] = true
		} else if !rs.skip.has(id) {
			above[id] = append(above[id], top)
		}
		if work == "earlier" && !o.Only {
			rs.skip.required.revisited[root] = top
		}
	}))
	if err != nil || len(above) == 0 {
		return hasWork, err
	}
	var retried []int64
	if o.Only && o.filter != nil {
		if retried, err = StillMatching(ctx, db, tx, o.filter, pgdb.SortedKeys(above)); err != nil {
			return nil, err
		}
		superseded, unreadable, err := findSuperseded(ctx, db, tx, &readSet{}, retried, o)
		if err != nil {
			return nil, err
		}
		retried = pgdb.Without(retried, func(id int64) bool { return superseded[id].By != 0 || unreadable[id] != 0 })
	}
	picked, _ := rs.pickedParams()
	err = pickedIDsSQL().query(ctx, db, tx, scanIDs(&retried), picked)
	for _, id := range retried {
		for _, top := range above[id] {
			hasWork[top] = true
		}
	}
	return hasWork, err
}

// declarePartialSQL tells the trigger failed_tree_restored that this retry leaves some dead letters behind. If they keep a tree
// stalled, that is still the same failure, so the tree must not get a second failure job.
const declarePartialSQL = `SELECT set_config('coppice.whole_trees', 'false', true)`

var pickedJobsSQL = sync.OnceValue(func() statement {
	return named(`WITH RECURSIVE ` + pickedSQL + ` SELECT id, regained, inherited_hold FROM subtree`)
})

// excludeRequired refuses the entries that stay, and lists the other dead letters, since their trees are no longer restored whole.
func (rs *readSet) excludeRequired(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, e entrySet, roots []int64) error {
	required := &rs.skip.required
	if len(required.jobs) == 0 {
		return nil
	}
	picked, _ := rs.pickedParams()
	err := rs.listRest(ctx, db, tx, picked)
	rs.refused = slices.DeleteFunc(rs.refused, func(r Refusal) bool { return required.jobs[int64(r.ID)] != 0 })
	entries, _ := e.entriesOf(roots)
	for _, id := range entries {
		if top := required.jobs[id]; top != 0 {
			rs.refused = append(rs.refused, Refusal{ID: tree.ID(id), Because: RefusedRequired, Ancestor: tree.ID(top)})
		}
	}
	if rs.only != nil {
		maps.DeleteFunc(rs.only.whole, func(id int64, _ bool) bool { return required.jobs[id] != 0 })
	}
	return err
}

// listRest lists the picked dead letters that do not stay.
func (rs *readSet) listRest(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, picked params) error {
	required := &rs.skip.required
	rest := map[int64]*pickedJob{}
	var id int64
	var job pickedJob
	err := pickedJobsSQL().query(ctx, db, tx, pgdb.ScanEach([]any{&id, &job.regained, &job.held}, func() {
		if required.jobs[id] == 0 {
			rest[id] = &pickedJob{regained: job.regained - required.perParent[id], held: job.held}
		}
	}), picked)
	required.rest = rest
	return err
}
