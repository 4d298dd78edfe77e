package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/tree"
)

// Unserved counts due jobs of one queue and kind that no live worker can claim.
type Unserved struct {
	Queue     string `db:"queue"`
	Kind      string `db:"kind"`
	Finalizes bool   `db:"finalizes"` // they need the kind's Finalize handler, not its Work handler
	Served    bool   `db:"served"`    // a live worker serves the queue, without that handler
	Jobs      int64  `db:"jobs"`
}

// hasHandler is true if a worker has the handler that jobs d need.
const hasHandler = `d.kind = ANY (CASE WHEN d.finalizes THEN finalizes ELSE kinds END)`

// unservedSQL scans jobs once, and workers (one row per process) for each kind that is due. It takes no locks.
var unservedSQL = `SELECT d.*, w.served FROM (
	SELECT queue, kind, round > 0 AS finalizes, count(*) AS jobs FROM {s}.jobs
	WHERE (state = 'ready' OR state = 'scheduled' AND run_at <= now()) AND NOT held GROUP BY 1, 2, 3
) d CROSS JOIN LATERAL (
	SELECT count(*) > 0 AS served, count(*) FILTER (WHERE ` + hasHandler + `) > 0 AS taken
	FROM {s}.workers WHERE expires_at > now() AND NOT stopping AND d.queue = ANY (queues)
) w WHERE NOT w.taken ORDER BY queue, kind, finalizes`

// Unserved lists the due jobs that no live worker can claim, by queue and kind: no worker serves their
// queue, or none of those that do has a handler for their kind, as after a deploy that left it out. Pauses
// and limits are not looked at.
func (s *Store) Unserved(ctx context.Context) ([]Unserved, error) {
	out, err := queryAll(ctx, s, adHoc(), pgx.RowToStructByName[Unserved], unservedSQL)
	if err != nil {
		return nil, fmt.Errorf("list jobs that no worker can claim: %w", err)
	}
	return out, nil
}

// Unhandled is a kind with ready jobs for which no live worker of their queue has a handler.
type Unhandled struct {
	Queue     string  `db:"queue"`
	Kind      string  `db:"kind"`
	Finalizes bool    `db:"finalizes"` // they need the kind's Finalize handler, not its Work handler
	First     tree.ID `db:"first"`     // one of them
}

// unhandledLook is how many plain and keyed jobs are examined per queue. Unclaimed jobs collect at the front.
const unhandledLook = 100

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
) d WHERE NOT EXISTS (SELECT FROM {s}.queues p WHERE p.name = q.name AND p.paused_at IS NOT NULL) GROUP BY 1, 2, 3
HAVING NOT EXISTS (SELECT FROM {s}.workers WHERE expires_at > now() AND NOT stopping AND d.queue = ANY (queues) AND ` + hasHandler + `)
ORDER BY 1, 2, 3`

// Unhandled lists the kinds at the front of these queues for which no live worker has a handler. It is cheap enough for
// workers to call with their heartbeats; [Store.Unserved] examines all jobs.
func (s *Store) Unhandled(ctx context.Context, queues []string) ([]Unhandled, error) {
	out, err := queryStructs[Unhandled](ctx, s, unhandledSQL, queues, int32(unhandledLook))
	if err != nil {
		return nil, fmt.Errorf("list jobs without a handler: %w", err)
	}
	return out, nil
}
