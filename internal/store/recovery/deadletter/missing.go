package deadletter

import (
	"context"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// leftParent is a live parent after dead children have left it.
type leftParent struct {
	id       int64
	root     tree.ID
	queue    string
	runnable bool
	cascades bool // it or some of its children are to be cancelled, for want of those that left
}

// leftParentsSQL uses jobs_pkey and jobs_closing. The rows are already locked.
var leftParentsSQL = `SELECT p.* FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (
	SELECT id, root_id, queue, state <> 'waiting', closing IS NOT DISTINCT FROM 'cancelled' AND ` + jobsql.MissingChild("j") + ` IS NOT NULL
		OR (SELECT true FROM {s}.jobs c WHERE c.root_id = j.root_id AND c.closing IS NOT NULL
			AND c.parent_id + 0 = j.id AND ` + jobsql.Blocked + ` LIMIT 1) IS TRUE
	FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) p`

// eachLeftParent visits the parents that are live. The statement that removed their children cannot return their state, because
// a trigger cancels those that require these children only when it ends.
func eachLeftParent(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parents []int64, visit func(leftParent)) error {
	if len(parents) == 0 {
		return nil
	}
	var p leftParent
	columns := []any{&p.id, (*int64)(&p.root), &p.queue, &p.runnable, &p.cascades}
	return pgdb.QueryTx(ctx, tx, db.SQL(leftParentsSQL), []any{parents}, pgdb.ScanEach(columns, func() { visit(p) }))
}

// affectedSQL uses the primary keys and jobs_tree, without locks.
var affectedSQL = sync.OnceValue(func() string {
	return `SELECT count(*) FILTER (WHERE NOT cancelled), count(*) FILTER (WHERE cancelled)
	FROM (` + jobsql.AffectedWithout(`SELECT d.* FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT `+jobsql.LeavingColumns+` FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d`) + `) f`
})

// CountAffected counts the live jobs that go on without some dead letters if these leave, and those that are cancelled with them.
func CountAffected(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64) (goOn, cancelled int, err error) {
	if len(ids) > 0 {
		err = pgdb.QueryTx(ctx, tx, db.SQL(affectedSQL()), []any{ids}, pgdb.ScanTxRow(&goOn, &cancelled))
	}
	return goOn, cancelled, err
}

// LeaveParentsSQL counts dead children in another counter of their locked parents. arrays has the parents and the numbers.
// A cancelled child cancels every parent that requires it, so the rows that a step tolerates count as removed instead.
func LeaveParentsSQL(counter, arrays string) string {
	count := func(change string) string {
		if counter != "cancelled" {
			return counter + ` = p.` + counter + change
		}
		return `(cancelled, removed) = (SELECT p.cancelled` + change + ` * (NOT tolerated)::integer, p.removed` + change + ` * tolerated::integer
				FROM (SELECT ` + jobsql.ToleratesDeadRows() + ` AS tolerated OFFSET 0) t)`
	}
	return `live_parents AS (
			UPDATE {s}.jobs p SET dead = p.dead + m.dead, ` + count(" - m.dead") + `,
				stalled_at = CASE WHEN ` + jobsql.Tolerated + ` THEN NULL ELSE p.stalled_at END,
				state = CASE WHEN p.state <> 'waiting' OR NOT ` + jobsql.CanFinalize + ` THEN p.state
					WHEN p.run_at > now() THEN 'scheduled' ELSE 'ready' END
			FROM (SELECT id, 0 AS n, -removed AS dead FROM unnest(` + arrays + `) AS u(id, removed)) m
			WHERE p.id = ANY (ARRAY[m.id])
		), dead_parents AS (
			UPDATE {s}.dead_jobs p SET dead = p.dead - m.n, ` + count(" + m.n") + `
			FROM unnest(` + arrays + `) AS m(id, n) WHERE p.id = ANY (ARRAY[m.id])
		)`
}

// cancelledOnRestore returns a query for the root_id and id of the jobs that triggers cancel once some dead letters are restored.
// rows has their id, root_id, parent_id, blocked and missing. skipped is an array of the dead letters that leave first.
func cancelledOnRestore(rows, skipped string) string {
	return `SELECT root_id, id FROM ` + rows + ` WHERE missing IS NOT NULL
		UNION SELECT g.root_id, d.job FROM (
			SELECT root_id, parent_id, array_agg(id) FILTER (WHERE key IS NULL) AS ids,
				array_agg(key) FILTER (WHERE key IS NOT NULL) AS keys, array_agg(kind) FILTER (WHERE key IS NOT NULL) AS kinds
			FROM (SELECT root_id, parent_id, id, NULL::text AS key, NULL::text AS kind FROM ` + rows + ` WHERE blocked
				UNION ALL SELECT s.* FROM unnest(` + skipped + `::bigint[]) AS u(id) CROSS JOIN LATERAL (
					SELECT root_id, parent_id, id, child_key, kind FROM {s}.dead_jobs WHERE id = u.id OFFSET 0) s WHERE child_key IS NOT NULL
			) c GROUP BY 1, 2 HAVING bool_or(key IS NULL)
		) g CROSS JOIN LATERAL (SELECT job FROM {s}.unmet_dependents({name}, g.parent_id, g.keys, g.kinds, g.ids)
			EXCEPT SELECT job FROM {s}.unmet_dependents({name}, g.parent_id, g.keys, g.kinds, NULL) WHERE g.keys IS NOT NULL) d`
}
