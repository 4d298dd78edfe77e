package store

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// ChildRow is one child in a list.
type ChildRow struct {
	Place       storetype.Place `db:"place"`
	ID          tree.ID         `db:"id"`
	Kind        string          `db:"kind"`
	State       tree.State      `db:"state"`
	Queue       string          `db:"queue"`
	ChildKey    string          `db:"child_key"` // "": none
	Held        bool            `db:"held"`      // on hold; for an ended or dead job, as of its end
	Closing     string          `db:"closing"`   // as in [JobRow]
	Round       int             `db:"round"`     // above zero: it has, or had, children of its own
	Attempt     int             `db:"attempt"`
	MaxAttempts int             `db:"max_attempts"`
	Reason      tree.Reason     `db:"reason"`     // of a dead letter
	After       KeyList         `db:"after"`      // its dependencies
	Blocked     bool            `db:"blocked"`    // as in [JobRow]
	Skipped     bool            `db:"skipped"`    // as in [JobRow]
	Optional    bool            `db:"optional"`   // it is a step of a pipeline file whose run goes on if it dies
	Paged       bool            `db:"paged"`      // as in [JobRow]
	MorePages   bool            `db:"more_pages"` // as in [JobRow]
	storetype.Counters
	// LastError is the first 500 characters of the reason why the job died or was cancelled or, for a live job, of its
	// latest error since it was inserted or restored. It is empty if there is none.
	LastError string `db:"last_error"`
	FullError string `db:"error"` // the whole text if LastError is cut; otherwise empty
}

// Headline returns the part of the last error that says what went wrong, like dlq.Headline.
func (c ChildRow) Headline() string { return headline.Of(cmp.Or(c.FullError, c.LastError)) }

// KeyList is a JSON list of children's keys, or empty. Unlike a slice, it leaves a [ChildRow] comparable.
type KeyList string

// Keys returns the keys.
func (l KeyList) Keys() (keys []string) {
	_ = json.Unmarshal([]byte(l), &keys) // anything else has no keys
	return keys
}

const (
	// childColumns are the columns of a ChildRow that the three job tables share. They also apply to rows of storedChildColumns.
	childColumns = plainChildColumns + `, ` + jobsql.ShownRound + ` AS round, ` + jobsql.Blocked + ` AS blocked,
	CASE WHEN ` + jobsql.HasInputs + ` THEN meta ->> '` + reserved.After + `' ELSE '' END AS after, ` + jobsql.IsOptional + ` AS optional,
	more_pages IS NOT NULL AS paged, more_pages IS TRUE AS more_pages`
	storedChildColumns = plainChildColumns + `, round, blocked_on, meta, more_pages`
)

const plainChildColumns = `id, kind, state, queue, coalesce(child_key, '') AS child_key, held, coalesce(closing, '') AS closing,
	attempt, max_attempts, pending, completed, dead, cancelled, removed`

// childRange is the part of an index on (root_id, parent_id, id) that has the children of $2 in tree $1 above $3.
const childRange = `WHERE root_id = $1::bigint AND parent_id IS NOT NULL AND (parent_id, id) > ($2::bigint, $3::bigint)
	AND parent_id <= $2::bigint ORDER BY parent_id, id LIMIT $4`

// childrenInOrder selects all children, in an order that the primary key cannot provide; see childrenSQL.
const childrenInOrder = `WHERE root_id = $1::bigint AND parent_id BETWEEN $2::bigint AND $2::bigint ORDER BY parent_id, id`

// errorsFrom is the time from which a live job's errors count, or null if it has none since its insert or restore.
const errorsFrom = `CASE WHEN attempt + lost > 0 THEN coalesce(age_from, created_at) END`

// lastErrorJoin looks up e, the latest error of job p since p.errors_from (job_errors_job).
const lastErrorJoin = `LEFT JOIN LATERAL (
	SELECT error FROM {s}.job_errors WHERE job_id = p.id AND at >= p.errors_from ORDER BY at DESC LIMIT 1
) e ON true`

// lastErrorSQL selects the last error of job p: the one it ended with, or else the one in e.
var lastErrorSQL = fmt.Sprintf(`coalesce(left(%[1]s, %[2]d), '') AS last_error,
	CASE WHEN length(%[1]s) > %[2]d THEN %[1]s ELSE '' END AS error`,
	jobsql.RedactText("coalesce(p.error, e.error)", "p.queue"), pgdb.MaxLastErrorLength)

// childrenSQL merges three ranges that are already in id order, each limited to the page size: jobs_tree,
// dead_jobs_tree, and each partition's history_tree. They are ordered by parent too, because with root_id = $1 AND
// parent_id = $2 the primary key would also provide the order, and the planner might scan all jobs. The upper bound is
// on the parent alone, because a row comparison ends a scan only by its first column. The last error is looked up only
// for the returned rows. It takes no locks.
var childrenSQL = sync.OnceValue(func() string {
	return `SELECT place, ` + childColumns + `, reason, skipped, ` + lastErrorSQL + `
FROM (
	(SELECT 'live' AS place, ` + storedChildColumns + `, '' AS reason, false AS skipped, NULL AS error,
		` + errorsFrom + ` AS errors_from
	FROM {s}.jobs ` + childRange + `)
	UNION ALL
	(SELECT 'dead', ` + storedChildColumns + `, reason, false, error, NULL
	FROM {s}.dead_jobs ` + childRange + `)
	UNION ALL
	(SELECT 'history', ` + storedChildColumns + `, '', skipped, error, NULL
	FROM {s}.history ` + childRange + `)
	ORDER BY id LIMIT $4
) p ` + lastErrorJoin + `
ORDER BY id`
})

// Children lists a parent's live, dead and finished children with ids above after, oldest first. It returns the after
// of the next page, or zero if there is none. limit is 1 to [MaxPage], or zero for [DefaultPage]. A parent that does
// not exist has no children.
func (s *Store) Children(ctx context.Context, root, parent, after tree.ID, limit int) ([]ChildRow, tree.ID, error) {
	limit = jobsql.PageSize(limit)
	out, err := pgdb.QueryAll(ctx, s.db, pgdb.TxOptions{Plan: pgdb.CachedPlan}, pgx.RowToStructByName[ChildRow],
		childrenSQL(), int64(root), int64(parent), int64(after), limit+1)
	if err != nil {
		return nil, 0, fmt.Errorf("read children of job %d: %w", parent, err)
	}
	out, next := jobsql.Page(out, limit, func(c ChildRow) tree.ID { return c.ID })
	return out, next, nil
}

// NotableChild is a child as [Store.NotableChildren] lists it.
type NotableChild struct {
	ChildRow
	Stalled bool `db:"stalled"` // blocked by a dead child of its own
}

const (
	notableLive    = 2_000  // live children examined, oldest first
	notableRunning = 10_000 // running jobs, from all trees, searched for children
)

// notableSQL ranks the children of one parent. No index has this order, so it sorts a subset of the live children: the
// oldest (jobs_tree), the stalled (jobs_stalled) and the running (jobs_running). It reads one page of results from
// dead_jobs_tree and from each partition's history_tree. The last error is looked up only for the returned rows. It
// takes no locks.
var notableSQL = sync.OnceValue(func() string {
	return `WITH live AS MATERIALIZED (
	(SELECT id FROM {s}.jobs ` + childrenInOrder + ` LIMIT $4)
	UNION
	(SELECT id FROM {s}.jobs WHERE root_id = $1 AND parent_id = $2 AND state = 'waiting' AND stalled_at IS NOT NULL
	ORDER BY stalled_at LIMIT $3)
	UNION
	(SELECT id FROM (
		SELECT id, root_id, parent_id FROM {s}.jobs WHERE state = 'running' ORDER BY worker_id, id LIMIT $5
	) r WHERE root_id = $1 AND parent_id = $2 ORDER BY id LIMIT $3)
)
SELECT place, ` + childColumns + `, reason, skipped, stalled, ` + lastErrorSQL + `
FROM (
	(SELECT 'dead' AS place, ` + storedChildColumns + `, reason, false AS skipped, false AS stalled, error,
		NULL::timestamptz AS errors_from, 0 AS rank
	FROM {s}.dead_jobs ` + childrenInOrder + ` LIMIT $3)
	UNION ALL
	(SELECT 'live', ` + storedChildColumns + `, '', false, ` + jobsql.Stalled + `, NULL,
		` + errorsFrom + `,
		CASE WHEN ` + jobsql.Stalled + ` THEN 1 WHEN state = 'running' THEN 2 WHEN ` + jobsql.Blocked + ` THEN 7 WHEN state = 'waiting' THEN 3
			WHEN attempt + lost > 0 THEN 4 WHEN state = 'ready' THEN 5 ELSE 6 END AS rank
	FROM live l(child) CROSS JOIN LATERAL (SELECT * FROM {s}.jobs WHERE id = l.child OFFSET 0) j ORDER BY rank, id LIMIT $3)
	UNION ALL
	(SELECT 'history', ` + storedChildColumns + `, '', skipped, false, error, NULL, 8
	FROM {s}.history ` + childrenInOrder + ` LIMIT $3)
	ORDER BY rank, id LIMIT $3
) p ` + lastErrorJoin + `
ORDER BY rank, id`
})

// NotableChildren lists the children of one parent in order of interest: dead, stalled, running, other waiting
// finalizers, retrying after a failure, ready, scheduled, blocked and ended, each oldest first. limit is 1 to [MaxPage], or zero
// for [DefaultPage]. A result shorter than limit is complete. Of the live children, it considers only the oldest 2,000
// and those that are stalled or running.
func (s *Store) NotableChildren(ctx context.Context, root, parent tree.ID, limit int) ([]NotableChild, error) {
	out, err := pgdb.QueryStructs[NotableChild](ctx, s.db, notableSQL(), int64(root), int64(parent), jobsql.PageSize(limit),
		notableLive, notableRunning)
	if err != nil {
		return nil, fmt.Errorf("read notable children of job %d: %w", parent, err)
	}
	return out, nil
}
