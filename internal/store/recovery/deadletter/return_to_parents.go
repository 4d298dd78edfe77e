package deadletter

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
)

// recountSQL makes the parents $2 count $3 children each as dead again, instead of in another counter, and forget that the dead letters $1
// had left. It uses the primary keys; all jobs are locked.
func recountSQL(counter string) string {
	recount := `dead = p.dead + m.dead, ` + counter + ` = p.` + counter + ` - m.dead`
	return `WITH m AS (SELECT * FROM unnest($2::bigint[], $3::integer[]) AS u(id, dead)), keys AS (
		DELETE FROM {s}.results WHERE ctid = ANY (ARRAY(
			SELECT (SELECT ctid FROM {s}.results WHERE parent_id = d.parent_id AND child_id = d.id)
			FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs WHERE id = u.id OFFSET 0) d))
	), dead_parents AS (
		UPDATE {s}.dead_jobs p SET ` + recount + `,
			meta = CASE WHEN p.cancelled + p.removed > m.dead THEN p.meta
				ELSE ` + jobsql.MetaWithoutMissing + ` END
		FROM m WHERE p.id = ANY (ARRAY[m.id])
	)
	UPDATE {s}.jobs p SET ` + recount + `,
		stalled_at = CASE WHEN ` + jobsql.Tolerated + ` THEN p.stalled_at ELSE coalesce(p.stalled_at, now()) END
	FROM m WHERE p.id = ANY (ARRAY[m.id])`
}

// suspendSQL returns those of the locked parents $1 to waiting that no longer tolerate their dead children. It uses jobs_pkey.
const suspendSQL = `UPDATE {s}.jobs p SET ` + SuspendFinalizer + ` FROM (SELECT unnest($1::bigint[]) AS id, 0 AS dead) m
	WHERE p.id = ANY (ARRAY[m.id]) AND (p.state <> 'waiting' AND NOT ` + jobsql.Tolerated + `) IS TRUE
	RETURNING p.id, p.queue, coalesce(p.group_key, ''), coalesce(p.limit_key, '')`

// ReturnToParents undoes [LeaveParentsSQL] for dead letters that are back in their table. counter is where the locked parents have counted
// them meanwhile, and counts says how many each regains.
func ReturnToParents(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, counter string, ids, parents []int64, counts []int32) error {
	if err := db.ExecTx(ctx, tx, recountSQL(counter), ids, parents, counts); err != nil {
		return err
	}
	var o settle.Outcome
	var left []*settle.Outcome // their places in a group or limit
	err := pgdb.QueryTx(ctx, tx, db.SQL(suspendSQL), []any{parents}, pgdb.ScanEach([]any{&o.ID, &o.Queue, &o.Keys.Group, &o.Keys.Limit}, func() {
		if jobsql.HasKeys(o.Keys) {
			left = append(left, new(o))
		}
	}))
	if err != nil {
		return err
	}
	return pgdb.ExecSteps(ctx, tx, append(settle.UnparkSteps(db, left), settle.UnparkTreeSteps(db, left)...))
}
