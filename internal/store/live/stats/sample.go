package stats

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// The limits of one sample.
const (
	sampleQueues   = 1_000     // in each index
	samplePerQueue = 100_000   // entries of each index
	sampleTotal    = 1_000_000 // entries of each index, in equal shares for its queues
	sampleTimeout  = 5 * time.Second
)

// sampledSQL reports whether this minute has a sample (queue_stats_pkey).
const sampledSQL = `SELECT EXISTS (
	SELECT FROM {s}.queue_stats WHERE minutes = 1 AND starts_at = date_bin('1 minute', now(), 'epoch') AND queue = '')`

// countIn counts by queue in the partial index of jobs that has the given condition and order. It finds the queues with one
// probe each, so it includes those without a worker.
func countIn(state, condition, order string) string {
	return strings.NewReplacer("{state}", state, "{where}", condition, "{order}", order).Replace(`(WITH RECURSIVE found (queue, n) AS (
		SELECT ''::text COLLATE "C", 0
		UNION ALL
		SELECT (SELECT queue FROM {s}.jobs WHERE state = '{state}' AND {where} AND queue > f.queue ORDER BY queue LIMIT 1), n + 1
		FROM found f WHERE f.queue IS NOT NULL AND n < $1::integer
	), q AS (SELECT queue, least($2::integer, $3::integer / count(*) OVER ()) AS cap FROM found WHERE queue > '')
	SELECT '{state}' AS state, q.queue, c.jobs, c.due, c.jobs = q.cap AS capped FROM q CROSS JOIN LATERAL (
		SELECT count(*) AS jobs, min(due) AS due FROM (
			SELECT run_at AS due FROM {s}.jobs WHERE state = '{state}' AND {where} AND queue = q.queue ORDER BY {order} LIMIT q.cap) j
	) c)`)
}

// sampleSQL reads jobs_ready, jobs_keyed, jobs_scheduled and jobs_running, and adds the row that marks a sample. It takes
// no locks. The age is capped at a year, because a job may have been inserted with any time.
var sampleSQL = sync.OnceValue(func() string {
	return `SELECT now() AS at, queue,
	coalesce(sum(jobs) FILTER (WHERE state = 'ready'), 0)::bigint AS ready,
	coalesce(sum(jobs) FILTER (WHERE state = 'scheduled'), 0)::bigint AS scheduled,
	coalesce(sum(jobs) FILTER (WHERE state = 'running'), 0)::bigint AS running,
	extract(epoch FROM now() - greatest(least(min(due) FILTER (WHERE state = 'ready'), now()), now() - interval '1 year'))::float8
		AS oldest_ready,
	bool_or(capped) AS capped
FROM (` + countIn("ready", "NOT held AND group_key IS NULL AND limit_key IS NULL", "priority, run_at, id") + `
	UNION ALL ` + countIn("ready", "NOT held AND NOT parked AND (group_key IS NOT NULL OR limit_key IS NOT NULL)",
		"priority, run_at, id") + `
	UNION ALL ` + countIn("scheduled", "NOT held", "run_at, id") + `
	UNION ALL SELECT 'running', queue, count(*), NULL, sum(count(*)) OVER () = $2::integer
	FROM (SELECT queue FROM {s}.jobs WHERE state = 'running' ORDER BY worker_id, id LIMIT $2::integer) r GROUP BY queue
	UNION ALL SELECT '', '', 0, NULL, false
) counts GROUP BY queue`
})

// Sample records the depth of every queue, unless this minute already has a sample. The timeout bounds its cost under an
// old snapshot, when the indexes are full of dead entries.
func Sample(ctx context.Context, db *pgdb.DB) error {
	if err := sample(ctx, db); err != nil {
		return fmt.Errorf("sample the depth of queues: %w", err)
	}
	return nil
}

func sample(ctx context.Context, db *pgdb.DB) error {
	if done, err := pgdb.QueryOne(ctx, db, writeOptions(), pgx.RowTo[bool], sampledSQL); err != nil || done {
		return err
	}
	var rows []row
	err := db.Batch(ctx, writeOptions(), pgdb.CancelAfter(sampleTimeout), pgdb.Step{
		SQL: db.SQL(sampleSQL()), Args: []any{int32(sampleQueues), int32(samplePerQueue), int32(sampleTotal)},
		Rows: pgdb.ScanRows(&rows, pgx.RowToStructByNameLax[row]),
	})
	if err != nil {
		return err
	}
	return db.Transact(ctx, writeOptions(), func(tx pgx.Tx) error { return write(ctx, db, tx, rows) })
}
