package settle

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// WhoLocks turns the lock timeout err into a *jobsql.LockedError if a transaction keeps one of the jobs locked.
func WhoLocks(ctx context.Context, db *pgdb.DB, err error, ids []int64) error {
	found, failed := openLocksOf(ctx, db, ids)
	if failed != nil || len(found) == 0 {
		return err
	}
	return jobsql.NewLockedError(ctx, db, LockedIDs(found)[0])
}
