package deadletter

import (
	"context"
	"fmt"
	"slices"
	"time"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// DeadKey is a dead letter's position in list order: by time of death, then by id for those that died in one
// transaction.
type DeadKey struct {
	FailedAt time.Time // microsecond precision, in the years 1 to 9999
	ID       tree.ID
}

// before reports whether k comes before other, oldest first.
func (k DeadKey) before(other DeadKey) bool {
	if k.FailedAt.Equal(other.FailedAt) {
		return k.ID < other.ID
	}
	return k.FailedAt.Before(other.FailedAt)
}

// DeadPage selects a page of a dead-letter list. The zero value selects the newest jobsql.DefaultPage rows.
type DeadPage struct {
	After       *DeadKey // the key returned with the previous page; nil: from the start
	OldestFirst bool     // false: the newest first
	Limit       int      // 1 to jobsql.MaxPage; zero: jobsql.DefaultPage
}

// DeadRow is one dead letter in a list. dlq.Entry documents the fields.
type DeadRow struct {
	ID          tree.ID       `db:"id"`
	RootID      tree.ID       `db:"root_id"`
	ParentID    tree.ID       `db:"parent_id"`
	Kind        string        `db:"kind"`
	Queue       string        `db:"queue"`
	Reason      tree.Reason   `db:"reason"`
	Fingerprint string        `db:"fingerprint"`
	Error       string        `db:"error"`
	FailedAt    time.Time     `db:"failed_at"`
	DeadFor     time.Duration `db:"dead_for"`
	Attempt     int           `db:"attempt"`
	MaxAttempts int           `db:"max_attempts"`
	Lost        int           `db:"lost"`
	WorkerID    tree.WorkerID `db:"worker_id"`
	Version     string        `db:"app_version"`
	CreatedAt   time.Time     `db:"created_at"`
	DroppedKey  string        `db:"dropped_key"`
	storetype.Counters
	Tags    []string    `db:"tags"`
	Subject string      `db:"subject"`
	Origin  string      `db:"origin"`
	Impact  tree.Impact `db:"impact"`
	Kept    bool        `db:"kept"`
	Orphan  bool        `db:"-"`
	PurgeAt *time.Time  `db:"-"`
}

// DeadLetters lists dead letters by time of death, and returns the After of the next page, or nil if there is none. The
// error wraps [jobsql.ErrBadFilter] if the filter is invalid.
//
// Each call scans an index until the page is full: dead_jobs_queue for one queue, dead_jobs_failed for all queues, or
// dead_jobs_group for each group with the filter's fingerprint. Other conditions are applied during the scan, so
// selective ones read many rows. For a tree or a parent it reads all dead members using dead_jobs_tree and returns the
// first; for ids it uses dead_jobs_pkey. It takes no locks.
func DeadLetters(ctx context.Context, db *pgdb.DB, f DeadFilter, p DeadPage) ([]DeadRow, *DeadKey, error) {
	limit := jobsql.PageSize(p.Limit)
	var out []DeadRow
	page := func() sq.Sqlizer { return f.selectPage(p, limit+1, deadRowColumns) }
	if err := readDead(ctx, db, &f, true, page, pgdb.ScanRows(&out, pgx.RowToStructByName[DeadRow])); err != nil {
		return nil, nil, fmt.Errorf("list dead letters: %w", err)
	}
	if len(out) <= limit {
		return out, nil, nil
	}
	last := out[limit-1]
	return out[:limit], &DeadKey{FailedAt: last.FailedAt, ID: last.ID}, nil
}

// deadRowColumns are those of a DeadRow.
var deadRowColumns = `d.id, d.root_id, coalesce(d.parent_id, 0) AS parent_id, d.kind, d.queue, d.reason, d.fingerprint,
	coalesce(` + jobsql.RedactText("d.error", "d.queue") + `, '') AS error, d.failed_at, ` + pgdb.Nanos("now() - d.failed_at") + ` AS dead_for,
	d.attempt, d.max_attempts, d.lost, coalesce(d.worker_id, 0) AS worker_id, coalesce(d.app_version, '') AS app_version, d.created_at,
	coalesce(d.dropped_key, '') AS dropped_key, d.pending, d.completed, d.dead, d.cancelled, d.removed,
	d.tags, d.kept, ` + jobsql.ImpactColumns("d.meta")

// MaxDeadIDs is how many ids one call of DeadIDs reads at most.
const MaxDeadIDs = 10_000

// DeadIDs lists up to limit (1 to MaxDeadIDs) ids of dead letters, oldest first, starting past after, or at the
// beginning if that is nil. It also returns after for the next call, or nil at the end. It reads like
// [DeadLetters].
func DeadIDs(ctx context.Context, db *pgdb.DB, f DeadFilter, after *DeadKey, limit int) ([]tree.ID, *DeadKey, error) {
	limit = min(max(limit, 1), MaxDeadIDs)
	var ids []tree.ID
	var last DeadKey
	// Fix the plan: for large pages, the planner would otherwise sort all remaining rows each time.
	err := readDead(ctx, db, &f, true, func() sq.Sqlizer {
		return f.selectPage(DeadPage{After: after, OldestFirst: true}, limit, "d.id, d.failed_at")
	}, func(rows pgx.Rows) error {
		ids = nil
		return pgdb.ScanEach([]any{&last.ID, &last.FailedAt}, func() { ids = append(ids, last.ID) })(rows)
	})
	if err != nil {
		return nil, nil, fmt.Errorf("list dead letters: %w", err)
	}
	next := &last
	if len(ids) < limit {
		next = nil
	}
	return slices.DeleteFunc(ids, f.cameToMatch), next, nil
}

// Now returns the database's current time. It serves as the cutoff for iterating over dead letters while other jobs are
// dying.
func Now(ctx context.Context, db *pgdb.DB) (now time.Time, err error) {
	if err = db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{SQL: db.SQL(`SELECT now()`), Rows: pgdb.ScanValue(&now)}); err != nil {
		err = fmt.Errorf("read the clock: %w", err)
	}
	return now, err
}
