package deadletter

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// isOrphan is the condition that dead letter d has an ancestor that is neither live nor dead, so that a restore must
// detach it or reopen that ancestor. It walks up using jobs_pkey, dead_jobs_pkey and history_id, and takes no locks.
const isOrphan = `(d.parent_id IS NOT NULL AND EXISTS (WITH RECURSIVE up (next, found) AS (
		SELECT parent_id, true FROM (SELECT d.parent_id, d.meta) own WHERE NOT ` + jobsql.OutlivesRun + `
		UNION ALL
		SELECT p.parent_id, p.id IS NOT NULL FROM up LEFT JOIN LATERAL (
			SELECT id, parent_id FROM {s}.jobs WHERE id = up.next
			UNION ALL SELECT id, CASE WHEN NOT ` + jobsql.OutlivesRun + ` THEN parent_id END FROM {s}.dead_jobs WHERE id = up.next LIMIT 1) p ON true
		WHERE up.next IS NOT NULL
	) SELECT FROM up WHERE NOT found))`

// Standing is what a dead letter's ancestors and its queue's retention mean for it.
type Standing struct {
	Orphan  bool
	PurgeAt *time.Time // when its retention ends, or a retry stops sparing it; nil: it is kept, or its queue has none
}

// standingsSQL reads dead letters using dead_jobs_pkey, and their retention using queues_pkey. It takes no locks.
const standingsSQL = `SELECT d.id, ` + isOrphan + `,
	CASE WHEN NOT ` + isSpared + ` THEN (SELECT greatest(` + RetainedSince + ` + (` + DeadRetention + `), ` + SparedUntil + `)
		FROM {s}.queues q WHERE q.name = d.queue AND q.dead_retention IS NOT NULL) END
	FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d`

// ReadStandings returns the standing of each of the jobs that is a dead letter.
func ReadStandings(ctx context.Context, db *pgdb.DB, ids ...tree.ID) (map[tree.ID]Standing, error) {
	found := map[tree.ID]Standing{}
	var id tree.ID
	var s Standing
	read := pgdb.ScanEach([]any{&id, &s.Orphan, &s.PurgeAt}, func() { found[id] = s })
	err := db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan}, pgdb.Step{
		SQL: db.SQL(standingsSQL), Args: []any{pgdb.Bigints(ids)}, Rows: func(rows pgx.Rows) error { return read(rows) },
	})
	if err != nil {
		return nil, fmt.Errorf("read the ancestors and retention of dead letters: %w", err)
	}
	return found, nil
}
