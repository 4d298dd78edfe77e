package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/lease"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// Unserved counts due jobs of one queue and kind that no live worker can claim.
type Unserved struct {
	Queue     string `db:"queue"`
	Kind      string `db:"kind"`
	Finalizes bool   `db:"finalizes"` // they need the kind's Finalize handler, not its Work handler
	Served    bool   `db:"served"`    // a live worker serves the queue, without that handler
	Jobs      int64  `db:"jobs"`
}

// unservedSQL scans jobs once, and workers (one row per process) for each kind that is due. It takes no locks.
var unservedSQL = `SELECT d.*, w.served FROM (
	SELECT queue, kind, round > 0 AS finalizes, count(*) AS jobs FROM {s}.jobs
	WHERE (state = 'ready' OR state = 'scheduled' AND run_at <= now()) AND NOT held GROUP BY 1, 2, 3
) d CROSS JOIN LATERAL (
	SELECT count(*) > 0 AS served, count(*) FILTER (WHERE ` + lease.HasHandlerSQL + `) > 0 AS taken
	FROM {s}.workers WHERE expires_at > now() AND NOT stopping AND d.queue = ANY (queues)
) w WHERE NOT w.taken ORDER BY queue, kind, finalizes`

// Unserved lists the due jobs that no live worker can claim, by queue and kind: no worker serves their
// queue, or none of those that do has a handler for their kind, as after a deploy that left it out. Pauses
// and limits are not looked at.
func (s *Store) Unserved(ctx context.Context) ([]Unserved, error) {
	out, err := pgdb.QueryAll(ctx, s.db, pgdb.AdHoc(), pgx.RowToStructByName[Unserved], unservedSQL)
	if err != nil {
		return nil, fmt.Errorf("list jobs that no worker can claim: %w", err)
	}
	return out, nil
}
