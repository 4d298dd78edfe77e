package lease

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// FileWorker is a worker that serves files, with the outcome of its last reload.
type FileWorker struct {
	ID     tree.WorkerID
	PID    int
	ReadAt *time.Time // see [Files]
	Errors []string   // nil if it serves the files that it read then
}

// fileWorkersSQL scans workers, without locks. A worker that drains starts no job, so its files no longer matter.
const fileWorkersSQL = `SELECT id, pid, files_read_at, reload_errors FROM {s}.workers
	WHERE host = $1::text AND (files_read_at IS NOT NULL OR pipelines IS NOT NULL) AND expires_at > now() AND NOT stopping ORDER BY id`

// FileWorkers returns the workers of a host that have pipeline files or can reload, and whose leases have not expired.
func FileWorkers(ctx context.Context, db *pgdb.DB, host string) ([]FileWorker, error) {
	host = tree.CleanText(host, tree.MaxKindBytes)
	workers, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[FileWorker], fileWorkersSQL, host)
	if err != nil {
		return nil, fmt.Errorf("list the workers of this machine: %w", db.ExplainMissing(err))
	}
	return workers, nil
}
