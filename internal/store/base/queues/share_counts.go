package queues

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// ShareType is what the jobs of a share have in common.
type ShareType string

// The types of shares. A job belongs to the first that applies.
const (
	ShareRestored   ShareType = "restored"   // the bulk retry that restored them
	ShareKey        ShareType = "key"        // their [tree.Share]
	ShareTree       ShareType = "tree"       // their tree
	ShareStandalone ShareType = "standalone" // nothing
)

// ShareRow counts the jobs of one share in a queue.
type ShareRow struct {
	Type   ShareType
	Key    string  // of a [ShareKey]
	RootID tree.ID // of a [ShareTree]
	BulkID int64   // of a [ShareRestored]
	Kind   string  // of one of its jobs

	Running     int64         // claimed by a worker
	Ready       int64         // not held; they may be waiting for a group or a limit
	OldestReady time.Duration // the longest wait among those
	AtLeast     bool          // Ready and OldestReady are lower bounds
}

// Name returns a name for people, such as `key "acme"` or "tree 7".
func (r ShareRow) Name() string {
	switch r.Type {
	case ShareRestored:
		return fmt.Sprintf("bulk retry %d", r.BulkID)
	case ShareKey:
		return fmt.Sprintf("key %q", r.Key)
	case ShareTree:
		return fmt.Sprintf("tree %d", r.RootID)
	default:
		return "standalone jobs"
	}
}

// QueueShares says who is using a queue.
type QueueShares struct {
	Fair    bool       // see [SetFair]
	Shares  []ShareRow // by running jobs and then by ready ones, most first
	Running int64      // in the whole queue
	Total   int        // the shares with running or ready jobs, including those beyond the limit
	AtLeast bool       // Total is a lower bound: shares without running jobs may be missing
}

// CountShares counts the running and ready jobs of a queue by share, whether or not the queue is fair. It lists at most limit
// shares: 1 to [jobsql.MaxPage], or zero for the default.
//
// It reads the running jobs, whose counts are exact, and at most 90,000 others. From 10,000 ready jobs on, the counts of those
// may be lower bounds.
func CountShares(ctx context.Context, db *pgdb.DB, queue string, limit int) (out QueueShares, err error) {
	if err := validate.Queue(queue); err != nil {
		return out, fmt.Errorf("coppice: queue %w", err)
	}
	if out.Fair, err = pgdb.QueryOne(ctx, db, pgdb.AdHoc(), pgx.RowTo[bool], `SELECT `+IsFair("$1::text"), queue); err == nil {
		var r ShareRow
		columns := []any{
			&r.Type, &r.Key, &r.RootID, &r.BulkID, &r.Kind, &r.Running, &r.Ready, &r.OldestReady, &r.AtLeast,
			&out.Running, &out.Total, &out.AtLeast,
		}
		err = db.Batch(ctx, pgdb.TxOptions{Retry: pgdb.NoRetry}, pgdb.Step{
			SQL: db.SQLWith(SharesSQL(queue, out.Fair)), Args: []any{queue, int32(jobsql.PageSize(limit))},
			Rows: func(rows pgx.Rows) error {
				return pgdb.ScanEach(columns, func() { out.Shares = append(out.Shares, r) })(rows)
			},
		})
	}
	if err != nil {
		return QueueShares{}, fmt.Errorf("list the shares of queue %q: %w", queue, err)
	}
	return out, nil
}
