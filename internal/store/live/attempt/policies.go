package attempt

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Policy is what a job must know of itself to choose the options of its children.
type Policy struct {
	FailsFast   bool // it dies with a child
	AllowsAfter bool // it tolerates no dead children, so its children may have dependencies
}

// policiesSQL uses jobs_pkey, and takes no locks.
const policiesSQL = `SELECT (j.on_dead = 'fail') IS TRUE, (j.on_dead <> 'proceed' AND j.tolerate_count = 0 AND j.tolerate_ratio = 0) IS TRUE
	FROM unnest($1::bigint[]) WITH ORDINALITY AS u(id, n)
	LEFT JOIN LATERAL (SELECT on_dead, tolerate_count, tolerate_ratio FROM {s}.jobs WHERE id = u.id OFFSET 0) j ON true ORDER BY u.n`

// Policies returns the policy of each job, in one round trip. That of a job that is no longer live is zero.
func Policies(ctx context.Context, db *pgdb.DB, ids []tree.ID) ([]Policy, error) {
	o := pgdb.TxOptions{Plan: pgdb.CachedPlan, Retry: pgdb.RetryLockTimeouts}
	policies, err := pgdb.QueryAll(ctx, db, o, pgx.RowToStructByPos[Policy], policiesSQL, pgdb.Bigints(ids))
	if err != nil {
		return nil, fmt.Errorf("read the policy of job %d: %w", ids[0], err)
	}
	return policies, nil
}
