package retention

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// HistoryBacklog describes the expired rows that are still in the history.
type HistoryBacklog struct {
	OverdueRows int64         // rows that a reaper should have removed by now
	OverdueFor  time.Duration // the longest time by which one of them has exceeded [HistoryDelay]
	HeldRows    int64         // rows that stay because their tree has dead letters
	HeldBytes   int64         // their approximate size, with indexes
	HeldTrees   []tree.ID     // the three trees with the most held bytes, largest first
	RerunRows   int64         // rows that stay because an unfinished bulk rerun has selected their tree
	Exact       bool          // all rows were read; otherwise the numbers are estimated from a sample
}

const (
	// backlogPages is the approximate number of pages in the sample.
	backlogPages = 500
	// rowBytes is the approximate size of the history row h. The constant stands for its short columns and its index entries.
	rowBytes = `300 + pg_column_size(h.args) + coalesce(pg_column_size(h.result), 0) + coalesce(pg_column_size(h.meta), 0)`
)

// backlogSQL reads about $1 pages of the history, with the indexes of mustKeep, and locks no rows. A row of a tree may have been held
// until recently, so its delay $2 counts from when its partition became due.
var backlogSQL = `WITH sample AS MATERIALIZED (
		SELECT greatest(sum(pg_relation_size(inhrelid)) / current_setting('block_size')::integer / $1::integer, 1)::float8 AS scale
		FROM pg_inherits WHERE inhparent = {history}
	), expired AS MATERIALIZED (
		SELECT h.root_id, ` + rowBytes + ` AS bytes,
			t.in_tree AND (SELECT true FROM {s}.dead_jobs d WHERE d.root_id = h.root_id LIMIT 1) IS TRUE AS held,
			` + deadletter.AwaitsRerun + ` AS awaits_rerun,
			CASE WHEN NOT ` + isHeld + ` THEN now() - $2::bigint * interval '1 microsecond' - greatest(p.expiry, (
				SELECT due_at FROM {s}.history_parts WHERE t.in_tree AND name = (SELECT relname::text FROM pg_class WHERE oid = h.tableoid))) END AS late
		FROM {s}.history h TABLESAMPLE SYSTEM ((SELECT 100 / scale FROM sample)) REPEATABLE (0) ` + expiryJoin + `
		CROSS JOIN LATERAL (SELECT h.parent_id IS NOT NULL OR h.round > 0 AS in_tree) t WHERE p.expiry < now()
	)
	SELECT (o.n * scale)::bigint, coalesce(` + pgdb.Nanos("o.late") + `, 0), (h.n * scale)::bigint, coalesce(h.bytes * scale, 0)::bigint,
		ARRAY(SELECT root_id FROM expired WHERE held GROUP BY root_id ORDER BY sum(bytes) DESC, root_id LIMIT 3),
		((SELECT count(*) FROM expired WHERE awaits_rerun AND NOT held) * scale)::bigint, scale = 1
	FROM sample, (SELECT count(*) AS n, max(late) AS late FROM expired WHERE late > interval '0') o,
		(SELECT count(*) AS n, sum(bytes) AS bytes FROM expired WHERE held) h`

// ReadHistoryBacklog estimates how much of the history is overdue, and how much is held by dead letters. It reads a sample of fixed
// size, and so may miss what fills less than one percent of a large history.
func ReadHistoryBacklog(ctx context.Context, db *pgdb.DB) (b HistoryBacklog, err error) {
	err = db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
		SQL: PartitionSQL(db, backlogSQL, "history"), Args: []any{int32(backlogPages), HistoryDelay.Microseconds()},
		Rows: pgdb.ScanRow(&b.OverdueRows, (*int64)(&b.OverdueFor), &b.HeldRows, &b.HeldBytes, &b.HeldTrees, &b.RerunRows, &b.Exact),
	})
	if err != nil {
		return HistoryBacklog{}, fmt.Errorf("look for expired history: %w", err)
	}
	return b, nil
}
