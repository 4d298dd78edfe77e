package joblog

import (
	"context"
	"fmt"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/sweep"
)

// The chunks of logs that one scan examines. Those in which most logs are deleted count apart, so that the purge keeps up.
const (
	sparseChunks = 10
	fullChunks   = 200
)

// discardedSQL deletes the discarded logs that followers have had time to read. It uses job_logs_discarded, and SKIP LOCKED.
const discardedSQL = `WITH deleted AS (
	DELETE FROM {s}.job_logs WHERE ctid = ANY (ARRAY(
		SELECT ctid FROM {s}.job_logs WHERE discarded AND updated_at < now() - interval '30 seconds'
		ORDER BY updated_at LIMIT $1::integer FOR UPDATE SKIP LOCKED)) RETURNING 1
) SELECT count(*) FROM deleted`

// orphansSQL scans $2 logs after job $1, by job_logs_pkey, and deletes all logs of their jobs that are gone, SKIP LOCKED.
const orphansSQL = `WITH seen AS MATERIALIZED (
	SELECT job_id AS id FROM {s}.job_logs WHERE job_id > $1::bigint ORDER BY job_id LIMIT $2::integer
), deleted AS (
	DELETE FROM {s}.job_logs WHERE ctid = ANY (ARRAY(
		SELECT l.ctid FROM (SELECT id FROM (SELECT DISTINCT id FROM seen) u WHERE (SELECT true FROM ` + jobSQL + ` j) IS NULL OFFSET 0) gone
		CROSS JOIN LATERAL (SELECT ctid FROM {s}.job_logs WHERE job_id = gone.id AND updated_at > ` + jobsql.DetachedUntil + `
			FOR UPDATE SKIP LOCKED) l)) RETURNING 1
) SELECT (SELECT count(*) FROM deleted), count(*), coalesce(max(id), 0) FROM seen`

// randomSQL reads both ends of job_logs_pkey.
const randomSQL = `SELECT coalesce(min(job_id) + floor(random() * (max(job_id) - min(job_id))), 0)::bigint FROM {s}.job_logs`

// purger is where a process continues its purge.
type purger struct {
	size pgdb.BatchSize

	mu       sync.Mutex   // protects following fields
	cursor   *int64       // nil before the first scan
	expected jobsql.Fence // the last row of expected_logs that was examined
}

// Purge deletes discarded logs, and those whose job is gone, whatever removed it. Unless all is set, it examines only the
// oldest jobs' logs, which usually expire first, and enough of the others to reach them all in a day.
// Any number of processes may call it.
func Purge(ctx context.Context, db *pgdb.DB, all bool) (removed int64, err error) {
	p := pgdb.StateOf[purger](db)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.purge(ctx, db, all, &removed); err != nil {
		return removed, fmt.Errorf("purge job logs: %w", err)
	}
	if err := p.purgeExpected(ctx, db, all); err != nil {
		return removed, fmt.Errorf("purge expected logs: %w", err)
	}
	return removed, nil
}

func (p *purger) purge(ctx context.Context, db *pgdb.DB, all bool, removed *int64) error {
	for i, more := 0, true; more && (all || i < fullChunks); i++ {
		err := pgdb.InBatchesUpTo(ctx, &p.size, pgdb.PurgeChunk, func(n int) (int, error) {
			deleted, err := pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowTo[int], discardedSQL, int32(n))
			*removed, more = *removed+int64(deleted), deleted == n
			return deleted, err
		})
		if err != nil {
			return err
		}
	}
	var oldest int64
	if err := p.scan(ctx, db, &oldest, all, 0, removed); err != nil || oldest == 0 {
		return err
	}
	if p.cursor == nil { // so that processes that make one pass do not all examine the same logs
		start, err := pgdb.QueryOne(ctx, db, pgdb.AdHoc(), pgx.RowTo[int64], randomSQL)
		if err != nil {
			return err
		}
		p.cursor = &start
	}
	*p.cursor = max(*p.cursor, oldest)
	extra, err := sweep.Chunks(ctx, db, "job_logs")
	if err != nil {
		return err
	}
	return p.scan(ctx, db, p.cursor, false, extra, removed)
}

// scan deletes the logs without a job that follow the cursor, and advances it. At the end, the cursor becomes 0.
func (p *purger) scan(ctx context.Context, db *pgdb.DB, cursor *int64, all bool, extraChunks int, removed *int64) error {
	for sparse, full := 0, 0; all || sparse < sparseChunks+extraChunks && full < fullChunks+extraChunks; {
		before := *removed
		err := pgdb.InBatchesUpTo(ctx, &p.size, pgdb.PurgeChunk, func(n int) (seen int, err error) {
			var deleted, last int64
			step := pgdb.Step{SQL: db.SQL(orphansSQL), Args: []any{*cursor, int32(n)}, Rows: pgdb.ScanRow(&deleted, &seen, &last)}
			if err := db.Batch(ctx, pgdb.TxOptions{}, step); err != nil {
				return 0, err
			}
			*removed, *cursor = *removed+deleted, last
			if seen < n {
				*cursor = 0
			}
			return seen, nil
		})
		switch {
		case err != nil, *cursor == 0:
			return err
		case *removed-before > pgdb.PurgeChunk/2:
			full++
		default:
			sparse++
		}
	}
	return nil
}
