package browse

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Lineage says where a live job is in its tree. Its branch is the child of the root that it descends from, or that it is.
type Lineage struct {
	RootKind        string
	RootArgs        []byte // as stored
	BranchKind      string
	BranchFannedOut bool // the branch has run and added its children; they were not inserted with it
}

// fannedOut is [jobsql.FannedOut], but not fooled by another key that ends in the same text. Inserts drop the key itself.
const fannedOut = `CASE WHEN ` + jobsql.FannedOut + ` THEN j.meta ->> '` + reserved.FannedOut + `' = j.id::text END IS TRUE`

// lineageSQL climbs from the job $1 to its root. It uses jobs_pkey and takes no locks.
const lineageSQL = `WITH RECURSIVE up AS (
		SELECT id, parent_id, root_id FROM {s}.jobs WHERE id = $1::bigint
		UNION ALL
		SELECT p.* FROM up CROSS JOIN LATERAL (SELECT id, parent_id, root_id FROM {s}.jobs WHERE id = up.parent_id OFFSET 0) p
		WHERE up.parent_id <> up.root_id
	)
	SELECT r.*, b.* FROM up
	CROSS JOIN LATERAL (SELECT kind, args FROM {s}.jobs WHERE id = up.root_id OFFSET 0) r
	CROSS JOIN LATERAL (SELECT kind, ` + fannedOut + ` FROM {s}.jobs j WHERE id = up.id OFFSET 0) b
	WHERE up.parent_id = up.root_id`

// LineageOf returns the lineage of a job. It is zero for a root, and for a job that is not live.
func LineageOf(ctx context.Context, db *pgdb.DB, id tree.ID) (Lineage, error) {
	found, err := pgdb.QueryOne(ctx, db, pgdb.TxOptions{Plan: pgdb.CachedPlan}, pgx.RowToStructByPos[Lineage], lineageSQL, int64(id))
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return found, fmt.Errorf("read the ancestors of job %d: %w", id, err)
	}
	return found, nil
}

// OriginalInsertedAt returns when the first tree that a rerun repeats was inserted. It is nil if the tree is not a rerun, or the
// time is no longer known. It uses the primary keys and history_id, and takes no locks.
func OriginalInsertedAt(ctx context.Context, db *pgdb.DB, root tree.ID) (*time.Time, error) {
	at, err := pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowTo[*time.Time], `SELECT (SELECT coalesce(r.original_at,
		(SELECT created_at FROM {s}.history WHERE id = r.original_id LIMIT 1), (SELECT created_at FROM {s}.dead_jobs WHERE id = r.original_id))
		FROM {s}.reruns r WHERE r.root_id = $1::bigint)`, int64(root))
	if err != nil {
		return nil, fmt.Errorf("find the original of tree %d: %w", root, err)
	}
	return at, nil
}

// FannedOut reports whether a live job has run and added its children. It uses jobs_pkey and takes no locks.
func FannedOut(ctx context.Context, db *pgdb.DB, id tree.ID) (bool, error) {
	found, err := pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowTo[bool],
		`SELECT EXISTS (SELECT FROM {s}.jobs j WHERE id = $1::bigint AND `+fannedOut+`)`, int64(id))
	if err != nil {
		return false, fmt.Errorf("read job %d: %w", id, err)
	}
	return found, nil
}

// StartedBySchedule reports whether a schedule remembers starting a tree, or the original of a rerun. Unlike the root's metadata,
// this record cannot be written by an insert. It uses the primary keys and takes no locks.
func StartedBySchedule(ctx context.Context, db *pgdb.DB, schedule string, root tree.ID) (bool, error) {
	found, err := pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowTo[bool],
		`SELECT EXISTS (SELECT FROM {s}.period_runs WHERE root_id = $2::bigint AND schedule = $1::text AND cause <> 'insert')`, schedule, int64(root))
	if err != nil {
		return false, fmt.Errorf("find the scheduled run of tree %d: %w", root, err)
	}
	return found, nil
}
