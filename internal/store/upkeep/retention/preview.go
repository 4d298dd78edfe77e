package retention

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// This file counts what a retention would delete, before it is set. Its statements take no locks.

// Loss is the number of stored rows that reapers would delete at once.
type Loss struct {
	Rows      int64
	AtLeast   bool // not all rows were examined
	Estimated bool // the count is from a sample
}

// previewPages is how many pages of the history a count reads, about 160 MB. The history has no index by queue.
const previewPages = 20_000

// Both statements read about $1 pages of the history, and return the count and whether it is an estimate.
const (
	// historyLossSQL counts the rows of queue $3 that a retention of $2 microseconds would no longer keep.
	historyLossSQL = `WITH sample AS MATERIALIZED (
			SELECT greatest(sum(pg_relation_size(inhrelid)) / current_setting('block_size')::integer / $1::integer, 1)::float8 AS scale
			FROM pg_inherits WHERE inhparent = {history}
		)
		SELECT (scale * (SELECT count(*) FROM {s}.history h TABLESAMPLE SYSTEM ((SELECT 100 / scale FROM sample)) REPEATABLE (0)
			WHERE h.queue = $3::text AND h.keep_ms IS NULL AND h.finished_at < ` + cutoff + `
				AND ` + isHeld + ` IS NOT TRUE AND ` + isDismissed + ` IS NOT TRUE))::bigint, scale > 1
		FROM sample`

	// heldLossSQL counts the expired children of trees that have dead letters, and completed over $2 microseconds ago. The purge spares
	// the few that lead to a dead letter. It uses history_id and dead_jobs_tree.
	heldLossSQL = `WITH sample AS MATERIALIZED (
			SELECT greatest(sum(pg_relation_size(inhrelid)) / current_setting('block_size')::integer / $1::integer, 1)::float8 AS scale
			FROM pg_inherits WHERE inhparent = {history}
		), expired AS MATERIALIZED (
			SELECT h.root_id, count(*) AS n FROM {s}.history h TABLESAMPLE SYSTEM ((SELECT 100 / scale FROM sample)) REPEATABLE (0) ` + expiryJoin + `
			WHERE h.parent_id IS NOT NULL AND h.state = 'completed' AND h.actor IS NULL AND p.expiry < now() GROUP BY h.root_id
		)
		SELECT (scale * total)::bigint, scale > 1 OR total > 0 FROM sample, (SELECT coalesce(sum(n), 0) AS total FROM expired e
			WHERE (SELECT bool_or(d.kept) FROM {s}.dead_jobs d WHERE d.root_id = e.root_id) IS FALSE
				AND (SELECT true FROM {s}.history WHERE id = e.root_id AND state = 'completed' AND finished_at < ` + cutoff + ` LIMIT 1)) t`
)

// PreviewHistory counts the finished jobs that a queue would lose with the given retention.
func PreviewHistory(ctx context.Context, db *pgdb.DB, queue string, keep time.Duration) (Loss, error) {
	return sampleHistory(ctx, db, historyLossSQL, int32(previewPages), pgdb.MicrosUp(keep), queue)
}

func sampleHistory(ctx context.Context, db *pgdb.DB, sql string, args ...any) (loss Loss, err error) {
	err = db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{SQL: PartitionSQL(db, sql, "history"), Args: args, Rows: pgdb.ScanRow(&loss.Rows, &loss.Estimated)})
	if err != nil {
		return Loss{}, fmt.Errorf("count the history that would expire: %w", err)
	}
	return loss, nil
}

// Preview counts the records that would be deleted with the given retention, which is not zero.
func Preview(ctx context.Context, db *pgdb.DB, of Records, keep time.Duration) (Loss, error) {
	if of == HeldHistory {
		return sampleHistory(ctx, db, heldLossSQL, int32(previewPages), pgdb.MicrosUp(keep))
	}
	var b Backlog
	step := b.countRecords(db, of, keep)
	if of == SchedulePeriods {
		step = b.count(db, period.ExpiredSQL, int32(backlogRows), pgdb.MicrosUp(keep))
	}
	if err := db.Batch(ctx, pgdb.TxOptions{}, step); err != nil {
		return Loss{}, fmt.Errorf("count the records that would expire: %w", err)
	}
	return Loss{Rows: b.Overdue, AtLeast: b.AtLeast}, nil
}

// countRecords is [Backlog.count] for one of [backlogRecords], under the given retention.
func (b *Backlog) countRecords(db *pgdb.DB, of Records, retention time.Duration) pgdb.Step {
	keep := pgdb.MicrosUp(retention)
	switch of {
	case Audit:
		return b.count(db, auditBacklogSQL, keep, int32(backlogRows))
	case Errors:
		return b.count(db, attemptBacklogSQL("job_errors", "at"), int32(costlyBacklogRows), max(keep, pgdb.MicrosUp(tree.DefaultHistoryRetention)))
	case Idle:
		return b.count(db, idleBacklogSQL, int32(backlogRows), keep)
	case Dismissed:
		return b.count(db, dismissedBacklogSQL, int32(costlyBacklogRows), keep)
	case Tokens:
		return b.count(db, tokenBacklogSQL, int32(backlogRows), keep)
	default:
		return b.count(db, runBacklogSQL, int32(localRunChunk), keep)
	}
}
