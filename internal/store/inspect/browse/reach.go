package browse

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// BulkEntries returns the live jobs that a bulk operation has yet to handle. It uses job_bulk_entries_pkey and takes no locks.
func BulkEntries(ctx context.Context, db *pgdb.DB, id dlqtype.BulkID) ([]tree.ID, error) {
	ids, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[tree.ID],
		`SELECT unnest(ids) FROM {s}.job_bulk_entries WHERE bulk_id = $1::bigint`, int64(id))
	if err != nil {
		return nil, fmt.Errorf("list the jobs of bulk operation %d: %w", id, err)
	}
	return ids, nil
}

// replacedSQL uses schedules_pkey and jobs_dedup, and takes no locks. Only a job without children replaces another.
const replacedSQL = `SELECT id FROM {s}.jobs WHERE dedup_key = (
	SELECT job::json ->> 'dedup_key' FROM {s}.schedules WHERE name = $1::text AND job::json ->> 'on_duplicate' = 'replace')`

// ReplacedBySchedule returns the live job that a run of a schedule would replace, if there is one.
func ReplacedBySchedule(ctx context.Context, db *pgdb.DB, name string) ([]tree.ID, error) {
	ids, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[tree.ID], replacedSQL, name)
	if err != nil {
		return nil, fmt.Errorf("find the job that schedule %s replaces: %w", name, err)
	}
	return ids, nil
}
