package control

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
)

// upgradedSQL uses jobs_unsealed, without locks.
const upgradedSQL = `SELECT parent_id FROM {s}.jobs j
	WHERE ` + jobsql.AwaitsUpgrade + ` AND waits_for IS NULL AND (SELECT true ` + jobsql.OlderWorkers + ` LIMIT 1) IS NULL AND parent_id + 0 > 0
	ORDER BY seal_by LIMIT $1::integer`

// UnblockUpgraded starts a few thousand of the jobs that waited only for older workers, which have since stopped. Locks: their
// parents, by ascending id, and then the jobs.
func UnblockUpgraded(ctx context.Context, db *pgdb.DB) error {
	parents, err := db.QueryIDs(ctx, upgradedSQL, int32(cascadeChunk))
	if err == nil && len(parents) > 0 {
		parents = pgdb.Union(nil, parents)
		err = db.Batch(ctx, pgdb.TxOptions{LockWait: pgdb.BriefWait},
			append(settle.LockSteps(db, parents, parents), pgdb.Step{SQL: db.SQL(jobsql.UnblockSQL), Args: []any{parents}})...)
	}
	if err != nil && !pgdb.IsLockTimeout(err) { // the next pass tries again
		return fmt.Errorf("unblock jobs after an upgrade: %w", err)
	}
	return nil
}
