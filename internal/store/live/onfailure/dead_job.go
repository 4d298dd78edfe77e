package onfailure

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// DeadJobOf returns the job of a tree's latest failure if it is a dead letter, and otherwise 0. It uses the primary keys of
// failures and dead_jobs, without locks.
func DeadJobOf(ctx context.Context, db *pgdb.DB, root tree.ID) (tree.ID, error) {
	id, err := pgdb.QueryOne(ctx, db, pgdb.AdHoc(), pgx.RowTo[tree.ID], `SELECT coalesce(
		(SELECT id FROM {s}.dead_jobs WHERE id = (SELECT job_id FROM {s}.failures WHERE root_id = $1::bigint)), 0)`, int64(root))
	if err != nil {
		return 0, fmt.Errorf("read the failure job of tree %d: %w", root, err)
	}
	return id, nil
}
