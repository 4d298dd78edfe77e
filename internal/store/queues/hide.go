package queues

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// SetHidden sets whether a queue's job data and error texts are hidden from a [pgdb.DB.Redacted] store, which the coppice
// command uses. It takes effect immediately, including for finished jobs. It returns false if nothing changed. Locks:
// the queue's row.
func SetHidden(ctx context.Context, db *pgdb.DB, queue string, hidden bool, by jobsql.By) (bool, error) {
	if !hidden {
		return Update(ctx, db, queue, by, "queue_unhide", `
			UPDATE {s}.queues SET hidden = false WHERE name = $1::text AND hidden RETURNING true`, queue)
	}
	return Update(ctx, db, queue, by, "queue_hide", `
		INSERT INTO {s}.queues AS q (name, hidden) VALUES ($1::text, true)
		ON CONFLICT (name) DO UPDATE SET hidden = true WHERE NOT q.hidden RETURNING true`, queue)
}
