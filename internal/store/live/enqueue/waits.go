package enqueue

import (
	"context"
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// explainDuplicate sets Waits and Behind if err is a *DuplicateError for the children of parent. Behind applies only to a
// running parent, which returns to its position in its group; an open parent has no position there.
func explainDuplicate(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parent tree.ID, err error) error {
	var held *storetype.DuplicateError
	if !errors.As(err, &held) {
		return err
	}
	text := db.SQL(`SELECT (` + isAncestorSQL + `), EXISTS (` + sameGroupSQL + ` AND r.state = 'running' AND r.id < j.id)`)
	return errors.Join(err, pgdb.Queue(ctx, tx, text, []any{int64(parent), int64(held.ID)}, pgdb.ScanTxRow(&held.Waits, &held.Behind)))
}

// isAncestorSQL reports whether job $2 is job $1 or one of its ancestors. It uses jobs_pkey and takes no locks.
const isAncestorSQL = `
WITH RECURSIVE up AS (
	SELECT id, parent_id FROM {s}.jobs WHERE id = $1::bigint
	UNION ALL
	SELECT p.id, p.parent_id FROM up u CROSS JOIN LATERAL (SELECT * FROM {s}.jobs p WHERE p.id = u.parent_id OFFSET 0) p
	WHERE p.id >= $2::bigint
)
SELECT EXISTS (SELECT FROM up WHERE id = $2::bigint)`

// sameGroupSQL finds live job j if it is in the same group as job r and is not terminating. It uses jobs_pkey and takes no
// locks.
const sameGroupSQL = `
SELECT FROM {s}.jobs r JOIN {s}.jobs j ON j.group_key = r.group_key AND j.closing IS NULL WHERE r.id = $1::bigint AND j.id = $2::bigint`

// needsRunningSQL finds a step that depends on job $1 or on one of its ancestors, and that is job $2 or holds it back in their
// group. It uses jobs_pkey and the indexes of groups, and takes no locks.
const needsRunningSQL = `
SELECT FROM (SELECT id, group_key, blocked_on FROM {s}.jobs WHERE id = $2::bigint AND num_nulls(closing) = 1 OFFSET 0) j
CROSS JOIN LATERAL (SELECT CASE WHEN ` + jobsql.Blocked + ` THEN j.id ELSE (SELECT f.id ` + jobsql.FromGroupHead + `) END AS id OFFSET 0) step
WHERE CASE WHEN step.id IS NOT NULL
	THEN ARRAY(SELECT job FROM {s}.live_dependencies({name}, step.id)) && {s}.job_path({name}, $1::bigint) END`

// WaitsFor reports whether live job id cannot end before a running job, because it is that job, its ancestor, in its group,
// a step that depends on it, or behind such a step in a group.
// The fence distinguishes the running job from one with the same id in another schema or database.
//
// Every Wait in a handler calls it, so it uses jobs_pkey regardless of statistics. It takes no locks.
func WaitsFor(ctx context.Context, db *pgdb.DB, id tree.ID, running jobsql.Fence) (waits bool, err error) {
	err = db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
		SQL: db.SQL(`SELECT EXISTS (SELECT FROM {s}.jobs WHERE id = $1::bigint AND claim_seq = $3::bigint)
			AND ((` + isAncestorSQL + `) OR EXISTS (` + sameGroupSQL + `) OR EXISTS (` + needsRunningSQL + `))`),
		Args: []any{int64(running.ID), int64(id), running.Seq},
		Rows: pgdb.ScanRow(&waits),
	})
	if err != nil {
		return false, fmt.Errorf("read what job %d waits for: %w", id, err)
	}
	return waits, nil
}
