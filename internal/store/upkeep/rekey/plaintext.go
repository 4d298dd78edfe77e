package rekey

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

const (
	// recentJobs is how many of a queue's newest jobs say whether it is encrypted.
	recentJobs = 20
	// No index has all jobs of a queue, so they are sought among the newest rows of a table. The queues of one call share
	// maxScannedRows, and each gets at least minScannedRows.
	maxScannedRows = 50_000
	minScannedRows = 1_000

	readTimeout = 5 * time.Second
)

// encryptedQueuesSQL returns those of the queues $1 in which one of the $2 newest jobs is encrypted. It reads at most the $3 newest entries of
// jobs_pkey and of history_id for each, and stops at $2 jobs. jobs_ready, jobs_scheduled and dead_jobs_queue also find older jobs.
// It takes no locks.
var encryptedQueuesSQL = `SELECT q.name FROM unnest($1::text[]) AS q(name) WHERE EXISTS (SELECT FROM (
	SELECT DISTINCT ON (id) id, args FROM (
		(SELECT id, args FROM (SELECT id, queue, args FROM {s}.jobs ORDER BY id DESC LIMIT $3::integer) j
			WHERE queue = q.name LIMIT $2::integer)
		UNION ALL (SELECT id, args FROM (SELECT id, queue, args FROM {s}.history ORDER BY id DESC LIMIT $3::integer) h
			WHERE queue = q.name LIMIT $2::integer)
		UNION ALL (SELECT id, args FROM {s}.jobs
			WHERE queue = q.name AND state = 'ready' AND NOT held AND group_key IS NULL AND limit_key IS NULL
			ORDER BY priority DESC, run_at DESC, id DESC LIMIT $2::integer)
		UNION ALL (SELECT id, args FROM {s}.jobs WHERE queue = q.name AND state = 'scheduled' AND NOT held
			ORDER BY run_at DESC, id DESC LIMIT $2::integer)
		UNION ALL (SELECT id, args FROM {s}.dead_jobs WHERE queue = q.name ORDER BY failed_at DESC, id DESC LIMIT $2::integer)
	) found ORDER BY id DESC LIMIT $2::integer
) recent WHERE ` + jobsql.KeyOf("recent.args") + ` IS NOT NULL)`

// EncryptedQueues returns those of some queues whose recent jobs are encrypted. Nothing else in the database says that an application encrypts.
func EncryptedQueues(ctx context.Context, db *pgdb.DB, queues []string) ([]string, error) {
	scanned := max(maxScannedRows/max(len(queues), 1), minScannedRows)
	encrypted, err := pgdb.QueryAll(ctx, db, shortRead(), pgx.RowTo[string], encryptedQueuesSQL, queues, int32(recentJobs), int32(scanned))
	if err != nil {
		return nil, fmt.Errorf("look for encrypted jobs: %w", err)
	}
	return encrypted, nil
}

// queuesOfSQL returns the queues of the live jobs $1 and of their live roots. It uses jobs_pkey, and takes no locks.
const queuesOfSQL = `SELECT DISTINCT r.queue FROM unnest($1::bigint[]) AS u(id)
CROSS JOIN LATERAL (SELECT root_id FROM {s}.jobs WHERE id = u.id OFFSET 0) j
CROSS JOIN LATERAL (SELECT queue FROM {s}.jobs WHERE id = ANY (ARRAY[u.id, j.root_id]) OFFSET 0) r`

// QueuesOf returns the queues of some live jobs, and those of their roots.
func QueuesOf(ctx context.Context, db *pgdb.DB, jobs []tree.ID) ([]string, error) {
	ids := pgdb.Column(jobs, func(id tree.ID) int64 { return int64(id) })
	queues, err := pgdb.QueryAll(ctx, db, shortRead(), pgx.RowTo[string], queuesOfSQL, ids)
	if err != nil {
		return nil, fmt.Errorf("read the queues of jobs: %w", err)
	}
	return queues, nil
}

func shortRead() pgdb.TxOptions { return pgdb.TxOptions{Timeout: readTimeout} }
