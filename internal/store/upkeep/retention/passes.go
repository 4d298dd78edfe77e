package retention

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// MaxPasses is how many passes of each name are kept.
const MaxPasses = 1_000

const passColumns = `id, name, host, pid, started_at, (extract(epoch FROM ended_at - started_at) * 1000000000)::bigint AS took,
	rows, queues, coalesce(error, '') AS error`

const (
	// BeginPassSQL inserts a pass and deletes the oldest with the same name, using passes_name. It skips locked rows,
	// which another pass may be deleting. The last history pass that applied the default retentions stays, so that a reaper that
	// runs once a night is not forgotten beside one that runs every minute.
	BeginPassSQL = `WITH old AS (
			DELETE FROM {s}.passes p USING (
				SELECT o.id FROM {s}.passes o WHERE o.name = $1::text AND o.id <= (
					SELECT n.id FROM {s}.passes n WHERE n.name = $1::text ORDER BY n.id DESC OFFSET $4::integer - 1 LIMIT 1)
					AND ($1::text <> 'history' OR $5::boolean
						OR o.id IS DISTINCT FROM (SELECT max(a.id) FROM {s}.passes a WHERE a.name = $1::text AND a.applies_defaults))
				ORDER BY o.id LIMIT 100 FOR UPDATE SKIP LOCKED) o
			WHERE p.id = o.id
		)
		INSERT INTO {s}.passes (name, host, pid, applies_defaults)
		VALUES ($1::text, $2::text, $3::integer, $5::boolean) RETURNING id`
	// EndPassSQL is one UPDATE by passes_pkey.
	EndPassSQL = `UPDATE {s}.passes SET ended_at = clock_timestamp(), rows = $2::bigint, queues = $3::text[], error = $4::text
		WHERE id = $1::bigint RETURNING ` + passColumns
)

// BeginPass records that a reaper begins a pass, and returns the pass's id. Older passes of the same name
// are deleted beyond the newest MaxPasses. defaults says whether the reaper applies the default retentions.
func BeginPass(ctx context.Context, db *pgdb.DB, name, host string, pid int, defaults bool) (int64, error) {
	var id int64
	// This is the first statement of a pass, and a reaper's connections are mostly idle. They may have been dropped
	// silently, or may now lead to a standby.
	err := db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, db.SQL(BeginPassSQL), name, host, int32(pid), int32(MaxPasses), defaults).Scan(&id)
	})
	if err != nil {
		return 0, fmt.Errorf("record a reaper pass: %w", err)
	}
	return id, nil
}

// EndPass records the result of a pass and returns its row. A nil passErr means success.
func EndPass(ctx context.Context, db *pgdb.DB, id, rows int64, queues []string, passErr error) (*storetype.Pass, error) {
	var text *string
	if passErr != nil {
		text = new(tree.CleanText(passErr.Error(), tree.MaxErrorBytes))
	}
	queues = slices.Compact(slices.Sorted(slices.Values(queues)))
	if queues == nil {
		queues = []string{}
	}
	p, err := pgdb.QueryOne(ctx, db, pgdb.AdHoc(), pgx.RowToAddrOfStructByName[storetype.Pass], EndPassSQL, id, rows, queues, text)
	if err != nil {
		return nil, fmt.Errorf("record a reaper pass: %w", err)
	}
	return p, nil
}

// recentPassesSQL examines the newest passes with the name $1, using passes_name. It takes no locks.
const recentPassesSQL = `SELECT count(*) FILTER (WHERE ended_at <= now() AND rows = 0 AND error IS NULL), count(*) - count(ended_at)
FROM (SELECT * FROM {s}.passes WHERE name = $1::text ORDER BY id DESC LIMIT 20) p
WHERE started_at > now() - $2::bigint * interval '1 millisecond'`

// RecentPasses counts passes by their outcome.
type RecentPasses struct {
	Idle    int // succeeded without finding anything to do
	Running int // have not ended, perhaps because their process died
}

// CountRecentPasses returns a step that counts those of the 20 newest passes with a name that began within the given time.
func CountRecentPasses(db *pgdb.DB, name string, within time.Duration, n *RecentPasses) pgdb.Step {
	return pgdb.Step{SQL: db.SQL(recentPassesSQL), Args: []any{name, pgdb.Millis(within)}, Rows: func(rows pgx.Rows) (err error) {
		*n, err = pgx.CollectExactlyOneRow(rows, pgx.RowToStructByPos[RecentPasses])
		return err
	}}
}

// ListPasses lists the latest passes with a name, or with any name if it is "", newest first. limit is 1 to
// jobsql.MaxPage. It uses passes_pkey or passes_name, and takes no locks. Errors: [jobsql.ErrBadFilter].
func ListPasses(ctx context.Context, db *pgdb.DB, name string, limit int) ([]storetype.Pass, error) {
	if err := jobsql.CheckSearchTerm("pass", name); err != nil {
		return nil, fmt.Errorf("list passes: %w", err)
	}
	where, args := "", []any{int32(min(max(limit, 1), jobsql.MaxPage))}
	if name != "" {
		where, args = ` WHERE name = $2::text`, append(args, name)
	}
	query := `SELECT ` + passColumns + ` FROM {s}.passes` + where + ` ORDER BY id DESC LIMIT $1::integer`
	out, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowToStructByName[storetype.Pass], query, args...)
	if err != nil {
		return nil, fmt.Errorf("list passes: %w", err)
	}
	return out, nil
}
