package queues

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// nothingSet is true for a row of queues without settings.
const nothingSet = `paused_at IS NULL AND history_retention IS NULL AND dead_retention IS NULL AND dead_floor IS NULL AND max_running IS NULL AND NOT hidden`

// noneDead is true if queue q has no dead letters, using one probe of dead_jobs_queue. Like deadletter.deadPart, it uses a row
// comparison. Otherwise, if one queue has most dead letters, the planner expects an early match for any queue and scans
// them all for each queue that has none.
const noneDead = `(SELECT d.queue FROM {s}.dead_jobs d WHERE (d.queue, d.failed_at, d.id) >= (q.name, '-infinity', 0)
	ORDER BY d.queue, d.failed_at, d.id LIMIT 1) IS DISTINCT FROM q.name`

// forgetQueueSQL locks one row using queues_pkey. Checking that the queue is unused costs a scan of jobs and one probe
// of dead_jobs_queue.
const forgetQueueSQL = `DELETE FROM {s}.queues q WHERE name = $1
	AND ` + nothingSet + `
	AND ` + noneDead + `
	AND NOT EXISTS (SELECT FROM {s}.jobs WHERE queue = $1)`

// Remove removes the row of a queue that is no longer used. A queue with live jobs, dead letters or settings keeps
// its row, which is not an error. The next worker that registers for the queue creates the row again.
func Remove(ctx context.Context, db *pgdb.DB, name string) error {
	if err := tree.CheckQueue(name); err != nil {
		return fmt.Errorf("coppice: queue %w", err)
	}
	if err := db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{SQL: db.SQL(forgetQueueSQL), Args: []any{name}}); err != nil {
		return fmt.Errorf("forget queue %q: %w", name, err)
	}
	return nil
}
