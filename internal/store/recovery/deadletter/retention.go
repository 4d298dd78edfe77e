package deadletter

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// DeadRetention is how long queue q keeps its dead letters; NULL means forever.
const DeadRetention = `CASE WHEN q.dead_retention IS NOT NULL THEN greatest(q.dead_retention, q.dead_floor) END`

// RetainedSince is when the retention of dead letter d began: at its death, or when it was imported from an archive. dead_jobs_due is
// ordered by it.
const RetainedSince = `coalesce(d.imported_at, d.failed_at)`

// PastRetention is true if dead letter d has been stored for longer than its queue keeps it. It uses queues_pkey.
const PastRetention = RetainedSince + ` < now() - (SELECT ` + DeadRetention + ` FROM {s}.queues q WHERE q.name = d.queue)`

// Bounds of the retention of dead letters.
const (
	MinDeadRetention = time.Second
	MaxDeadRetention = tree.MaxDuration
)

// SetDeadRetention sets how long a queue keeps its dead letters, effective from each reaper's next pass. Nil, the
// default, keeps them forever. keep must be at least MinDeadRetention and the queue's floor. It returns false if the
// value is unchanged. Errors: [*dlqtype.FloorError]. Locks: the queue's row.
func SetDeadRetention(ctx context.Context, db *pgdb.DB, queue string, keep *time.Duration, by storetype.By) (bool, error) {
	if keep != nil && (*keep < MinDeadRetention || *keep > MaxDeadRetention) {
		return false, fmt.Errorf("coppice: a retention of %v is outside %v to %v; to keep dead letters forever, set none",
			*keep, MinDeadRetention, MaxDeadRetention)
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
	return false, checkFloor(ctx, db, queue, *keep)
}

// SetDeadFloor sets a queue's minimum dead-letter retention; nil removes it. The floor overrides an existing shorter
// retention, and new shorter ones are rejected. Bounds, result and locks: as SetDeadRetention.
func SetDeadFloor(ctx context.Context, db *pgdb.DB, queue string, floor *time.Duration, by storetype.By) (bool, error) {
	if floor != nil && (*floor < MinDeadRetention || *floor > MaxDeadRetention) {
		return false, fmt.Errorf("coppice: a floor of %v is outside %v to %v; to lift it, set none", *floor, MinDeadRetention, MaxDeadRetention)
	}
	return queues.Update(ctx, db, queue, by, "dead_floor", `
		INSERT INTO {s}.queues AS q (name, dead_floor) VALUES ($1::text, $2::bigint * interval '1 microsecond')
		ON CONFLICT (name) DO UPDATE SET dead_floor = excluded.dead_floor WHERE q.dead_floor IS DISTINCT FROM excluded.dead_floor
		RETURNING true`, queue, pgdb.OrNullMicros(floor))
}

func checkFloor(ctx context.Context, db *pgdb.DB, queue string, keep time.Duration) error {
	floor, err := pgdb.QueryOne(ctx, db, pgdb.AdHoc(), pgx.RowTo[time.Duration],
		`SELECT coalesce(`+pgdb.Nanos("dead_floor")+`, 0) FROM {s}.queues WHERE name = $1::text`, queue)
	if err != nil {
		return fmt.Errorf("read queue %q: %w", queue, err)
	}
	if keep < floor {
		return &dlqtype.FloorError{Queue: queue, Keep: keep, Floor: floor}
	}
	return nil
}

// KeepDead exempts dead letters from retention, or removes the exemption, and returns how many changed. It ignores ids
// that are not dead letters or already have that setting. Rows that another transaction keeps locked for two seconds
// are skipped and reported with [*storetype.LockedError]; the others are still changed, since a purge may be imminent.
// Locks: dead parents by ascending id, then the others, then their rows of keeps.
func KeepDead(ctx context.Context, db *pgdb.DB, ids []tree.ID, keep bool, by storetype.By) (changed int, err error) {
	if err := checkRequest(ids, by); err != nil {
		return 0, err
	}
	action := "keep"
	if !keep {
		action = "unkeep"
	}
	requested := pgdb.Bigints(ids)
	change := pgdb.Step{
		// By dead_jobs_pkey and keeps_pkey.
		SQL: db.SQL(`WITH unlocked AS MATERIALIZED (
				SELECT d.id FROM (SELECT DISTINCT unnest($1::bigint[]) AS id) u
				CROSS JOIN LATERAL (SELECT d.id FROM {s}.dead_jobs d WHERE d.id = u.id FOR UPDATE SKIP LOCKED) d
			), changed AS (
				UPDATE {s}.dead_jobs d SET kept = $2::boolean FROM unlocked u
				WHERE d.id = ANY (ARRAY[u.id]) AND d.kept <> $2::boolean RETURNING d.root_id, d.id, d.queue
			), listed AS (
				INSERT INTO {s}.keeps (job_id) SELECT id FROM changed WHERE $2::boolean ON CONFLICT DO NOTHING
			), unlisted AS (
				DELETE FROM {s}.keeps WHERE job_id = ANY (ARRAY(SELECT id FROM changed WHERE NOT $2::boolean))
			), audited AS (
				INSERT INTO {s}.audit (root_id, action, queue, actor, reason, detail)
				SELECT root_id, $3::text, queue, $4::text, $5::text, json_build_object('jobs', json_agg(id ORDER BY id))
				FROM changed GROUP BY root_id, queue
			)
			SELECT count(*) FROM changed`),
		Args: []any{requested, keep, action, by.Actor, pgdb.OrNull(by.Reason)},
		Rows: pgdb.ScanValue(&changed),
	}
	var left, first int64
	err = db.Batch(ctx, pgdb.TxOptions{LockWait: pgdb.BriefWait}, pgdb.Step{SQL: db.SQL(lockForKeepSQL), Args: []any{requested}}, change)
	if pgdb.IsLockTimeout(err) {
		err = db.Batch(ctx, pgdb.TxOptions{LockWait: pgdb.BriefWait}, change, pgdb.Step{
			SQL: db.SQL(`SELECT count(*), coalesce(min(d.id), 0) FROM {s}.dead_jobs d WHERE d.id = ANY ($1::bigint[])
				AND d.kept <> $2::boolean`), // by dead_jobs_pkey
			Args: []any{requested, keep},
			Rows: pgdb.ScanRow(&left, &first),
		})
	}
	switch {
	case err != nil:
		return 0, fmt.Errorf("%s dead letters: %w", action, err)
	case left > 0:
		return changed, fmt.Errorf("%s dead letters: %d left unchanged: %w", action, left, jobsql.NewLockedError(ctx, db, first))
	}
	return changed, nil
}

// lockForKeepSQL locks dead letters in the order of docs/internals/README.md, Lock order: parents first, each by ascending
// id.
const lockForKeepSQL = `SELECT count(*) FROM (
		SELECT d.id FROM (SELECT DISTINCT unnest($1::bigint[]) AS id) u
			CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d ORDER BY d.dead + d.pending = 0, d.id) u
	CROSS JOIN LATERAL (SELECT FROM {s}.dead_jobs d WHERE d.id = u.id FOR UPDATE) l`

// PlanUnkeep is [PlanDelete] for the matches that are kept past their queue's retention, and so would be purged
// once no longer kept. It also uses queues_pkey.
func PlanUnkeep(ctx context.Context, db *pgdb.DB, f DeadFilter) (DeletePlan, error) {
	f.overdue = true
	return PlanDelete(ctx, db, f)
}
