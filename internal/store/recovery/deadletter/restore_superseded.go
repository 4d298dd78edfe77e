package deadletter

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/tree"
)

// findSuperseded returns which of the dead letters that rs restores, and of those in more, are superseded. unreadable has the
// tree of each that cannot be compared by SupersededBy.
func findSuperseded(ctx context.Context, db *pgdb.DB, tx pgdb.Tx,
	rs *readSet, more []int64, o RestoreOptions,
) (found map[int64]dlqtype.HeldKey, unreadable map[int64]int64, err error) {
	found, unreadable = map[int64]dlqtype.HeldKey{}, map[int64]int64{}
	err = eachValue(ctx, db, tx, rs, more, o, func(job *valuedJob) {
		if job.obstacle != "" {
			unreadable[job.id] = job.root
		} else if job.newer != 0 {
			found[job.id] = job.heldKey(o.SupersededBy)
		}
	})
	if err != nil || !o.SkipSuperseded || len(rs.chosen)+len(more) == 0 {
		return found, unreadable, err
	}
	list, err := readSuccessors(ctx, db, tx, rs, more)
	for _, s := range list {
		if by := s.supersededBy(); by != 0 {
			found[int64(s.id)] = dlqtype.HeldKey{ID: s.id, Key: s.key, By: by}
		}
	}
	return found, unreadable, err
}

// skipSet is what SkipSuperseded and SupersededBy cancel.
type skipSet struct {
	superseded map[int64]dlqtype.HeldKey
	jobs       map[int64]skippedJob // the superseded dead letters and their dead descendants
	perParent  map[int64]int        // children in jobs, for each parent that is not in jobs itself
	unreadable map[int64]int64      // see findSuperseded
	required   requiredSet          // superseded, but not in jobs
}

// skippedJob is a dead letter to cancel.
type skippedJob struct {
	parent, root, seq int64
	pending, dead     int
	state             endstate.State
}

func (s *skipSet) has(id int64) bool {
	_, ok := s.jobs[id]
	return ok
}

var (
	// skippedJobsSQL lists dead letters and their dead descendants, using dead_jobs_pkey and dead_jobs_tree.
	skippedJobsSQL = `WITH RECURSIVE subtree AS (
			SELECT d.id, d.parent_id, d.root_id, d.claim_seq, d.pending, d.dead, d.kept FROM unnest($1::bigint[]) AS u(id)
			CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d
			UNION
			SELECT c.id, c.parent_id, c.root_id, c.claim_seq, c.pending, c.dead, c.kept FROM subtree b
			CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs c WHERE c.root_id = b.root_id AND c.parent_id = b.id OFFSET 0) c WHERE b.dead > 0
		) SELECT id, coalesce(parent_id, 0), root_id, claim_seq, pending, dead, ` + endstate.OfDeadRow + ` FROM subtree`
	// remainingTreesSQL lists the trees that have picked dead letters other than @excluded, which includes its descendants.
	remainingTreesSQL = sync.OnceValue(func() statement {
		return named(`WITH RECURSIVE ` + pickedSQL + ` SELECT DISTINCT root_id FROM picked WHERE id NOT IN (SELECT unnest(@excluded::bigint[]))`)
	})
)

// decideSkipping is decideRestorable for options that skip. It fills in rs.skip, and leaves the read set as if those dead
// letters were gone. It refuses the entries of a tree in which one of them is kept, or has live or reopened children.
func decideSkipping(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, e entrySet, roots []int64, o RestoreOptions) error {
	e, refused, err := refuseUnreadable(ctx, db, tx, e, roots, o)
	if err != nil {
		return err
	}
	roots = e.roots
	for {
		rs.skip = skipSet{}
		if err := findSkipped(ctx, db, tx, rs, e, roots, o); err != nil {
			return err
		}
		if err := findRequired(ctx, db, tx, rs, o); err != nil {
			return err
		}
		blocked := rs.blockedTrees()
		if len(blocked) == 0 {
			rs.refused = append(rs.refused, refused...)
			if err := rs.excludeSkipped(ctx, db, tx); err != nil {
				return err
			}
			return rs.excludeRequired(ctx, db, tx, e, roots)
		}
		for _, root := range pgdb.SortedKeys(blocked) {
			if !slices.Contains(roots, root) {
				return pgdb.ErrTreeChanged
			}
			for _, id := range e.byTree[root] {
				refused = append(refused, Refusal{ID: tree.ID(id), Because: blocked[root].Because, Ancestor: blocked[root].Ancestor})
			}
		}
		roots = pgdb.Without(roots, func(root int64) bool { return blocked[root] != nil })
		rs.chosen, rs.refused, rs.vanished = nil, nil, nil
	}
}

// findSkipped decides on the entries and finds the dead letters to cancel. A superseded orphan is set aside first, so
// that it is not refused and nothing is reopened or detached for it.
func findSkipped(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, e entrySet, roots []int64, o RestoreOptions) error {
	orphans, _, err := findSuperseded(ctx, db, tx, &readSet{}, rs.orphans(), o)
	if err != nil {
		return err
	}
	superseded, topOf, rest := map[int64]dlqtype.HeldKey{}, rs.chainTops(), e
	rest.roots, rest.byTree = e.filter(roots, func(id int64) bool {
		key, skipped := orphans[topOf(id)]
		if skipped {
			superseded[int64(key.ID)] = key
		}
		return !skipped
	})
	if err := decideRestorable(ctx, db, tx, rs, rest, rest.roots, o); err != nil {
		return err
	}
	picked, unreadable, err := findSuperseded(ctx, db, tx, rs, nil, o)
	if err != nil {
		return err
	}
	maps.Copy(superseded, picked)
	rs.skip = skipSet{superseded: superseded, jobs: map[int64]skippedJob{}, perParent: map[int64]int{}, unreadable: unreadable}
	if len(superseded) == 0 {
		return nil
	}
	var id int64
	var job skippedJob
	read := pgdb.ScanEach([]any{&id, &job.parent, &job.root, &job.seq, &job.pending, &job.dead, &job.state}, func() { rs.skip.jobs[id] = job })
	if err := pgdb.QueryTx(ctx, tx, db.SQL(skippedJobsSQL), []any{pgdb.SortedKeys(superseded)}, read); err != nil {
		return err
	}
	for id, job := range rs.skip.jobs {
		if info, isEntry := e.info[id]; isEntry && info.seq != job.seq { // it was restored and died again
			return pgdb.ErrTreeChanged
		}
		if job.parent != 0 && !rs.skip.has(job.parent) {
			rs.skip.perParent[job.parent]++
		}
	}
	for id := range superseded {
		if !rs.skip.has(id) {
			return pgdb.ErrTreeChanged
		}
	}
	return nil
}

// successorOf returns a function that finds the nearest superseded job at or above a skipped one.
func (s *skipSet) successorOf() func(int64) dlqtype.HeldKey {
	return nearest(func(id int64) (int64, dlqtype.HeldKey) {
		if key, ok := s.superseded[id]; ok {
			return 0, key
		}
		return s.jobs[id].parent, dlqtype.HeldKey{}
	})
}

// blockedTrees returns, by tree, the first reason why a job cannot be skipped: it is kept as evidence, or it has live descendants, or
// would once they are reopened. A tree is also blocked if it would restore a job that cannot be compared, or one that its bulk
// operation has retried already.
func (rs *readSet) blockedTrees() map[int64]*Refusal {
	regains := map[int64]bool{}
	for id := range rs.reopened {
		regains[rs.parentOf(id)] = true
	}
	blocked, above := map[int64]*Refusal{}, rs.skip.successorOf()
	for _, id := range pgdb.SortedKeys(rs.skip.jobs) {
		switch job := rs.skip.jobs[id]; {
		case blocked[job.root] != nil:
		case job.pending > 0 || regains[id]:
			blocked[job.root] = &Refusal{Because: RefusedSuperseded, Ancestor: above(id).ID}
		case !endstate.Decide(job.state, endstate.Skip).Allows():
			blocked[job.root] = &Refusal{Because: RefusedKept, Ancestor: tree.ID(id)}
		}
	}
	for _, id := range pgdb.SortedKeys(rs.skip.unreadable) {
		if root := rs.skip.unreadable[id]; blocked[root] == nil && !rs.skip.has(id) {
			blocked[root] = &Refusal{Because: RefusedUnreadable, Ancestor: tree.ID(id)}
		}
	}
	for _, root := range pgdb.SortedKeys(rs.skip.required.revisited) {
		blocked[root] = &Refusal{Because: RefusedRequired, Ancestor: tree.ID(rs.skip.required.revisited[root])}
	}
	return blocked
}

// excludeSkipped removes the skipped jobs from the decisions, and the trees that have nothing else to restore. The
// counts of dead parents are left to cancelSkipped and planSQL.
func (rs *readSet) excludeSkipped(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	if len(rs.skip.jobs)+len(rs.skip.required.jobs) == 0 {
		return nil
	}
	excluded := slices.Concat(pgdb.SortedKeys(rs.skip.jobs), pgdb.SortedKeys(rs.skip.required.jobs))
	topOf := rs.chainTops()
	for id := range rs.dead {
		if rs.detached[topOf(id)] { // it does not count for its former tree
			excluded = append(excluded, id)
		}
	}
	picked, _ := rs.pickedParams()
	var remaining []int64
	if err := remainingTreesSQL().query(ctx, db, tx, scanIDs(&remaining), picked, params{"excluded": excluded}); err != nil {
		return err
	}
	remains := pgdb.SetOf(remaining)
	for orphan := range rs.detached {
		if rs.skip.has(orphan) { // superseded since findSkipped looked at the orphans
			return pgdb.ErrTreeChanged
		}
	}
	rs.chosen = pgdb.Without(rs.chosen, func(root int64) bool { return !remains[root] && !rs.detached[root] })
	if rs.only != nil {
		maps.DeleteFunc(rs.only.whole, func(id int64, _ bool) bool { return rs.skip.has(id) })
		maps.DeleteFunc(rs.only.regained, func(id int64, _ int) bool { return rs.skip.has(id) })
	}
	for id, n := range rs.skip.perParent {
		switch live := rs.live[id]; {
		case rs.only != nil:
			if live != nil {
				rs.only.regained[id] -= n
			}
		case live != nil:
			live.dead -= n
		case rs.ended[id] != nil:
			rs.ended[id].dead -= n
		}
	}
	return nil
}

// cancelSkippedSQL moves dead letters ($1, with the expected claim_seq $2 and dead count $3) to the history as cancelled,
// with the note $4. Their remaining parents ($5) count $6 children each as cancelled, remember the child keys, and run
// if they have nothing left to wait for. It audits each with the job that replaces it ($9). Those that their queues protect
// are also kept as dismissed. It uses the primary keys; all rows are already locked. The caller must roll back unless
// every row was moved.
var cancelSkippedSQL = sync.OnceValue(func() string {
	return `WITH removed AS (
		DELETE FROM {s}.dead_jobs d
		USING (SELECT unnest($1::bigint[]) AS id, unnest($2::bigint[]) AS seq, unnest($3::integer[]) AS dead, unnest($4::text[]) AS note,
			unnest($9::bigint[]) AS successor) u
		WHERE d.id = ANY (ARRAY[u.id]) AND d.claim_seq = u.seq AND d.dead = u.dead AND d.pending = 0 AND NOT d.kept
		RETURNING d.*, u.note, u.successor, ` + isProtected + ` AS protected
	), entries AS (
		SELECT *, (parent_id IN (SELECT unnest($5::bigint[]))) IS TRUE AS counted FROM removed WHERE protected
	), ` + StoreDismissedSQL(`$7::text`, `d.note`) + `, archived AS (
		INSERT INTO {s}.history (` + jobsql.JobColumns + `, worker_id, app_version, state, dedup_key, error, actor, dismissed)
		SELECT ` + jobsql.JobColumnsWith(map[string]string{
		"dead": `0`, "cancelled": `p.cancelled + p.dead`, "meta": jobsql.EndedMeta,
	}) + `,
			worker_id, app_version, 'cancelled', dropped_key, CASE WHEN protected THEN 'dismissed: ' ELSE '' END || note, $7::text, nullif(protected, false)
		FROM removed p WHERE protected OR CASE WHEN keep_ms IS NULL
			THEN NOT EXISTS (SELECT FROM {s}.queues q WHERE q.name = p.queue AND q.history_retention <= interval '0') ELSE keep_ms > 0 END
	), deleted_results AS (
		DELETE FROM {s}.results r USING removed g WHERE g.round > 0 AND r.parent_id = ANY (ARRAY[g.id])
	), kept_keys AS (
		INSERT INTO {s}.results (parent_id, child_id, round, kind, child_key)
		SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key FROM removed
		WHERE child_key IS NOT NULL AND (parent_id IN (SELECT unnest($5::bigint[]))) IS TRUE
	), ` + LeaveParentsSQL("cancelled", `$5::bigint[], $6::integer[]`) + `, audited AS (
		INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
		SELECT root_id, id, 'skip_superseded', queue, $7::text, $8::text,
			json_strip_nulls(json_build_object('key', dropped_key, 'by', successor, 'bulk', $10::bigint, 'field', $11::text)) FROM removed
	)
	SELECT count(*) FROM removed`
})

// cancelSkipped cancels the dead letters in rs.skip.
func (r *restorer) cancelSkipped(ctx context.Context) error {
	ids := pgdb.SortedKeys(r.rs.skip.jobs)
	if len(ids) == 0 {
		return nil
	}
	if slices.ContainsFunc(ids, func(id int64) bool { return r.rs.skip.jobs[id].dead > 0 && !r.rs.lockedDead[id] }) {
		return pgdb.ErrTreeChanged
	}
	// Each parent that remains must be locked, or have ended.
	remaining := pgdb.SortedKeys(r.rs.skip.perParent)
	isLocked := func(id int64) bool { return r.rs.live[id] != nil || r.rs.lockedDead[id] }
	parents := pgdb.Without(remaining, func(id int64) bool { return !isLocked(id) })
	err := r.lockMoved(ctx, ids, pgdb.Without(remaining, isLocked))
	if err != nil {
		return err
	}
	if _, r.out.Cancelled, err = CountAffected(ctx, r.db, r.tx, ids); err != nil {
		return err
	}
	successor := r.rs.skip.successorOf()
	args := []any{
		ids, pgdb.Column(ids, func(id int64) int64 { return r.rs.skip.jobs[id].seq }),
		pgdb.Column(ids, func(id int64) int32 { return int32(r.rs.skip.jobs[id].dead) }),
		pgdb.Column(ids, func(id int64) string {
			if key := successor(id); int64(key.ID) != id {
				return fmt.Sprintf("its ancestor %d was superseded by job %d", key.ID, key.By)
			}
			return fmt.Sprintf("superseded by job %d", successor(id).By)
		}),
		parents, pgdb.Column(parents, func(id int64) int32 { return int32(r.rs.skip.perParent[id]) }), r.by.Actor, pgdb.OrNull(r.by.Reason),
		pgdb.Column(ids, func(id int64) int64 { return int64(successor(id).By) }), pgdb.OrNull(r.o.bulk), pgdb.OrNull(r.o.SupersededBy),
	}
	if err := pgdb.QueryTx(ctx, r.tx, r.db.SQL(cancelSkippedSQL()), args, pgdb.ScanTxRow(&r.out.Skipped)); err != nil {
		return err
	}
	if r.out.Skipped != len(ids) {
		return pgdb.ErrTreeChanged
	}
	err = eachLeftParent(ctx, r.db, r.tx, parents, func(p leftParent) {
		switch {
		case p.cascades:
			r.out.cancelling = append(r.out.cancelling, p.root)
		case p.runnable:
			r.out.Woken = pgdb.Union(r.out.Woken, []string{p.queue})
		}
	})
	for _, id := range parents {
		if parent := r.rs.skip.required.rest[id]; parent != nil {
			parent.regained -= r.rs.skip.perParent[id]
		}
		if r.rs.only != nil && r.rs.live[id] == nil && r.rs.only.regained[id] > 0 {
			r.rs.only.regained[id] -= r.rs.skip.perParent[id]
		}
	}
	return err
}
