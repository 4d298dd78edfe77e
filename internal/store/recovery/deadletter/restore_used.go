package deadletter

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// A reopened job's parent repeats only its last round, and keeps its signals. Children that it added after reading the job's
// result would keep the old value, and an approval of the old value would pass for one of the new.

// usedRoundsExpr is the number of rounds whose results the live or dead job p may have passed on. A pipeline passes nothing to
// an Await stage, and reads the previous output again after the signal. It uses jobs_tree and dead_jobs_tree.
const usedRoundsExpr = `p.round - CASE WHEN ` + jobsql.IsBegunRun + ` AND '` + tree.SignalKind + `' IN (
		SELECT kind FROM {s}.jobs WHERE root_id = p.root_id AND parent_id = p.id
		UNION ALL SELECT kind FROM {s}.dead_jobs WHERE root_id = p.root_id AND parent_id = p.id) THEN 2 ELSE 1 END`

// usedSQL lists those of the ended jobs and orphans $1 whose parent has received a signal since they ended, or has passed on
// their results, to a later round or to a dependent that is no longer blocked, or that a condition has skipped.
// It reads each parent's children once (history_tree), and otherwise uses the primary keys and history_id. The
// parents are already locked. A step may have left no history, so it also reads each tree's signals (audit_tree).
const usedSQL = `WITH siblings AS MATERIALIZED (
		SELECT c.root_id, c.parent_id, array_agg(u.id) AS ids, array_agg(c.round) AS rounds, array_agg(c.at) AS times,
			array_agg(c.key) AS keys, count(c.key) > 0 AS keyed
		FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (
			SELECT root_id, parent_id, NULL::integer AS round, failed_at AS at, NULL::text AS key FROM {s}.dead_jobs WHERE id = u.id
			UNION ALL SELECT root_id, parent_id, coalesce(parent_round, 1), finished_at, child_key FROM {s}.history WHERE id = u.id LIMIT 1) c
		WHERE c.parent_id IS NOT NULL GROUP BY 1, 2
	), signals AS MATERIALIZED (
		SELECT jsonb_object_agg(a.parent, a.at) AS by_parent FROM (SELECT DISTINCT root_id FROM siblings) s CROSS JOIN LATERAL (
			SELECT detail -> 'ancestors' ->> 0 AS parent, max(at) AS at FROM {s}.audit WHERE root_id = s.root_id
				AND CASE WHEN action = 'signal' THEN detail ->> 'rejected' = 'false' AND detail -> 'ancestors' ->> 0 IS NOT NULL END GROUP BY 1) a
	), parents AS MATERIALIZED (
		SELECT s.*, coalesce((SELECT ` + usedRoundsExpr + ` FROM {s}.jobs p WHERE p.id = s.parent_id),
				(SELECT ` + usedRoundsExpr + ` FROM {s}.dead_jobs p WHERE p.id = s.parent_id),
				(SELECT round - 1 FROM {s}.history WHERE id = s.parent_id LIMIT 1)) AS used_rounds,
			greatest(((SELECT by_parent FROM signals) ->> s.parent_id::text)::timestamptz,
				(SELECT max(finished_at) FILTER (WHERE kind = '` + tree.SignalKind + `' AND state = 'completed' AND skipped IS NOT TRUE)
				FROM {s}.history WHERE root_id = s.root_id AND parent_id = s.parent_id)) AS signalled_at,
			(SELECT jsonb_object_agg(k.key, true) FROM (
				SELECT meta, blocked_on FROM {s}.jobs WHERE root_id = s.root_id AND parent_id = s.parent_id
				UNION ALL SELECT meta, blocked_on FROM {s}.dead_jobs WHERE root_id = s.root_id AND parent_id = s.parent_id
				UNION ALL SELECT meta, CASE WHEN NOT skipped OR actor IS NOT NULL THEN blocked_on END
				FROM {s}.history WHERE root_id = s.root_id AND parent_id = s.parent_id OFFSET 0
			) d, unnest(` + jobsql.After + `) AS k(key) WHERE s.keyed AND NOT ` + jobsql.Blocked + `) AS inputs
		FROM siblings s
	)
	SELECT c.id FROM parents p CROSS JOIN LATERAL unnest(p.ids, p.rounds, p.times, p.keys) AS c(id, round, at, key)
	WHERE c.round <= p.used_rounds OR c.at < p.signalled_at OR p.inputs -> c.key IS NOT NULL
		OR (SELECT used FROM {s}.results WHERE parent_id = p.parent_id AND child_id = c.id)`

// readUsed finds the jobs that a reopening must not run again.
func readUsed(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet) error {
	if len(rs.ended) == 0 {
		return nil
	}
	ids, err := db.QueryIDsTx(ctx, tx, usedSQL, append(pgdb.SortedKeys(rs.ended), rs.orphans()...))
	rs.used = pgdb.SetOf(ids)
	return err
}

// withInputsSQL uses the primary keys and history_id, without locks.
func withInputsSQL() string {
	return `SELECT u.id FROM unnest($1::bigint[]) AS u(id)
	WHERE (SELECT ` + jobsql.HasInputs + ` OR ` + jobsql.Blocked + ` OR ` + jobsql.InPipelineFile("d") + ` FROM {s}.dead_jobs d WHERE d.id = u.id)`
}

// readWithInputs finds the orphans that cannot be detached, because only their ancestors had their inputs: the results of their
// dependencies, or the params of a pipeline file's run.
func readWithInputs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet) error {
	ids, err := db.QueryIDsTx(ctx, tx, withInputsSQL(), rs.orphans())
	rs.withInputs = pgdb.SetOf(ids)
	return err
}
