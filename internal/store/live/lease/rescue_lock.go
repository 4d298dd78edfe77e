package lease

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
)

// rescueLock is the key of the advisory lock that keeps a rescue from a running child whose completion awaits its commit.
// The trigger write_completion uses it too. A worker has only 256 keys, so that a large rescue cannot
// fill the server's lock table.
const rescueLock = `tableoid::integer, ((worker_id << 8) | (id & 255))::bit(32)::integer`

// awaitRescueLock briefly waits for a job's rescue lock (jobs_pkey). The transaction must not have locked a job.
func awaitRescueLock(ctx context.Context, db *pgdb.DB, tx pgx.Tx, id int64) error {
	if _, err := tx.Exec(ctx, pgdb.TxOptions{LockWait: pgdb.BriefWait}.Settings()); err != nil {
		return err
	}
	const lock = `SELECT pg_advisory_xact_lock(` + rescueLock + `) FROM {s}.jobs WHERE id = $1::bigint AND parent_id + 0 IS NOT NULL`
	_, err := tx.Exec(ctx, db.SQL(lock), id)
	return err
}

// confirmRescueLocks follows the locking of the jobs' rows. Until then a job may be claimed anew, and so get another key than the rescue
// has taken. It cannot wait, because the completion needs those rows, and returns [pgdb.ErrTreeChanged] if a lock is not free.
func confirmRescueLocks(ctx context.Context, db *pgdb.DB, tx pgx.Tx, outcomes []*settle.Outcome) error {
	free, err := tryRescueLocks(ctx, db, tx, slices.Clone(outcomes))
	if err == nil && len(free) < len(outcomes) {
		return pgdb.ErrTreeChanged
	}
	return err
}

// tryRescueLocks takes the rescue locks of children (jobs_pkey), and removes the outcomes whose lock is not free.
func tryRescueLocks(ctx context.Context, db *pgdb.DB, tx pgx.Tx, outcomes []*settle.Outcome) ([]*settle.Outcome, error) {
	children := slices.DeleteFunc(slices.Clone(outcomes), func(o *settle.Outcome) bool { return o.ParentID == 0 })
	if len(children) == 0 {
		return outcomes, nil
	}
	const lock = `SELECT array_agg(id) FILTER (WHERE NOT pg_try_advisory_xact_lock(` + rescueLock + `))
		FROM {s}.jobs WHERE id = ANY ($1::bigint[])`
	var busy []int64
	err := tx.QueryRow(ctx, db.SQL(lock), idsOf(children)).Scan(&busy)
	return slices.DeleteFunc(outcomes, func(o *settle.Outcome) bool { return slices.Contains(busy, int64(o.ID)) }), err
}
