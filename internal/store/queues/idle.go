package queues

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

const (
	// idleQueuesSQL sets idle_since for queues without workers, dead letters or settings, and clears it for others. It
	// scans the small tables queues and workers, uses dead_jobs_queue, and skips locked rows.
	idleQueuesSQL = `WITH now_idle AS MATERIALIZED (
			SELECT q.name, q.idle_since, ` + nothingSet + `
				AND NOT EXISTS (SELECT FROM {s}.workers w WHERE q.name = ANY (w.queues))
				AND ` + noneDead + ` AS idle
			FROM {s}.queues q
		), mine AS (
			SELECT q.name, n.idle FROM (SELECT name, idle FROM now_idle WHERE (idle_since IS NOT NULL) <> idle ORDER BY name OFFSET 0) n
			CROSS JOIN LATERAL (SELECT q.name FROM {s}.queues q WHERE q.name = n.name FOR UPDATE SKIP LOCKED) q
		)
		UPDATE {s}.queues q SET idle_since = CASE WHEN m.idle THEN now() END FROM mine m WHERE q.name = ANY (ARRAY[m.name])`
	// longIdleSQL scans queues for those that have been idle for more than $1 microseconds.
	longIdleSQL = `SELECT name FROM {s}.queues WHERE idle_since < now() - $1::bigint * interval '1 microsecond' ORDER BY name LIMIT 1000`
	// forgetIdleSQL removes the rows of those queues, using queues_pkey. For queues with live jobs it restarts the idle
	// period instead. It costs one scan of jobs for any number of queues. It ignores the history, which may take
	// minutes to read.
	forgetIdleSQL = `WITH q AS MATERIALIZED (
			SELECT name FROM {s}.queues WHERE name = ANY ($1::text[]) AND idle_since < now() - $2::bigint * interval '1 microsecond'
				AND ` + nothingSet + `
			ORDER BY name FOR UPDATE SKIP LOCKED
		), used AS MATERIALIZED (
			SELECT DISTINCT j.queue AS name FROM {s}.jobs j WHERE j.queue IN (SELECT name FROM q)
		), again AS (
			UPDATE {s}.queues SET idle_since = now() WHERE name IN (SELECT name FROM q) AND name IN (SELECT name FROM used)
		)
		DELETE FROM {s}.queues WHERE name IN (SELECT name FROM q) AND name NOT IN (SELECT name FROM used)`
)

// RemoveIdle removes the rows of unused queues and returns their number. A queue is unused if it has no live jobs
// and, for longer than idle, no call has seen it with a worker, dead letter or setting. Nothing is lost, since a queue
// without a row has the defaults and its next worker creates the row again. If idle is zero or negative, nothing is
// removed.
//
// Locks: rows of queues, SKIP LOCKED.
func RemoveIdle(ctx context.Context, db *pgdb.DB, idle time.Duration) (forgotten int, err error) {
	if idle <= 0 {
		return 0, nil
	}
	if err := db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{SQL: db.SQL(idleQueuesSQL)}); err != nil {
		return 0, fmt.Errorf("look for idle queues: %w", err)
	}
	names, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[string], longIdleSQL, pgdb.MicrosUp(idle))
	if err != nil {
		return 0, fmt.Errorf("look for idle queues: %w", err)
	}
	if len(names) == 0 {
		return 0, nil
	}
	var tag pgconn.CommandTag
	err = db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{SQL: db.SQL(forgetIdleSQL), Args: []any{names, pgdb.MicrosUp(idle)}, Rows: func(rows pgx.Rows) error {
		rows.Close()
		tag = rows.CommandTag()
		return rows.Err()
	}})
	if err != nil {
		return 0, fmt.Errorf("forget idle queues: %w", err)
	}
	return int(tag.RowsAffected()), nil
}
