package deadletter

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// IsOrphan is the condition that dead letter d has an ancestor that is neither live nor dead, so that a restore must
// detach it or reopen that ancestor. It walks up using jobs_pkey and dead_jobs_pkey, and takes no locks.
const IsOrphan = `(d.parent_id IS NOT NULL AND EXISTS (WITH RECURSIVE up (next, found) AS (
		SELECT d.parent_id, true
		UNION ALL
		SELECT p.parent_id, p.id IS NOT NULL FROM up LEFT JOIN LATERAL (
			SELECT id, parent_id FROM {s}.jobs WHERE id = up.next
			UNION ALL SELECT id, parent_id FROM {s}.dead_jobs WHERE id = up.next LIMIT 1) p ON true
		WHERE up.next IS NOT NULL
	) SELECT FROM up WHERE NOT found))`

// standingColumns are those of a [Standing], for dead letter d. The retention is read using queues_pkey.
const standingColumns = IsOrphan + ` AS orphan,
	CASE WHEN NOT d.kept THEN d.failed_at + (SELECT ` + deadRetention + ` FROM {s}.queues q WHERE q.name = d.queue) END AS purge_at`

// Standing is what a dead letter's ancestors and its queue's retention mean for it.
type Standing struct {
	Orphan  bool       `db:"orphan"`
	PurgeAt *time.Time `db:"purge_at"` // when its retention ends; nil: it is kept, or its queue has none
}

// standingSQL reads one dead letter using dead_jobs_pkey. It takes no locks.
const standingSQL = `SELECT ` + standingColumns + ` FROM {s}.dead_jobs d WHERE d.id = $1::bigint`

// ReadStanding returns the standing of a dead letter, or the zero value if the job is not dead.
func ReadStanding(ctx context.Context, db *pgdb.DB, id tree.ID) (Standing, error) {
	found, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByName[Standing], standingSQL, int64(id))
	if err != nil {
		return Standing{}, fmt.Errorf("read dead letter %d: %w", id, err)
	}
	if len(found) == 0 {
		return Standing{}, nil
	}
	return found[0], nil
}
