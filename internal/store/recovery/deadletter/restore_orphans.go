package deadletter

import (
	"context"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

const (
	// liveDescendantsSQL lists the live descendants of dead letters, passing through dead ones. It uses dead_jobs_pkey,
	// dead_jobs_tree and jobs_tree.
	liveDescendantsSQL = `WITH RECURSIVE subtree AS (
			SELECT d.id, d.root_id, false AS live FROM unnest($1::bigint[]) AS u(id)
			CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d
			UNION
			SELECT c.id, c.root_id, c.live FROM subtree b CROSS JOIN LATERAL (
				SELECT d.id, d.root_id, false AS live FROM {s}.dead_jobs d WHERE d.root_id = b.root_id AND d.parent_id = b.id
				UNION ALL
				SELECT j.id, j.root_id, true FROM {s}.jobs j WHERE j.root_id = b.root_id AND j.parent_id = b.id) c
		) SELECT id FROM subtree WHERE live`
	// orphanSubtreesSQL defines subtree as orphans ($1) and their descendants in any table, stopping at other orphans in
	// $1. It uses dead_jobs_pkey, dead_jobs_tree, jobs_tree and history_tree.
	orphanSubtreesSQL = `subtree AS (
			SELECT d.id, d.root_id, d.id AS top, 'd' AS in_table FROM unnest($1::bigint[]) AS u(id)
			CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d
			UNION
			SELECT c.id, c.root_id, b.top, c.in_table FROM subtree b CROSS JOIN LATERAL (
				SELECT d.id, d.root_id, 'd' AS in_table FROM {s}.dead_jobs d
				WHERE d.root_id = b.root_id AND d.parent_id = b.id AND d.id NOT IN (SELECT unnest($1::bigint[]))
				UNION ALL
				SELECT j.id, j.root_id, 'j' FROM {s}.jobs j WHERE j.root_id = b.root_id AND j.parent_id = b.id
				UNION ALL
				SELECT h.id, h.root_id, 'h' FROM {s}.history h WHERE h.root_id = b.root_id AND h.parent_id = b.id) c
		)`
	// detachedIDsSQL lists the dead letters that the orphans' new trees would contain.
	detachedIDsSQL = `WITH RECURSIVE ` + orphanSubtreesSQL + ` SELECT id FROM subtree WHERE in_table = 'd'`
	// detachSQL makes each orphan the root of a new tree containing its descendants in any table. It locks dead letters
	// by ascending id; live jobs are already locked. It uses the primary keys, dead_jobs_tree, jobs_tree, history_tree,
	// history_id and job_errors_job. A new root takes the limit of the old one, since its own copy may be out of date.
	detachSQL = `WITH RECURSIVE ` + orphanSubtreesSQL + `, ordered AS MATERIALIZED (SELECT * FROM subtree ORDER BY id
		), moved_dead AS (
			UPDATE {s}.dead_jobs p SET root_id = o.top,
				parent_id = CASE WHEN p.id = o.top THEN NULL ELSE p.parent_id END,
				parent_round = CASE WHEN p.id = o.top THEN NULL ELSE p.parent_round END,
				tree_limit = CASE WHEN p.id = o.top AND p.tree_limit IS NOT NULL THEN coalesce(
					(SELECT r.tree_limit FROM {s}.jobs r WHERE r.id = o.root_id),
					(SELECT r.tree_limit FROM {s}.dead_jobs r WHERE r.id = o.root_id),
					(SELECT r.tree_limit FROM {s}.history r WHERE r.id = o.root_id LIMIT 1), p.tree_limit) ELSE p.tree_limit END
			FROM ordered o WHERE p.id = ANY (ARRAY[o.id]) AND o.in_table = 'd'
			RETURNING p.id, o.root_id AS old_root, o.top, p.queue
		), moved_live AS (
			UPDATE {s}.jobs p SET root_id = o.top FROM ordered o WHERE p.id = ANY (ARRAY[o.id]) AND o.in_table = 'j'
		), moved_history AS (
			UPDATE {s}.history p SET root_id = o.top FROM ordered o WHERE p.id = ANY (ARRAY[o.id]) AND o.in_table = 'h'
		), moved_errors AS (
			UPDATE {s}.job_errors p SET root_id = o.top FROM ordered o WHERE p.job_id = o.id
		), audited AS (
			INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
			SELECT r.root, id, 'detach', queue, $2::text, $3::text, r.detail FROM moved_dead
			CROSS JOIN LATERAL (VALUES (old_root, json_build_object('to', top)), (top, json_build_object('from', old_root))) AS r(root, detail)
				WHERE id = top
		)
		SELECT count(*) FROM moved_dead WHERE id = top`
)

var pickedIDsSQL = sync.OnceValue(func() statement {
	return named(`WITH RECURSIVE ` + pickedSQL + ` SELECT id FROM subtree`)
})

// movedRows lists the dead letters to restore and the other dead descendants of detached orphans, by ascending id. It
// uses pickedSQL and orphanSubtreesSQL, and takes no locks.
func movedRows(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet) (moved []int64, err error) {
	if len(rs.detached) > 0 {
		moved, err = db.QueryIDsTx(ctx, tx, detachedIDsSQL, pgdb.SortedKeys(rs.detached))
		if err != nil {
			return nil, err
		}
	}
	picked, _ := rs.pickedParams()
	err = pickedIDsSQL().query(ctx, db, tx, scanIDs(&moved), picked)
	return pgdb.SortedUnique(moved), err
}

// lockMoved locks the dead letters of movedRows together with some more, which keeps them all in id order. It then checks that
// none of the given ended parents was reopened meanwhile.
func (r *restorer) lockMoved(ctx context.Context, more, parents []int64) error {
	moved, err := movedRows(ctx, r.db, r.tx, r.rs)
	if err != nil {
		return err
	}
	if _, err := r.db.QueryIDsTx(ctx, r.tx, lockIDsSQL(deadTable, forUpdate), pgdb.Union(moved, more)); err != nil {
		return err
	}
	ended, err := endedParents(ctx, r.db, r.tx, parents, pgdb.SortedKeys(r.rs.ended))
	if err == nil && len(ended) != len(parents) {
		return pgdb.ErrTreeChanged
	}
	return err
}

// keepTicksSQL copies the tick of their run to the orphans $1, before they lose the root that has it. It uses dead_jobs_pkey;
// the rows are already locked.
var keepTicksSQL = `WITH runs AS MATERIALIZED (
		SELECT o.ids, ` + jobsql.TickOf("o.root") + ` AS tick FROM (
			SELECT d.root_id AS root, array_agg(u.id) AS ids FROM unnest($1::bigint[]) AS u(id)
			CROSS JOIN LATERAL (SELECT root_id FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d GROUP BY d.root_id) o
	)
	UPDATE {s}.dead_jobs d SET meta = (r.tick || coalesce(d.meta::jsonb, '{}'))::json
	FROM (SELECT unnest(ids) AS id, tick FROM runs WHERE tick <> '{}') r WHERE d.id = ANY (ARRAY[r.id])`

// followFailuresSQL follows the detaching of the orphans $1 from the trees $2. A part of a failure job remains a failure job of the
// same tree, and a tree whose work was undone is refused. It uses the primary keys, and locks rows of failures in ascending order.
const followFailuresSQL = `WITH parts AS (
		INSERT INTO {s}.failure_jobs (job_id, root_id, undoes) SELECT u.id, f.root_id, f.undoes FROM unnest($1::bigint[], $2::bigint[]) AS u(id, root)
		CROSS JOIN LATERAL (SELECT * FROM {s}.failure_jobs WHERE job_id = u.root OFFSET 0) f
	)
	SELECT {s}.refuse_undone({name}, u.root) FROM (SELECT DISTINCT unnest($2::bigint[]) ORDER BY 1) AS u(root)
	WHERE (SELECT true FROM {s}.failures WHERE root_id = u.root)`

// detach turns orphans into roots.
func (r *restorer) detach(ctx context.Context) error {
	if len(r.rs.detached) == 0 {
		return nil
	}
	orphans := pgdb.SortedKeys(r.rs.detached)
	parents := pgdb.SortedUnique(pgdb.Column(orphans, func(id int64) int64 { return r.rs.dead[id].parent }))
	// Lock all rows now, since detachSQL would lock the orphans' descendants first, out of id order.
	if err := r.lockMoved(ctx, nil, parents); err != nil {
		return err
	}
	if err := r.db.ExecTx(ctx, r.tx, keepTicksSQL, orphans); err != nil {
		return err
	}
	err := pgdb.QueryTx(ctx, r.tx, r.db.SQL(detachSQL), []any{orphans, r.by.Actor, pgdb.OrNull(r.by.Reason)}, pgdb.ScanTxRow(&r.out.Detached))
	if err != nil {
		return err
	}
	if r.out.Detached != len(orphans) {
		return pgdb.ErrTreeChanged
	}
	return r.db.ExecTx(ctx, r.tx, followFailuresSQL, orphans, pgdb.Column(orphans, func(id int64) int64 { return r.rs.dead[id].root }))
}

var (
	// reopenSQL moves completed finalizers ($1; $5: whether held) from the history (history_id) back to waiting and
	// saves their former results in the audit. Dead children deleted or detached since they completed count as removed
	// (dead_jobs_tree). The rows are already locked.
	reopenSQL = sync.OnceValue(func() string {
		return `WITH p AS (
			DELETE FROM {s}.history h USING unnest($1::bigint[], $5::boolean[]) AS u(id, held)
			WHERE h.id = ANY (ARRAY[u.id]) AND h.state = 'completed' RETURNING h.*, u.held AS inherited_hold,
				(SELECT count(*)::integer FROM {s}.dead_jobs c WHERE c.root_id = h.root_id AND c.parent_id = h.id) AS dead_now
		), ` + jobsql.SaveDeadlines("p") + `, inserted AS (
			INSERT INTO {s}.jobs (` + jobsql.JobColumns + `, judged, state)
			SELECT ` + jobsql.RestartedColumns(map[string]string{
			"run_at":     `now()`,
			"bulk_id":    `$4::bigint`,
			"stalled_at": `NULL`, // it has completed, so it tolerates the dead children that it has
			"dead":       `p.dead_now`,
			"removed":    `p.removed + p.dead - p.dead_now`,
			"checkpoint": `p.round_checkpoint`,
			"held":       `p.inherited_hold`,
			"hold_below": `p.inherited_hold`,
		}) + `, $6::boolean, 'waiting' FROM p
		), audited AS (
			INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
			SELECT root_id, id, 'reopen', queue, $2::text, $3::text,
				json_build_object('finished_at', finished_at, 'key', dedup_key, 'result', result) FROM p
		)
		SELECT id, root_id, dead_now, dedup_key IS NOT NULL, queue FROM p`
	})
	// reopenResultsSQL restores the results of the children of reopened finalizers ($1, in the trees $2) from the
	// history (history_tree), and counts each finalizer's completed children there.
	reopenResultsSQL = `WITH c AS (
			SELECT c.* FROM unnest($1::bigint[], $2::bigint[]) AS u(id, root) CROSS JOIN LATERAL (
				SELECT parent_id, id, parent_round, kind, child_key, state, result FROM {s}.history c
				WHERE c.root_id = u.root AND c.parent_id = u.id AND NOT (state = 'cancelled' AND ` + jobsql.IsOptional + `) OFFSET 0) c
		), inserted_results AS (
			INSERT INTO {s}.results (parent_id, child_id, round, kind, child_key, value)
			SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key, CASE WHEN state = 'completed' THEN result END
			FROM c WHERE child_key IS NOT NULL OR (state = 'completed' AND result IS NOT NULL)
		)
		SELECT parent_id, count(*) FROM c WHERE state = 'completed' GROUP BY parent_id`
	// reopenParentsSQL undoes the completion of children ($2) in their live or dead parents ($1), and counts these parents. It uses
	// jobs_pkey, dead_jobs_pkey and results_pkey; the parents are already locked or have just been reopened.
	reopenParentsSQL = `WITH m AS (
			SELECT id, count(*)::integer AS n FROM unnest($1::bigint[]) AS u(id) GROUP BY id
		), live AS (
			UPDATE {s}.jobs p SET pending = p.pending + m.n, completed = p.completed - m.n, ` + SuspendFinalizer + `
			FROM m WHERE p.id = ANY (ARRAY[m.id]) RETURNING 1
		), dead AS (
			UPDATE {s}.dead_jobs p SET pending = p.pending + m.n, completed = p.completed - m.n FROM m WHERE p.id = ANY (ARRAY[m.id]) RETURNING 1
		), deleted_results AS (
			DELETE FROM {s}.results r USING unnest($1::bigint[], $2::bigint[]) AS u(parent, child)
			WHERE r.parent_id = ANY (ARRAY[u.parent]) AND r.child_id = ANY (ARRAY[u.child])
		)
		SELECT (SELECT count(*) FROM live) + (SELECT count(*) FROM dead)`
)

// reopen reopens completed ancestors.
func (r *restorer) reopen(ctx context.Context) error {
	ids := pgdb.SortedKeys(r.rs.reopened)
	if len(ids) == 0 {
		return nil
	}
	isHeld := r.rs.inheritedHolds()
	held := make([]bool, len(ids))
	for i, id := range ids { // ancestors first, since a hold is inherited
		held[i] = isHeld(r.rs.ended[id].parent)
		r.rs.live[id] = &liveParent{id: id, waiting: true, held: held[i]}
	}
	args := []any{ids, r.by.Actor, pgdb.OrNull(r.by.Reason), pgdb.OrNull(r.o.bulk), held, r.o.monitored}
	var row liveParent
	var hadKey bool
	err := pgdb.QueryTx(ctx, r.tx, r.db.SQL(reopenSQL()), args, pgdb.ScanEach([]any{&row.id, &row.root, &row.dead, &hadKey, &row.queue}, func() {
		p := r.rs.live[row.id]
		p.root, p.dead, p.queue = row.root, row.dead, row.queue
		r.out.Reopened++
		if hadKey {
			r.out.Keys++
		}
	}))
	if err != nil {
		return err
	}
	if r.out.Reopened != len(ids) {
		return pgdb.ErrTreeChanged
	}
	if err := r.reopenResults(ctx, ids); err != nil {
		return err
	}
	return r.updateReopenedParents(ctx, ids)
}

// limitReopenedSQL makes reopened jobs part of a limit that their tree got after they completed, at its top level. It uses
// jobs_pkey and dead_jobs_pkey; the jobs were inserted by this transaction.
const limitReopenedSQL = `UPDATE {s}.jobs j
	SET tree_limit = r.tree_limit, tree_level = 0, limit_key = coalesce(j.limit_key, '` + jobsql.TreeOnlyKey + `')
	FROM unnest($1::bigint[], $2::bigint[]) AS u(id, root) CROSS JOIN LATERAL (
		SELECT tree_limit FROM {s}.jobs WHERE id = u.root UNION ALL SELECT tree_limit FROM {s}.dead_jobs WHERE id = u.root LIMIT 1) r
	WHERE j.id = ANY (ARRAY[u.id]) AND j.tree_limit IS NULL AND r.tree_limit IS NOT NULL`

// limitReopened must follow the move of the dead letters. Whoever sets a limit later then waits for those, and so finds the
// reopened jobs too.
func (r *restorer) limitReopened(ctx context.Context) error {
	ids := pgdb.SortedKeys(r.rs.reopened)
	if len(ids) == 0 {
		return nil
	}
	return r.db.ExecTx(ctx, r.tx, limitReopenedSQL, ids, pgdb.Column(ids, func(id int64) int64 { return r.rs.live[id].root }))
}

// reopenResults gives reopened finalizers the results of their children that remain completed.
func (r *restorer) reopenResults(ctx context.Context, ids []int64) error {
	roots := pgdb.Column(ids, func(id int64) int64 { return r.rs.live[id].root })
	found := make(map[int64]int, len(ids)) // children that were reopened too or are in the history, by parent
	for _, id := range ids {
		found[r.rs.ended[id].parent]++
	}
	var id int64
	var kept int
	err := pgdb.QueryTx(ctx, r.tx, r.db.SQL(reopenResultsSQL), []any{ids, roots}, pgdb.ScanEach([]any{&id, &kept}, func() { found[id] += kept }))
	if err == nil && slices.ContainsFunc(ids, func(id int64) bool { return found[id] < r.rs.ended[id].completed }) {
		return pgdb.ErrTreeChanged // the history was purged meanwhile
	}
	return err
}

// updateReopenedParents makes the parents of reopened finalizers wait for them.
func (r *restorer) updateReopenedParents(ctx context.Context, ids []int64) error {
	var parents, children []int64
	for _, id := range ids {
		parent := r.rs.ended[id].parent
		if parent == 0 {
			continue
		}
		parents, children = append(parents, parent), append(children, id)
		if live := r.rs.live[parent]; live != nil {
			r.rs.countSuspended(live, r.out)
		}
	}
	if len(parents) == 0 {
		return nil
	}
	updated := 0
	err := pgdb.QueryTx(ctx, r.tx, r.db.SQL(reopenParentsSQL), []any{parents, children}, pgdb.ScanTxRow(&updated))
	if err == nil && updated != len(pgdb.SetOf(parents)) {
		return pgdb.ErrTreeChanged
	}
	return err
}
