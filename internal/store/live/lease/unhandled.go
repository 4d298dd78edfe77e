package lease

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Unhandled is a kind with ready jobs for which no live worker of their queue has a handler.
type Unhandled struct {
	Queue     string  `db:"queue"`
	Kind      string  `db:"kind"`
	Finalizes bool    `db:"finalizes"` // they need the kind's Finalize handler, not its Work handler
	First     tree.ID `db:"first"`     // one of them
}

// unhandledSample is how many plain and keyed jobs are examined per queue. Unclaimed jobs collect at the front.
const unhandledSample = 100

// unhandledSQL reads the front of each queue in jobs_ready and jobs_keyed, and scans workers (one row per process) for
// each kind found. It takes no locks.
var unhandledSQL = `SELECT d.queue, d.kind, d.finalizes, min(d.id) AS first FROM unnest($1::text[]) AS q(name) CROSS JOIN LATERAL (
	(SELECT j.queue, j.kind, j.round > 0 AS finalizes, j.id FROM {s}.jobs j
	WHERE j.queue = q.name AND j.state = 'ready' AND NOT j.held AND j.group_key IS NULL AND j.limit_key IS NULL
	ORDER BY j.priority, j.run_at, j.id LIMIT $2::integer)
	UNION ALL
	(SELECT j.queue, j.kind, j.round > 0, j.id FROM {s}.jobs j
	WHERE j.queue = q.name AND j.state = 'ready' AND NOT j.held AND NOT j.parked AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL)
	ORDER BY j.priority, j.run_at, j.id LIMIT $2::integer)
) d WHERE NOT ` + jobsql.IsGroup + `
	AND NOT EXISTS (SELECT FROM {s}.queues p WHERE p.name = q.name AND p.paused_at IS NOT NULL) GROUP BY 1, 2, 3
HAVING NOT EXISTS (SELECT FROM {s}.workers w WHERE expires_at > now() AND NOT stopping AND d.queue = ANY (queues) AND ` + jobsql.HasHandler + `)
ORDER BY 1, 2, 3`

// FindUnhandled lists the kinds at the front of these queues for which no live worker has a handler. It is cheap enough for
// workers to call with their heartbeats; [store.Store.Unserved] examines all jobs.
func FindUnhandled(ctx context.Context, db *pgdb.DB, queues []string) ([]Unhandled, error) {
	out, err := pgdb.PollAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByName[Unhandled], unhandledSQL, queues, int32(unhandledSample))
	if err != nil {
		return nil, fmt.Errorf("list jobs without a handler: %w", err)
	}
	return out, nil
}

// unservedSQL scans workers for each queue. Only for a queue without one does it read the first entry of jobs_ready, jobs_keyed or
// jobs_scheduled. It takes no locks.
var unservedSQL = `SELECT d.queue, d.kind, d.round > 0 AS finalizes, d.id AS first FROM (
	SELECT name FROM unnest($1::text[]) AS u(name)
	WHERE NOT EXISTS (SELECT FROM {s}.workers w WHERE w.expires_at > now() AND u.name = ANY (w.queues))
		AND NOT EXISTS (SELECT FROM {s}.queues p WHERE p.name = u.name AND p.paused_at IS NOT NULL) OFFSET 0
) q CROSS JOIN LATERAL (SELECT * FROM (
	(SELECT queue, kind, round, id FROM {s}.jobs
	WHERE queue = q.name AND state = 'ready' AND NOT held AND group_key IS NULL AND limit_key IS NULL ORDER BY priority, run_at, id LIMIT 1)
	UNION ALL
	(SELECT queue, kind, round, id FROM {s}.jobs
	WHERE queue = q.name AND state = 'ready' AND NOT held AND NOT parked AND (group_key IS NOT NULL OR limit_key IS NOT NULL)
	ORDER BY priority, run_at, id LIMIT 1)
	UNION ALL
	(SELECT queue, kind, round, id FROM {s}.jobs WHERE queue = q.name AND state = 'scheduled' AND NOT held ORDER BY run_at, id LIMIT 1)
) d WHERE NOT ` + jobsql.IsGroup + ` LIMIT 1) d`

// FindUnserved returns one ready or scheduled job for each of these queues that has no live worker and is not paused.
func FindUnserved(ctx context.Context, db *pgdb.DB, queues []string) ([]Unhandled, error) {
	out, err := pgdb.PollAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByName[Unhandled], unservedSQL, queues)
	if err != nil {
		return nil, fmt.Errorf("list queues without a worker: %w", err)
	}
	return out, nil
}
