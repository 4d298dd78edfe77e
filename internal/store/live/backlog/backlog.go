// Package backlog tells "coppice work" which queues have jobs of its kinds, whether any are still to come, and what it
// leaves behind. No index has the kind, so each statement may scan jobs, and callers pace themselves. None takes a lock.
package backlog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// LocalRunPrefix begins the queues of "coppice run", whose programs only that command knows.
const LocalRunPrefix = jobsql.LocalRunPrefix

// LocalRunCommand is the metadata in which the root of such a run tells operators how to continue it.
const LocalRunCommand = "run.command"

// LocalRunFile is the metadata with the name of the file that such a run executes. Lists show it if the pipeline has no name.
const LocalRunFile = "run.file"

// shared is true of a job that is not part of such a run.
const shared = `NOT starts_with(queue, '` + LocalRunPrefix + `')`

// Scope is the jobs that a worker can run, both as leaves and as finalizers.
type Scope struct {
	Kinds  []string
	Queues []string // nil: all but those of local runs

	// ChildKinds has those of Kinds that a pipeline fans out to, with the name of that pipeline. Others may use the same names, so
	// such a job is in the scope only if it is in one of ChildQueues, and not in a tree of another pipeline.
	ChildKinds  map[string]string
	ChildQueues []string

	// Unstartable has the kinds whose jobs are not waited for until they have started.
	Unstartable []string

	// Remote is set for a registered remote worker, which may have only the handler or the finalizer of a kind, and completes only
	// the groups of its own queues.
	Remote bool
}

// args returns the parameters of inScope, followed by more.
func (s Scope) args(more ...any) []any {
	childKinds, _ := json.Marshal(s.ChildKinds) // strings always encode
	return append([]any{s.Kinds, s.Queues, string(childKinds), s.ChildQueues}, more...)
}

// activeArgs returns the parameters of active, followed by more.
func (s Scope) activeArgs(horizon time.Duration, more ...any) []any {
	return append(s.args(pgdb.Millis(horizon), s.Remote, s.Unstartable), more...)
}

// Queues lists the queues, other than the known ones and those of local runs, that have live jobs of the kinds.
func Queues(ctx context.Context, db *pgdb.DB, kinds, known []string) ([]string, error) {
	names, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[string],
		`SELECT DISTINCT queue FROM {s}.jobs WHERE kind IN (SELECT unnest($1::text[])) AND `+shared+`
		AND queue NOT IN (SELECT unnest($2::text[])) ORDER BY 1`, kinds, known)
	if err != nil {
		return nil, fmt.Errorf("find the queues of the worker's kinds: %w", err)
	}
	return names, nil
}

// These are conditions on the innermost row of a job. $1 to $4 are the scope, $5 is the horizon in milliseconds, $6 is Remote,
// and $7 is Unstartable.
const (
	inScope = `(kind = ANY ($1::text[]) AND ($2::text[] IS NULL AND ` + shared + ` OR queue = ANY ($2::text[]))
		AND (` + kindOwner + ` IS NULL OR queue = ANY ($4::text[]) AND (` + treeOwner + ` = ` + kindOwner + `) IS NOT FALSE))`
	kindOwner = `((SELECT $3::text::jsonb) ->> kind)`
	// treeOwner is [PipelineOf] for the job's root, or NULL. It uses jobs_pkey.
	treeOwner = `(SELECT coalesce(substring(r.kind FROM '^` + params.RootKindPrefix + `(.+)'), substring(r.kind FROM '^(.+)` + failureSuffix + `$'))
		FROM (SELECT id, kind FROM {s}.jobs) r WHERE r.id = root_id)`
	paused = `queue IN (SELECT name FROM {s}.queues WHERE paused_at IS NOT NULL)`
	served = `(` + jobsql.IsGroup + ` OR EXISTS (SELECT FROM {s}.workers w, (SELECT queue, kind, round > 0 AS finalizes) d
		WHERE w.expires_at > now() AND NOT w.stopping AND d.queue = ANY (w.queues) AND ` + jobsql.HasHandler + `))`
	// due includes retries, however far away. A job that has both failed and snoozed may be in either state, so it counts
	// if its delay could be the default backoff.
	due = `(state = 'ready' OR state = 'scheduled' AND (run_at <= now() + $5::bigint * interval '1 millisecond' OR circuit IS NOT NULL
		OR attempt > 0 AND (snoozes = 0 OR run_at <= now() + interval '90 minutes')))`
	// skippedSoon is true for a signal step that its timeout will skip within the horizon.
	skippedSoon = `(skip_on_timeout AND NOT held AND seal_by <= now() + $5::bigint * interval '1 millisecond') IS TRUE`
	// moving is true for a job that will change without an operator, unless it is behind others of its group.
	moving = `(state = 'running' OR closing IS NOT NULL OR ` + skippedSoon + ` OR ` + jobsql.EvaluatedSoon + ` OR NOT held AND ` + due + ` AND NOT ` + paused + `
		AND (kind = ANY ($7::text[])) IS NOT TRUE AND (` + inScope + ` AND NOT $6::boolean OR ` + served + `))`
	// active is moving for a row j, with its group considered (jobs_group).
	active = `(` + moving + ` AND (j.group_key IS NULL OR j.closing IS NOT NULL OR (SELECT ` + moving + ` ` + jobsql.FromGroupHead + `)))`

	awaitedColumns = `j.id, j.kind, CASE WHEN j.sealed OR j.closing IS NOT NULL THEN j.state ELSE 'open' END`
)

// awaitedSQL finds an active group or job in the scope; or else one in the tree of a finalizer in the scope that is not stalled; or
// else an open job (jobs_unsealed) whose tree has or had jobs in the scope (jobs_pkey, jobs_tree, history_tree). It is one
// statement and so one snapshot, in which a child has either not settled, or has made its finalizer ready.
const awaitedSQL = `(SELECT ` + awaitedColumns + ` FROM {s}.jobs j
	WHERE (` + inScope + ` OR ` + jobsql.IsGroup + ` AND (NOT $6::boolean OR queue = ANY ($2::text[]))) AND ` + active + ` LIMIT 1)
UNION ALL
(SELECT ` + awaitedColumns + ` FROM {s}.jobs j WHERE j.root_id IN (
	SELECT root_id FROM {s}.jobs WHERE state = 'waiting' AND ` + inScope + ` AND NOT held AND NOT ` + paused + `
		AND NOT (` + jobsql.Stalled + `)
) AND ` + active + ` LIMIT 1)
UNION ALL
(SELECT ` + awaitedColumns + ` FROM {s}.jobs j WHERE ` + jobsql.Open + ` AND NOT held AND kind <> '` + tree.SignalKind + `'
	AND EXISTS (SELECT FROM (
		SELECT kind, queue FROM {s}.jobs WHERE id = j.root_id
		UNION ALL SELECT kind, queue FROM {s}.jobs WHERE root_id = j.root_id AND parent_id IS NOT NULL
		UNION ALL (SELECT kind, queue FROM {s}.history WHERE root_id = j.root_id AND parent_id IS NOT NULL LIMIT 1000)
	) members WHERE ` + inScope + `) LIMIT 1)
UNION ALL ` + awaitedNeedSQL + `
LIMIT 1`

// awaitedNeedSQL finds a run in the scope, or one that such a run waits for, that a releaser is about to examine or that has an active
// job. If a check is old, no scheduler seems to run.
const awaitedNeedSQL = `(WITH RECURSIVE needed AS (
		SELECT root_id FROM {s}.jobs WHERE root_id IN (SELECT root_id FROM {s}.need_steps WHERE waiting_since IS NOT NULL
			UNION SELECT root_id FROM {s}.need_checks) AND ` + inScope + `
		UNION SELECT p.root_id FROM needed n JOIN {s}.need_steps s ON s.root_id = n.root_id AND s.waiting_since IS NOT NULL
		JOIN {s}.need_edges e USING (job_id)
		JOIN {s}.periods p ON (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind)
	) SELECT j.id, j.kind, j.state FROM {s}.jobs j WHERE EXISTS (TABLE needed) AND j.root_id IN (TABLE needed) AND (` + active + ` OR EXISTS (
		SELECT FROM {s}.need_checks c WHERE c.due_at > now() - interval '30 seconds' AND coalesce(c.root_id, j.id) = j.id
			AND NOT ` + standing.WatchesRequest + `)) LIMIT 1)`

// Open is the state of an [Awaited] job that accepts more children.
const Open = "open"

// Awaited is a job because of which a worker is not idle.
type Awaited struct {
	ID    tree.ID
	Kind  string
	State string // a tree.State, or Open
}

// FindAwaited returns a job that the worker will run, or whose progress may give it one. It returns nil if there is none.
// Delayed and snoozed jobs count if they are due within the horizon.
func FindAwaited(ctx context.Context, db *pgdb.DB, scope Scope, horizon time.Duration) (*Awaited, error) {
	job, err := pgdb.QueryOne(ctx, db, pgdb.AdHoc(), pgx.RowToAddrOfStructByPos[Awaited], awaitedSQL,
		scope.activeArgs(horizon)...)
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return nil, fmt.Errorf("check for remaining jobs: %w", err)
	}
	return job, nil
}

const suspectsSQL = `SELECT EXISTS (SELECT FROM {s}.jobs j WHERE ` + jobsql.MaxSuspects + ` IS NOT NULL
	AND (state <> 'running' OR started_at IS NULL) AND ` + inScope + ` AND ` + active + `)`

// HasSuspects reports whether jobs in the scope wait to be retried apart after crashes.
func HasSuspects(ctx context.Context, db *pgdb.DB, scope Scope) (bool, error) {
	found, err := pgdb.QueryOne(ctx, db, pgdb.AdHoc(), pgx.RowTo[bool], suspectsSQL,
		scope.activeArgs(time.Minute)...)
	if err != nil {
		return false, fmt.Errorf("check for deferred suspects: %w", err)
	}
	return found, nil
}

// The reasons of a [Left].
const (
	Stalled   = "stalled"   // a dead child blocks it
	NoWorker  = "no_worker" // it is outside the scope, and no live worker can run it
	Held      = "held"
	Paused    = "paused"
	Scheduled = "scheduled"
	Waiting   = "waiting" // for its children, or behind others of its group
)

// Left is a group of live jobs that an idle worker leaves.
type Left struct {
	Reason string
	Kind   string
	Queue  string
	Jobs   int64
	First  tree.ID
}

// MaxLeft is how many groups [FindLeft] returns.
const MaxLeft = 20

const leftSQL = `SELECT reason, kind, queue, count(*), min(id) FROM (
	SELECT id, kind, queue, CASE WHEN NOT ` + inScope + ` THEN '` + NoWorker + `' WHEN ` + jobsql.Stalled + ` THEN '` + Stalled + `'
		WHEN held THEN '` + Held + `' WHEN ` + paused + ` THEN '` + Paused + `' WHEN state = 'scheduled' THEN '` + Scheduled + `'
		ELSE '` + Waiting + `' END AS reason
	FROM {s}.jobs WHERE ` + inScope + ` AND state <> 'running'
		OR (state = 'ready' OR state = 'scheduled' AND run_at <= now()) AND NOT held AND NOT ` + served + `
) j GROUP BY 1, 2, 3 ORDER BY reason <> '` + Stalled + `', reason <> '` + NoWorker + `', 4 DESC, 5 LIMIT $5::integer`

// FindLeft lists the live jobs in the scope, and the due ones outside it that no worker can run.
func FindLeft(ctx context.Context, db *pgdb.DB, scope Scope) ([]Left, error) {
	left, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowToStructByPos[Left], leftSQL, scope.args(int32(MaxLeft))...)
	if err != nil {
		return nil, fmt.Errorf("list the remaining jobs: %w", err)
	}
	return left, nil
}

// LocalRunQueues returns up to 10,000 queues of "coppice run", among the given ones unless those are nil. It scans all of queues,
// without locks.
func LocalRunQueues(ctx context.Context, db *pgdb.DB, among []string) ([]string, error) {
	return pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[string], `SELECT name FROM {s}.queues
		WHERE starts_with(name, '`+LocalRunPrefix+`') AND ($1::text[] IS NULL OR name = ANY ($1::text[])) LIMIT 10000`, among)
}
