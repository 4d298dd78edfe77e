package control

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// A row of a pipeline file may have several steps. If its own step tolerates failed rows, the row has to die, because only dead children
// can be tolerated. But tree.Fail would stop the row's other branches, perhaps in the middle of a payment. So the row has the policy
// reserved.FailLast: it fails once a child is dead, and all its live children only wait for their dependencies.
//
// A settle does not decide that, since its triggers unblock the dependents only when the statement has ended. It asks for a cascade, which
// begins here. Meanwhile the row is not stalled, so no failure job starts.

const (
	// hasFailed is true if the job p with that policy can do no more. It uses jobs_tree.
	hasFailed = `p.state = 'waiting' AND p.blocked_on IS NULL AND (SELECT true FROM {s}.jobs c
		WHERE c.root_id = p.root_id AND c.parent_id BETWEEN p.id AND p.id AND c.blocked_on IS DISTINCT FROM '` + jobsql.OnDependencies + `' LIMIT 1) IS NULL`

	// failedInTreesSQL lists such jobs in the trees $1, and failedSQL up to $1 in any tree. They use jobs_failing, without locks.
	failedInTreesSQL = `SELECT p.id FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (
		SELECT id FROM {s}.jobs p WHERE p.root_id = u.root AND ` + jobsql.MayFailLast + ` AND ` + hasFailed + ` OFFSET 0) p`
	failedSQL = `SELECT id FROM {s}.jobs p WHERE p.root_id > 0 AND ` + jobsql.MayFailLast + ` AND ` + hasFailed + ` ORDER BY root_id LIMIT $1::integer`

	// lockFailedSQL uses jobs_pkey. Whoever has a job locked may be changing its children, and a reaper looks again.
	lockFailedSQL = `SELECT j.id FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (SELECT id FROM {s}.jobs WHERE id = u.id FOR UPDATE SKIP LOCKED) j`

	// failLastSQL starts the termination of the locked jobs $1, and names the job in which the failure began. It uses jobs_pkey and dead_jobs_tree.
	failLastSQL = `UPDATE {s}.jobs p SET closing = 'fail_fast', stalled_at = NULL, closing_why = (
			SELECT CASE WHEN d.reason = 'fail_fast' THEN d.closing_why ELSE 'job ' || d.id || ' died' END FROM {s}.dead_jobs d
			WHERE d.root_id = p.root_id AND d.parent_id BETWEEN p.id AND p.id ORDER BY d.reason = 'fail_fast', d.id LIMIT 1)
		FROM unnest($1::bigint[]) AS u(id) WHERE p.id = ANY (ARRAY[u.id]) AND (` + jobsql.MayFailLast + ` AND ` + hasFailed + `) IS TRUE`
)

// failLast starts the termination of the jobs that one of the queries above lists.
func failLast(ctx context.Context, db *pgdb.DB, query string, arg any) error {
	ids, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{Plan: pgdb.CachedPlan}, pgx.RowTo[int64], query, arg)
	if err != nil {
		return err
	}
	for chunk := range slices.Chunk(ids, cascadeChunk) {
		err := pgdb.Pipeline(ctx, db, pgdb.TxOptions{}, func(tx pgdb.Tx) error {
			locked, err := db.QueryIDsTx(ctx, tx, lockFailedSQL, chunk)
			if err != nil {
				return err
			}
			return db.ExecTx(ctx, tx, failLastSQL, locked)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
