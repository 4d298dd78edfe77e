package queues

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// inheritSQL uses queues_pkey, and locks the row of queue $1.
const inheritSQL = `INSERT INTO {s}.queues AS q (name, hidden, archive, history_retention, dead_floor, dead_retention)
	SELECT $1::text, hidden, archive, history_retention, dead_floor, dead_retention FROM {s}.queues WHERE name = $2::text
	ON CONFLICT (name) DO UPDATE SET hidden = q.hidden OR excluded.hidden, archive = coalesce(q.archive, excluded.archive),
		history_retention = coalesce(q.history_retention, excluded.history_retention), dead_floor = coalesce(q.dead_floor, excluded.dead_floor),
		dead_retention = coalesce(q.dead_retention, excluded.dead_retention)`

// Inherit hides a queue if another is hidden, and gives it those of the other's retention settings that it lacks.
func Inherit(ctx context.Context, db *pgdb.DB, name, from string) error {
	return db.ExecTx(ctx, db.Autocommit(), inheritSQL, name, from)
}
