package needs

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// ActionTimeout is the action in the audit log for a step that has waited too long.
const ActionTimeout = "need_timeout"

// lockRootsSQL locks jobs by ascending id, using jobs_pkey.
const lockRootsSQL = `SELECT FROM {s}.jobs WHERE id = ANY ($1::bigint[]) ORDER BY id FOR NO KEY UPDATE`

// endSQL marks steps of the runs $1 as terminating: those whose timeout has passed, and those whose run has no record, which could
// never be released. It uses the primary keys, need_steps_run and jobs_blocked.
const endSQL = `WITH late AS (
		UPDATE {s}.need_steps SET waiting_since = NULL, timeout_at = NULL
		WHERE root_id = ANY ($1::bigint[]) AND (timeout_at <= now()) IS TRUE RETURNING job_id
	), ending AS MATERIALIZED (
		SELECT job_id, '` + string(tree.ReasonNeedTimeout) + `' AS outcome, '` + ActionTimeout + `' AS action, (
			SELECT concat('a need was not met in time: ', chr(96), upstream, ':' || nullif(step, ''), ' for ' || value, ' (' || problem || ')', chr(96))
			FROM {s}.need_edges e WHERE job_id = l.job_id AND ` + Unmet + ` ORDER BY timeout_ms, number LIMIT 1) AS why
		FROM late l
		UNION ALL SELECT j.id, 'cancelled', 'cancel', 'its needs cannot be met, because its schedule was deleted or did not start this run'
		FROM (SELECT root FROM unnest($1::bigint[]) AS root WHERE (SELECT true FROM {s}.period_runs WHERE root_id = root) IS NULL OFFSET 0) u
		CROSS JOIN LATERAL (SELECT id FROM {s}.jobs WHERE ` + jobsql.BlockedBelow + `u.root AND ` + jobsql.HasNeeds + ` OFFSET 0) j
	), marked AS (
		UPDATE {s}.jobs j SET closing = u.outcome, closing_by = NULL, closing_why = u.why FROM ending u
		WHERE j.id = ANY (ARRAY[u.job_id]) AND u.why IS NOT NULL RETURNING j.root_id, j.id, u.action, j.queue, u.why
	) INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason)
	SELECT root_id, id, action, queue, 'coppice', why FROM marked RETURNING root_id`

// Release examines the runs of the batch, and returns those that need a cascade after the commit, because one of their steps is ending.
// Locks: the roots, their steps, and then the periods that these need. That is not the usual order, so tx needs a short lock timeout.
func (b Batch) Release(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) (ending []int64, err error) {
	if err := db.ExecTx(ctx, tx, lockRootsSQL, b.Roots); err != nil {
		return nil, err
	}
	if err := resolve(ctx, db, tx, b.Roots); err != nil {
		return nil, err
	}
	for again := true; again; {
		if err := db.ExecTx(ctx, tx, `SELECT {s}.release_needs({name}, $1::bigint[], $2::bigint[])`, b.Roots, b.doubtful); err != nil {
			return nil, err
		}
		if again, err = lookPastSkipped(ctx, db, tx, b.Roots); err != nil {
			return nil, err
		}
		if again { // as in resolve, a new period's commit cannot see the new edges
			if err := Check(ctx, db, tx, b.Roots...); err != nil {
				return nil, err
			}
		}
	}
	if err := excuseDelays(ctx, db, tx, b.Roots); err != nil {
		return nil, err
	}
	ending, err = db.QueryIDsTx(ctx, tx, endSQL, b.Roots)
	return pgdb.SortedUnique(ending), err
}
