package queues

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/validate"
)

// noSettings is true for a row of queues without settings.
const noSettings = `paused_at IS NULL AND history_retention IS NULL AND dead_retention IS NULL AND dead_floor IS NULL
	AND max_running IS NULL AND keep_logs IS NULL AND archive IS NULL AND NOT hidden AND NOT fair`

// noDeadLetters is true if queue q has no dead letters, using one probe of dead_jobs_queue. It uses a row
// comparison because otherwise, if one queue has most dead letters, the planner expects an early match for any queue and scans
// them all for each queue that has none.
const noDeadLetters = `(SELECT d.queue FROM {s}.dead_jobs d WHERE (d.queue, d.failed_at, d.id) >= (q.name, '-infinity', 0)
	ORDER BY d.queue, d.failed_at, d.id LIMIT 1) IS DISTINCT FROM q.name`

// removeSQL locks one row using queues_pkey. Checking that the queue is unused costs a scan of jobs and one probe
// of dead_jobs_queue.
const removeSQL = `DELETE FROM {s}.queues q WHERE name = $1
	AND ` + noSettings + `
	AND ` + noDeadLetters + `
	AND NOT EXISTS (SELECT FROM {s}.jobs WHERE queue = $1)`

// Remove removes the row of a queue that is no longer used. A queue with live jobs, dead letters or settings keeps
// its row, which is not an error. The next worker that registers for the queue creates the row again.
func Remove(ctx context.Context, db *pgdb.DB, name string) error {
	if err := validate.Queue(name); err != nil {
		return fmt.Errorf("coppice: queue %w", err)
	}
	if err := db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{SQL: db.SQL(removeSQL), Args: []any{name}}); err != nil {
		return fmt.Errorf("forget queue %q: %w", name, err)
	}
	return nil
}

const (
	// updateIdleSQL sets idle_since for queues without workers, dead letters or settings, and clears it for others. It
	// scans the small tables queues and workers, uses dead_jobs_queue, and skips locked rows.
	updateIdleSQL = `WITH now_idle AS MATERIALIZED (
			SELECT q.name, q.idle_since, ` + noSettings + `
				AND NOT EXISTS (SELECT FROM {s}.workers w WHERE q.name = ANY (w.queues))
				AND ` + noDeadLetters + ` AS idle
			FROM {s}.queues q
		), locked AS (
			SELECT q.name, n.idle FROM (SELECT name, idle FROM now_idle WHERE (idle_since IS NOT NULL) <> idle ORDER BY name OFFSET 0) n
			CROSS JOIN LATERAL (SELECT q.name FROM {s}.queues q WHERE q.name = n.name FOR UPDATE SKIP LOCKED) q
		)
		UPDATE {s}.queues q SET idle_since = CASE WHEN m.idle THEN now() END FROM locked m WHERE q.name = ANY (ARRAY[m.name])`
	// longIdleSQL scans queues for those that have been idle for more than $1 microseconds.
	longIdleSQL = `SELECT name FROM {s}.queues WHERE idle_since < now() - $1::bigint * interval '1 microsecond' ORDER BY name LIMIT 1000`
	// removeIdleSQL removes the rows of those queues, using queues_pkey. For queues with live jobs it restarts the idle
	// period instead. It costs one scan of jobs for any number of queues. It ignores the history, which may take
	// minutes to read.
	removeIdleSQL = `WITH q AS MATERIALIZED (
			SELECT name FROM {s}.queues WHERE name = ANY ($1::text[]) AND idle_since < now() - $2::bigint * interval '1 microsecond'
				AND ` + noSettings + `
			ORDER BY name FOR UPDATE SKIP LOCKED
		), used AS MATERIALIZED (
			SELECT DISTINCT j.queue AS name FROM {s}.jobs j WHERE j.queue IN (SELECT name FROM q)
		), restarted AS (
			UPDATE {s}.queues SET idle_since = now() WHERE name IN (SELECT name FROM q) AND name IN (SELECT name FROM used)
		)
		DELETE FROM {s}.queues WHERE name IN (SELECT name FROM q) AND name NOT IN (SELECT name FROM used) RETURNING name`
)

// RemoveIdle removes the rows of unused queues and returns their number. A queue is unused if it has no live jobs
// and, for longer than idle, no call has seen it with a worker, dead letter or setting. Nothing is lost, since a queue
// without a row has the defaults and its next worker creates the row again. If idle is zero or negative, nothing is
// removed.
//
// Locks: rows of queues, SKIP LOCKED.
func RemoveIdle(ctx context.Context, db *pgdb.DB, idle time.Duration) (removed int, err error) {
	if idle <= 0 {
		return 0, nil
	}
	if err := db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{SQL: db.SQL(updateIdleSQL)}); err != nil {
		return 0, fmt.Errorf("look for idle queues: %w", err)
	}
	names, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[string], longIdleSQL, pgdb.MicrosUp(idle))
	if err != nil {
		return 0, fmt.Errorf("look for idle queues: %w", err)
	}
	if len(names) == 0 {
		return 0, nil
	}
	names, err = pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[string], removeIdleSQL, names, pgdb.MicrosUp(idle))
	if err != nil {
		return 0, fmt.Errorf("forget idle queues: %w", err)
	}
	return len(names), nil
}
