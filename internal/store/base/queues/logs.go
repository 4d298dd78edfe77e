package queues

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

// The attempts whose logs a queue keeps.
const (
	LogsFailed = "failed"
	LogsAll    = "all"
	LogsNone   = "none"
)

// KeepLogs sets which logs a queue keeps from now on. It returns false if nothing changed. Locks: the queue's row.
func KeepLogs(ctx context.Context, db *pgdb.DB, queue, keep string, by storetype.By) (bool, error) {
	if keep != LogsFailed && keep != LogsAll && keep != LogsNone {
		return false, fmt.Errorf("coppice: a queue keeps the logs %q, %q or %q, not %q", LogsFailed, LogsAll, LogsNone, keep)
	}
	return Update(ctx, db, queue, by, "queue_logs", `
		INSERT INTO {s}.queues AS q (name, keep_logs) VALUES ($1::text, nullif($2::text, 'failed'))
		ON CONFLICT (name) DO UPDATE SET keep_logs = excluded.keep_logs WHERE q.keep_logs IS DISTINCT FROM excluded.keep_logs
		RETURNING true`, queue, keep)
}
