package deadletter

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/queues"
	"github.com/coppicehq/coppice/tree"
)

// PurgeLimit is the maximum number of dead letters that one reaper pass removes from a queue.
const PurgeLimit = 1_000

// purgePages bounds the pages that a purge reads to get past dead letters that are locked or must stay because of
// deeper descendants. It then starts over with only those that have no dead children. Only a lock can block these, so
// the purge makes progress however many trees must stay.
const purgePages = 50

// purgeableSQL lists a queue's expired dead letters after ($2, $3), oldest first, using dead_jobs_due. For the few with
// dead children, it checks that these have all expired too (dead_jobs_tree); with $5 it omits such parents. The scan
// starts only if the first row has expired, and ends because rows past the expired range bypass the filter and fill the
// limit (see deadPart).
const purgeableSQL = `SELECT d.failed_at, d.id
	FROM (SELECT now() - (` + deadRetention + `) AS before FROM {s}.queues q WHERE q.name = $1::text AND q.dead_retention IS NOT NULL) r
	CROSS JOIN LATERAL (
		SELECT d.queue, d.failed_at FROM {s}.dead_jobs d WHERE NOT d.kept AND (d.queue, d.failed_at, d.id) > ($1::text, $2::timestamptz, $3::bigint)
		ORDER BY d.queue, d.failed_at, d.id LIMIT 1) oldest
	CROSS JOIN LATERAL (
		SELECT d.queue, d.failed_at, d.id FROM {s}.dead_jobs d
		WHERE NOT d.kept AND (d.queue, d.failed_at, d.id) > ($1::text, $2::timestamptz, $3::bigint) AND (d.queue <> $1::text OR d.failed_at >= r.before
			OR d.pending = 0
				AND (d.dead = 0 OR NOT $5::boolean AND d.dead <= $4::integer AND d.dead = (SELECT count(*) FROM {s}.dead_jobs c
					WHERE c.root_id = d.root_id AND c.parent_id = d.id AND c.queue = $1::text AND c.failed_at < r.before AND NOT c.kept)))
		ORDER BY d.queue, d.failed_at, d.id LIMIT $4::integer) d
	WHERE oldest.queue = $1::text AND oldest.failed_at < r.before AND d.queue = $1::text AND d.failed_at < r.before`

// PurgeDead removes up to limit (1 to PurgeLimit) of a queue's dead letters that are past its retention and not kept,
// oldest first. A queue without a retention keeps them forever. To avoid orphans, a parent is removed no earlier than
// its last child, so it stays while a child is kept, live, or in a queue with a longer retention. Finalizers with
// nothing left to wait for proceed, as in DeleteDead.
//
// It skips locked rows. It also skips rows that the database rejects, and reports them in the error. If a retry and a
// purge race for a dead letter, exactly one wins. Any number of processes may call it concurrently.
//
// Locks: as DeleteDead, SKIP LOCKED.
func PurgeDead(ctx context.Context, db *pgdb.DB, queue string, limit int) (*Deleted, error) {
	out := &Deleted{}
	limit = min(max(limit, 1), PurgeLimit)
	why := &Removal{By: jobsql.By{Actor: "coppice", Reason: "its retention is over"}, Action: "purge", Queue: queue}
	var passed Skipped
	var after time.Time
	var above int64
	var err error
	for n := range 2 * purgePages {
		if n%purgePages == 0 {
			after, above = time.Unix(0, 0).UTC(), 0
		}
		var ids []int64
		err = db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
			SQL: db.SQL(purgeableSQL), Args: []any{queue, after, above, int32(limit - out.Entries), n >= purgePages},
			Rows: func(rows pgx.Rows) error {
				ids = nil
				_, err := pgx.ForEachRow(rows, []any{&after, &above}, func() error {
					ids = append(ids, above)
					return nil
				})
				return err
			},
		})
		if err == nil && len(ids) > 0 {
			err = removeAll(ctx, db, ids, why, &passed, out)
		}
		if err != nil || len(ids) == 0 || out.Entries >= limit {
			break
		}
	}
	out.Refused = nil
	doing := fmt.Sprintf("purge queue %q", queue)
	if err != nil {
		err = fmt.Errorf("%s: %w", doing, err)
	}
	return out, errors.Join(err, passed.Err(doing))
}

// PurgeableQueues lists the queues that have a dead-letter retention, in ascending order. It scans all of queues.
func PurgeableQueues(ctx context.Context, db *pgdb.DB) ([]string, error) {
	names, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[string], `SELECT name FROM {s}.queues WHERE dead_retention IS NOT NULL ORDER BY name`)
	if err != nil {
		return nil, fmt.Errorf("list queues with a retention: %w", err)
	}
	return names, nil
}

// CountExpired counts the dead letters in all queues that are past their retention and not kept. It scans all of queues,
// uses dead_jobs_due and takes no locks.
func CountExpired(ctx context.Context, db *pgdb.DB) (int64, error) {
	n, err := db.QueryIDs(ctx, `SELECT coalesce(sum(n), 0)::bigint FROM {s}.queues q CROSS JOIN LATERAL (
		SELECT count(*) AS n FROM {s}.dead_jobs d WHERE d.queue = q.name AND d.failed_at < now() - (`+deadRetention+`) AND NOT d.kept) d
		WHERE q.dead_retention IS NOT NULL`)
	if err != nil {
		return 0, fmt.Errorf("count dead letters past their retention: %w", err)
	}
	return n[0], nil
}

// Bounds of the retention of dead letters.
const (
	MinDeadRetention = time.Second
	MaxDeadRetention = tree.MaxDuration
)

// SetDeadRetention sets how long a queue keeps its dead letters, effective from each reaper's next pass. Nil, the
// default, keeps them forever. keep must be at least MinDeadRetention and the queue's floor. It returns false if the
// value is unchanged. Errors: [*FloorError]. Locks: the queue's row.
func SetDeadRetention(ctx context.Context, db *pgdb.DB, queue string, keep *time.Duration, by jobsql.By) (bool, error) {
	if keep != nil && (*keep < MinDeadRetention || *keep > MaxDeadRetention) {
		return false, fmt.Errorf("coppice: a retention of %v is outside %v to %v; to keep dead letters forever, set none", *keep, MinDeadRetention, MaxDeadRetention)
	}
	changed, err := queues.Update(ctx, db, queue, by, "dead_retention", `
		INSERT INTO {s}.queues AS q (name, dead_retention) VALUES ($1::text, $2::bigint * interval '1 microsecond')
		ON CONFLICT (name) DO UPDATE SET dead_retention = excluded.dead_retention
		WHERE q.dead_retention IS DISTINCT FROM excluded.dead_retention
			AND (excluded.dead_retention IS NULL OR excluded.dead_retention >= coalesce(q.dead_floor, interval '0'))
		RETURNING true`, queue, pgdb.OrNullMicros(keep))
	if err != nil || changed || keep == nil {
		return changed, err
	}
	return false, belowFloor(ctx, db, queue, *keep)
}

// SetDeadFloor sets a queue's minimum dead-letter retention; nil removes it. The floor overrides an existing shorter
// retention, and new shorter ones are rejected. Bounds, result and locks: as SetDeadRetention.
func SetDeadFloor(ctx context.Context, db *pgdb.DB, queue string, floor *time.Duration, by jobsql.By) (bool, error) {
	if floor != nil && (*floor < MinDeadRetention || *floor > MaxDeadRetention) {
		return false, fmt.Errorf("coppice: a floor of %v is outside %v to %v; to lift it, set none", *floor, MinDeadRetention, MaxDeadRetention)
	}
	return queues.Update(ctx, db, queue, by, "dead_floor", `
		INSERT INTO {s}.queues AS q (name, dead_floor) VALUES ($1::text, $2::bigint * interval '1 microsecond')
		ON CONFLICT (name) DO UPDATE SET dead_floor = excluded.dead_floor WHERE q.dead_floor IS DISTINCT FROM excluded.dead_floor
		RETURNING true`, queue, pgdb.OrNullMicros(floor))
}

// FloorError is returned for a retention shorter than the queue's floor.
type FloorError struct {
	Queue       string
	Keep, Floor time.Duration
}

func (e *FloorError) Error() string {
	return fmt.Sprintf("coppice: queue %q keeps dead letters for at least %v; %v is too short", e.Queue, e.Floor, e.Keep)
}

func belowFloor(ctx context.Context, db *pgdb.DB, queue string, keep time.Duration) error {
	var floor time.Duration
	err := db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{
		SQL:  db.SQL(`SELECT coalesce(` + pgdb.Nanos("dead_floor") + `, 0) FROM {s}.queues WHERE name = $1::text`),
		Args: []any{queue},
		Rows: pgdb.ScanValue(&floor),
	})
	if err != nil {
		return fmt.Errorf("read queue %q: %w", queue, err)
	}
	if keep < floor {
		return &FloorError{Queue: queue, Keep: keep, Floor: floor}
	}
	return nil
}
