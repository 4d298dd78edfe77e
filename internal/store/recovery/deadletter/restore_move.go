package deadletter

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/tree"
)

// pickedSQL defines subtree as the dead letters to restore, for the restore and for the queries that plan or check it. They are:
//
//   - the dead letters @dead_ids, each with all its dead descendants (@dead_with_descendants), or else with @dead_regained
//     children that are listed too;
//   - the dead descendants of the live jobs @live_ids, which are in the trees @live_roots; and
//   - all dead letters of @whole_trees.
//
// In each row, tid identifies the version that was seen, regained counts the children that are restored with it, and
// inherited_hold says whether it joins a held branch (@dead_held, @live_held). It uses dead_jobs_pkey and dead_jobs_tree.
const pickedSQL = `picked AS (
	SELECT d.tid, d.id, d.root_id, d.parent_id, d.round, s.with_descendants,
		CASE WHEN s.with_descendants THEN d.dead ELSE s.regained END AS regained, s.inherited_hold
	FROM (SELECT unnest(@dead_ids::bigint[]), unnest(@dead_with_descendants::boolean[]), unnest(@dead_regained::integer[]),
		unnest(@dead_held::boolean[])) AS s(id, with_descendants, regained, inherited_hold)
	CROSS JOIN LATERAL (SELECT ` + pickedColumns + ` FROM {s}.dead_jobs d WHERE d.id = s.id OFFSET 0) d
	UNION ALL
	SELECT d.tid, d.id, d.root_id, d.parent_id, d.round, true, d.dead, l.inherited_hold
	FROM unnest(@live_ids::bigint[], @live_roots::bigint[], @live_held::boolean[]) AS l(id, root, inherited_hold)
	CROSS JOIN LATERAL (SELECT ` + pickedColumns + ` FROM {s}.dead_jobs d WHERE d.root_id = l.root AND d.parent_id = l.id OFFSET 0) d
	UNION ALL
	SELECT d.tid, d.id, d.root_id, d.parent_id, d.round, false, d.dead, false
	FROM unnest(@whole_trees::bigint[]) AS t(root)
	CROSS JOIN LATERAL (SELECT ` + pickedColumns + ` FROM {s}.dead_jobs d WHERE d.root_id = t.root OFFSET 0) d
), subtree AS (
	SELECT * FROM picked
	UNION ALL
	SELECT c.tid, c.id, c.root_id, c.parent_id, c.round, true, c.dead, b.inherited_hold
	FROM subtree b
	CROSS JOIN LATERAL (SELECT ` + pickedColumns + ` FROM {s}.dead_jobs c WHERE c.root_id = b.root_id AND c.parent_id = b.id OFFSET 0) c
	WHERE b.with_descendants AND b.round > 0
)`

// pickedColumns are listed explicitly, because with * the server fills in a NULL for every unused column.
const pickedColumns = `ctid AS tid, id, root_id, parent_id, round, dead`

// pickedParams returns the parameters of pickedSQL and the live jobs that regain children.
func (rs *readSet) pickedParams() (params, []*liveParent) {
	parents := rs.regainingParents()
	var deadIDs, liveIDs, liveRoots, wholeTrees []int64
	var withDescendants, held, liveHeld []bool
	var regained []int32
	addDead := func(id int64, all bool, children int32, isHeld bool) {
		deadIDs, withDescendants = append(deadIDs, id), append(withDescendants, all)
		regained, held = append(regained, children), append(held, isHeld)
	}
	switch {
	case rs.skip.required.rest != nil:
		for id, job := range rs.skip.required.rest {
			addDead(id, false, int32(job.regained), job.held)
		}
	case rs.only != nil:
		isHeld := rs.inheritedHolds()
		for id := range rs.only.whole {
			addDead(id, true, 0, isHeld(id))
		}
		for id, n := range rs.only.regained {
			if _, dead := rs.dead[id]; dead {
				addDead(id, false, int32(n), isHeld(id))
			}
		}
	default:
		alive := make(map[int64]bool, len(rs.live))
		for _, p := range rs.live {
			alive[p.root] = true
		}
		for _, root := range rs.chosen {
			// With a dead root and no live parents, take the whole tree without traversing it.
			if rs.intact && rs.lockedDead[root] && !alive[root] {
				wholeTrees = append(wholeTrees, root)
				continue
			}
			addDead(root, true, 0, false)
		}
		for _, p := range parents {
			liveIDs, liveRoots, liveHeld = append(liveIDs, p.id), append(liveRoots, p.root), append(liveHeld, p.held)
		}
	}
	return params{
		"dead_ids": deadIDs, "dead_with_descendants": withDescendants, "dead_regained": regained, "dead_held": held,
		"live_ids": liveIDs, "live_roots": liveRoots, "live_held": liveHeld,
		"whole_trees": wholeTrees,
	}, parents
}

// moveParams returns the parameters that only [restoreSQL] has. finalizers are the live jobs that regain children.
func (r *restorer) moveParams(finalizers []*liveParent) params {
	var entries, roots []int64 // those that were decided individually are known to exist, and are left out
	switch {
	case r.rs.intact:
		entries, roots = r.entries.entriesOf(r.rs.chosen)
	case r.o.bulk != 0: // a bulk must not restore jobs that died after it started
		entries, roots = r.entries.entriesOf(r.entries.roots)
		clear(roots) // a detached entry has its own tree by now
	default: // single jobs were not checked for children
		entries = pgdb.Without(r.rs.chosen, func(root int64) bool { return !r.entries.info[root].single })
		roots = entries
	}
	locked := slices.AppendSeq(make([]int64, 0, len(r.rs.live)+len(r.rs.lockedDead)), maps.Keys(r.rs.live))
	return params{
		// The finalizers to suspend, and how many children each regains.
		"finalizer_ids":      pgdb.Column(finalizers, func(p *liveParent) int64 { return p.id }),
		"finalizer_regained": pgdb.Column(finalizers, func(p *liveParent) int32 { return int32(p.regained) }),

		// What the decisions relied on, for restoreReportSQL to verify.
		"entry_ids":      entries,
		"entry_roots":    roots, // 0: any tree
		"entry_versions": pgdb.Column(entries, func(id int64) int64 { return r.entries.info[id].seq }),
		"locked_parents": slices.AppendSeq(locked, maps.Keys(r.rs.lockedDead)),
	}
}

// requestParams returns the parameters that follow from the options and the actor.
func (r *restorer) requestParams() params {
	return params{
		"delay_us":    r.o.Delay.Microseconds(),
		"spread_us":   r.o.Spread.Microseconds(),
		"priority":    r.o.Priority, // NULL: jobs keep theirs
		"keep_effect": r.o.edit != nil && r.o.edit.StepDone != "",
		"bulk_id":     pgdb.OrNull(r.o.bulk),
		"monitored":   r.o.monitored,
		"actor":       r.by.Actor,
		"reason":      pgdb.OrNull(r.by.Reason),
	}
}

// restoreReportSQL is the result of [restoreSQL]. The kind of a row says which jobs it is about:
//
//   - restored: those moved in one tree and queue. Only this kind has finalizers, keys and regained.
//   - waiting, held, children: the restored jobs that wait for children, that are held, and that have a parent.
//   - runnable: names a queue whose workers must be woken.
//   - cancelled: those of one tree that a trigger cancels, because a child or dependency that they require is missing.
//   - not_moved: dead letters that were changed or deleted after the statement saw them.
//   - changed_entries: entries that have left their tree, or were restored and died again.
//   - unlocked_parents: parents of restored jobs that the transaction has not locked.
//
// The caller must roll back unless the last three count none. Checking after the move saves reading the wide rows twice.
var restoreReportSQL = sync.OnceValue(func() string {
	return `parents AS (
	SELECT parent_id, count(*) AS children FROM deleted WHERE parent_id IS NOT NULL GROUP BY parent_id
)
SELECT 'restored' AS kind, root_id, queue, count(*) AS jobs, count(*) FILTER (WHERE round > 0) AS finalizers,
	count(dropped_key) AS keys, coalesce(sum(regained), 0) AS regained FROM deleted GROUP BY root_id, queue
UNION ALL SELECT 'children', 0, '', coalesce(sum(children), 0)::bigint, 0, 0, 0 FROM parents
UNION ALL SELECT kind, 0, '', jobs, 0, 0, 0
	FROM (SELECT count(*) FILTER (WHERE state = 'waiting') AS waiting, count(*) FILTER (WHERE held) AS held, count(*) AS moved FROM restored) r
	CROSS JOIN LATERAL (VALUES ('waiting', waiting), ('held', held), ('not_moved', (SELECT count(*) FROM ordered) - moved)) AS v(kind, jobs)
UNION ALL SELECT DISTINCT 'runnable', 0, queue, 0, 0, 0, 0 FROM restored WHERE state <> 'waiting' AND NOT held
UNION ALL SELECT 'cancelled', root_id, '', count(*), 0, 0, 0 FROM (` + cancelledOnRestore("restored", "NULL") + `) c GROUP BY root_id
UNION ALL SELECT 'unlocked_parents', 0, '', count(*), 0, 0, 0
	FROM (SELECT parent_id FROM parents EXCEPT SELECT unnest(@locked_parents::bigint[])) p
UNION ALL SELECT 'changed_entries', 0, '', count(*), 0, 0, 0
	FROM (SELECT unnest(@entry_ids::bigint[]), unnest(@entry_roots::bigint[]), unnest(@entry_versions::bigint[])
		EXCEPT SELECT id, root_id, claim_seq FROM deleted) AS e(id, root, seq)
	WHERE (SELECT e.root IN (0, d.root_id) AND d.claim_seq = e.seq FROM {s}.dead_jobs d WHERE d.id = e.id) IS NOT TRUE`
})

// moveToJobs runs [restoreSQL] for the chosen dead letters, checks its result, writes the audit, and requests unparking for
// voided claims.
func (r *restorer) moveToJobs(ctx context.Context) error {
	rs, out, move := r.rs, r.out, restoreSQL()
	if r.o.Spread > 0 {
		move = restoreSpreadSQL()
	}
	trees := make(map[int64][]restoreDetail, len(rs.chosen))
	total := map[string]int{} // jobs, by the kind of row
	expectedChildren := 0     // by the counters of their parents
	var kind, queue string
	var root int64
	var jobs, finalizers, keys, regained int
	read := pgdb.ScanEach([]any{&kind, &root, &queue, &jobs, &finalizers, &keys, &regained}, func() {
		total[kind] += jobs
		switch kind {
		case "restored":
			trees[root] = append(trees[root], r.o.auditDetail(queue, jobs, finalizers, keys))
			out.Keys += keys
			expectedChildren += regained
		case "runnable":
			out.Woken = append(out.Woken, queue)
		case "cancelled":
			out.Cancelled, out.cancelling = out.Cancelled+jobs, append(out.cancelling, tree.ID(root))
		}
	})
	picked, parents := rs.pickedParams()
	if err := move.query(ctx, r.db, r.tx, read, picked, r.moveParams(parents), r.requestParams()); err != nil {
		return err
	}
	for _, p := range parents {
		expectedChildren += p.regained
		rs.countSuspended(p, out)
	}
	switch {
	case total["not_moved"] != 0, total["changed_entries"] != 0, total["unlocked_parents"] != 0:
		return pgdb.ErrTreeChanged
	case total["children"] != expectedChildren:
		return pgdb.ErrCounterMismatch
	}
	for _, root := range rs.chosen {
		if _, ok := trees[root]; !ok {
			return pgdb.ErrTreeChanged
		}
	}
	out.Jobs, out.Waiting, out.Held = total["restored"], total["waiting"], total["held"]
	rs.reportTrees(pgdb.SortedKeys(trees), out)
	if r.o.monitored && rs.only != nil {
		out.tried = rs.treesOfEntries()
	}
	out.Woken = pgdb.SortedUnique(out.Woken)
	if err := r.auditRestore(ctx, trees); err != nil {
		return err
	}
	if err := r.unparkAfterSuspend(ctx); err != nil {
		return err
	}
	left := rs.chosen
	if r.o.bulk != 0 {
		out.liveParents = slices.AppendSeq(pgdb.Column(parents, func(p *liveParent) int64 { return p.id }), maps.Keys(rs.reopened))
		// A bulk restores a large tree in many steps, so count only new trees.
		left = pgdb.Without(left, func(root int64) bool { return !rs.detached[root] })
	}
	return countLeft(ctx, r.db, r.tx, rs, left, out)
}

// reportTrees records the restored trees, given in ascending order, and the number of entries that caused a restore.
func (rs *readSet) reportTrees(roots []int64, out *Restored) {
	out.Roots, out.Trees, out.Entries = treeIDs(roots), len(roots), len(roots)
	if rs.only != nil {
		out.Entries = len(rs.only.whole)
	}
}

// treesOfEntries returns the tree that each entry of a restore with Only has afterwards.
func (rs *readSet) treesOfEntries() (roots []int64) {
	topOf := rs.chainTops()
	for _, id := range pgdb.SortedKeys(rs.only.whole) {
		root := rs.dead[id].root
		if top := topOf(id); rs.detached[top] {
			root = top
		}
		roots = append(roots, root)
	}
	return roots
}

// inheritedHolds returns a function that reports whether jobs added under a given job must be held, as determined by
// that job if it is live, or else by its nearest live ancestor.
func (rs *readSet) inheritedHolds() func(int64) bool {
	return nearest(func(id int64) (int64, bool) {
		if d, dead := rs.dead[id]; dead {
			return d.parent, false
		}
		live := rs.live[id]
		if live == nil && rs.reopened[id] {
			return rs.ended[id].parent, false
		}
		return 0, live != nil && live.held
	})
}

// countSuspended counts a live finalizer that returns to waiting. Each is counted only once.
func (rs *readSet) countSuspended(p *liveParent, out *Restored) {
	if p.waiting {
		return
	}
	p.waiting, p.suspended = true, true
	out.Again++
	if p.running {
		out.Stopped++
		out.Workers = pgdb.Union(out.Workers, []tree.WorkerID{tree.WorkerID(p.worker)})
	}
}

// restoreDetail is the audit detail of a restore, for one queue of one tree.
type restoreDetail struct {
	queue string

	Jobs       int   `json:"jobs"`
	Finalizers int   `json:"finalizers,omitempty"`
	Keys       int   `json:"keys,omitempty"`
	Only       bool  `json:"only,omitempty"`
	Part       bool  `json:"part,omitempty"`
	DelayMS    int64 `json:"delay_ms,omitempty"`
	SpreadMS   int64 `json:"spread_ms,omitempty"`
	Priority   *int  `json:"priority,omitempty"`
	Bulk       int64 `json:"bulk,omitempty"`

	AllowUndone bool `json:"allow_undone,omitempty"`
}

func (o *RestoreOptions) auditDetail(queue string, jobs, finalizers, keys int) restoreDetail {
	return restoreDetail{
		queue: queue, Jobs: jobs, Finalizers: finalizers, Keys: keys, Only: o.Only && o.part == nil, Part: o.part != nil, AllowUndone: o.AllowUndone,
		DelayMS: pgdb.Millis(o.Delay), SpreadMS: pgdb.Millis(o.Spread), Priority: o.Priority, Bulk: o.bulk,
	}
}

// encodeAudit returns a detail as JSON, with what the operator has allowed.
func (o *RestoreOptions) encodeAudit(detail restoreDetail) ([]byte, error) {
	return json.Marshal(struct {
		restoreDetail
		Allow tree.Allow `json:"allow,omitempty"`
	}{detail, o.Allow})
}

// auditRestoreSQL writes an audit row for each tree $1 and entry $2. $3 indexes the queues $4 and the details $5.
const auditRestoreSQL = `INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
	SELECT root, entry, 'restore', ($4::text[])[n], $6::text, $7::text, (SELECT $5::text[]::json[])[n]
	FROM (SELECT unnest($1::bigint[]), unnest($2::bigint[]), unnest($3::integer[])) AS u(root, entry, n)`

// auditRestore writes the audit: a row for each tree and queue. Small trees are mostly alike, so each distinct detail
// is sent and parsed once.
func (r *restorer) auditRestore(ctx context.Context, trees map[int64][]restoreDetail) error {
	roots, entries, indexes := make([]int64, 0, len(trees)), make([]int64, 0, len(trees)), make([]int32, 0, len(trees))
	var queues, details []string
	numbers := map[restoreDetail]int32{} // 1-based indexes into queues and details
	for _, root := range r.rs.chosen {
		for _, detail := range trees[root] {
			n, known := numbers[detail]
			if !known {
				text, err := r.o.encodeAudit(detail)
				if err != nil {
					return err
				}
				queues, details = append(queues, detail.queue), append(details, string(text))
				n = int32(len(details))
				numbers[detail] = n
			}
			roots, entries, indexes = append(roots, root), append(entries, r.rs.firstEntry[root]), append(indexes, n)
		}
	}
	return r.db.ExecTx(ctx, r.tx, auditRestoreSQL, roots, entries, indexes, queues, details, r.by.Actor, pgdb.OrNull(r.by.Reason))
}

// unparkAfterSuspend writes unpark requests for the groups and limits of finalizers that returned to waiting. Ready and
// scheduled finalizers also had a position in their group. The queue of a running finalizer is woken even without keys,
// because a limited queue now has free capacity.
func (r *restorer) unparkAfterSuspend(ctx context.Context) error {
	if r.out.Again == 0 {
		return nil
	}
	var left []*settle.Outcome
	var woken []string
	for id, p := range r.rs.live {
		if p.suspended && p.keys != (jobsql.Keys{}) {
			left = append(left, &settle.Outcome{Fence: jobsql.Fence{ID: tree.ID(id)}, Queue: p.queue, Keys: p.keys})
		}
		if p.suspended && (p.running || p.keys != (jobsql.Keys{})) {
			woken = append(woken, p.queue)
		}
	}
	r.out.Woken = pgdb.Union(r.out.Woken, woken)
	return pgdb.ExecSteps(ctx, r.tx, append(settle.UnparkSteps(r.db, left), settle.UnparkTreeSteps(r.db, left)...))
}

// countLeft counts the dead letters that remain in the trees, using dead_jobs_tree.
func countLeft(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, roots []int64, out *Restored) error {
	if len(roots) == 0 {
		return nil
	}
	if rs.only != nil {
		out.leftByTree = make(map[int64]int, len(roots))
		for _, root := range roots {
			out.leftByTree[root] = 0
		}
	}
	const countSQL = `SELECT u.root, d.n FROM unnest($1::bigint[]) AS u(root)
		CROSS JOIN LATERAL (SELECT count(*) AS n FROM {s}.dead_jobs d WHERE d.root_id = u.root) d WHERE d.n > 0`
	var root int64
	var n int
	return pgdb.QueryTx(ctx, tx, db.SQL(countSQL), []any{roots}, pgdb.ScanEach([]any{&root, &n}, func() {
		out.Left += n
		if rs.detached[root] {
			out.detachedTrees = append(out.detachedTrees, root)
		}
		if rs.only != nil {
			out.leftByTree[root] = n
		}
	}))
}
