package runs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/tree"
)

// Step is a child of a run's root.
type Step struct {
	Parent    tree.ID
	ID        tree.ID
	Key, Kind string
	State     string     // one of those in urgency
	CreatedAt *time.Time // nil: it has left the history, and only its parent or the record of its period remembers it
	StartedAt *time.Time // of its last attempt, or of its first children
	EndedAt   *time.Time
	Depends   bool     // it has dependencies
	After     []string // their keys; read only for a timeline

	Rows, Completed, Failed int // its children

	Versions []string // of the application, in the step and in its first children; they may repeat
	Operator string   // what an operator did to it: completed, dismissed or skipped
	Optional bool     // its run goes on if it dies
	Result   string   // as JSON, if it is short and the reader may see it; not read for a timeline
}

// Name returns the step's key, or else its kind.
func (s Step) Name() string { return cmp.Or(s.Key, s.Kind) }

// failed reports whether the step is a dead letter, or has one below it.
func (s Step) failed() bool { return s.State == "dead" || s.State == "stalled" || s.Failed > 0 }

// urgency is lower for the states that an operator wants to see first.
func (s Step) urgency() int {
	return slices.Index([]string{
		"dead", "stalled", "running", "held", "scheduled", "ready", "waiting", "blocked", "cancelled", "ended", "completed", "skipped", "reused",
	}, s.State)
}

const stepColumns = `id, child_key, kind, state, held, created_at, started_at, meta, ` + jobsql.Blocked + ` AS blocked,
	pending, completed, dead, pending + completed + dead + cancelled + removed AS children`

// operatorExpr is what an operator did to the row j of history. A signal step that its timeout skips has the engine as its actor.
const operatorExpr = `CASE ` + endstate.OfHistoryRow + ` WHEN 'dismissed' THEN 'dismissed' WHEN 'completed_by_operator' THEN 'completed'
	ELSE CASE WHEN j.skipped AND j.actor <> 'coppice' THEN 'skipped' ELSE '' END END`

// firstSteps is the first $3 children of u.parent. The order includes the parent, so that the primary key cannot provide it.
const firstSteps = ` WHERE root_id = u.root AND parent_id BETWEEN u.parent AND u.parent ORDER BY parent_id, id LIMIT $3::integer`

// firstRowSQL is when the first children of step j started, and their versions. The step's own are only those of its roll-up. The
// range of times excludes most partitions of the history.
var firstRowSQL = `SELECT min(started_at) AS at, array_agg(version) AS versions FROM (` + inEachTable(`
	SELECT started_at, {version} AS version FROM {table} t
	WHERE root_id = u.root AND parent_id BETWEEN j.id AND j.id
		AND ({ended} IS NULL OR {ended} >= j.created_at - interval '1 hour') ORDER BY parent_id, id LIMIT 8`) + `) c WHERE j.children > 0`

// stepsSQL reads, from each table, the first $3 children of the jobs $2 in the trees $1 (jobs_tree, dead_jobs_tree, history_tree).
// It adds those that a dead letter stalls at any depth (jobs_stalled, jobs_pkey), and those of which only a result is left
// (results_pkey). $4 asks for dependencies.
var stepsSQL = `SELECT u.parent, s.* FROM unnest($1::bigint[], $2::bigint[]) u (root, parent) CROSS JOIN LATERAL (
	WITH RECURSIVE stalled AS (
		(SELECT id, parent_id FROM {s}.jobs WHERE root_id = u.root AND ` + jobsql.Stalled + ` LIMIT $3::integer)
		UNION SELECT p.* FROM stalled c CROSS JOIN LATERAL (SELECT id, parent_id FROM {s}.jobs WHERE id = c.parent_id OFFSET 0) p
	), stored AS (
		SELECT DISTINCT ON (id) * FROM (
			SELECT j.*, NULL::timestamptz AS ended_at, 'stalled' AS mark, NULL::text AS version, '' AS operator, NULL AS result FROM stalled c
				CROSS JOIN LATERAL (SELECT ` + stepColumns + ` FROM {s}.jobs WHERE id = c.id OFFSET 0) j WHERE c.parent_id = u.parent
			UNION ALL (SELECT ` + stepColumns + `, NULL, NULL, ` + jobsql.LiveVersion("j") + `, '', NULL FROM {s}.jobs j` + firstSteps + `)
			UNION ALL (SELECT ` + stepColumns + `, failed_at, NULL, app_version, '', NULL FROM {s}.dead_jobs` + firstSteps + `)
			UNION ALL (SELECT ` + stepColumns + `, finished_at, CASE WHEN skipped THEN 'skipped' END, app_version, ` + operatorExpr + `,
					CASE WHEN NOT $4::boolean AND pg_column_size(result) <= 2000 AND ` + jobsql.Visible("j.queue") + ` THEN left(result::text, 2000) END
				FROM {s}.history j` + firstSteps + `)
		) a ORDER BY id, mark
	)
	SELECT id, coalesce(child_key, ''), kind, CASE WHEN mark IS NOT NULL THEN mark
			WHEN state = 'completed' AND ` + jobsql.ReusedFrom + ` IS NOT NULL THEN 'reused'
			WHEN ended_at IS NOT NULL OR state = 'running' THEN state WHEN held THEN 'held' WHEN blocked THEN 'blocked'
			WHEN pending > 0 AND began.at IS NOT NULL THEN 'running' ELSE state END,
		created_at, began.at, ended_at, ` + jobsql.HasInputs + `, CASE WHEN $4::boolean THEN ` + jobsql.After + ` END, children, completed, dead,
		array_remove(began.versions || j.version, NULL), operator, ` + jobsql.IsOptional + `, coalesce(j.result, '')
	FROM stored j CROSS JOIN LATERAL (SELECT least(j.started_at, f.at) AS at, f.versions FROM (` + firstRowSQL + `) f OFFSET 0) began
	UNION ALL
	SELECT r.child_id, coalesce(r.child_key, ''), r.kind, coalesce(` + jobsql.ChildOutcome + `, 'completed'),
		NULL, NULL, NULL, false, NULL, 0, 0, 0, NULL, '', false, ''
	FROM ((SELECT child_id FROM {s}.results WHERE parent_id = u.parent ORDER BY child_id LIMIT $3::integer) EXCEPT SELECT id FROM stored) gone
	CROSS JOIN LATERAL (SELECT * FROM {s}.results WHERE parent_id = u.parent AND child_id = gone.child_id OFFSET 0) r
) s ORDER BY s.id`

func readSteps(ctx context.Context, db *pgdb.DB, roots, parents []tree.ID, limit int32, dependencies bool) ([]Step, error) {
	steps, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[Step], stepsSQL,
		pgdb.Bigints(roots), pgdb.Bigints(parents), limit, dependencies)
	if err != nil {
		return nil, fmt.Errorf("read the steps of runs: %w", err)
	}
	return steps, nil
}

// Steps reads as many steps of each run as a grid can show, failed ones included, in one snapshot and in the order of their IDs.
func Steps(ctx context.Context, db *pgdb.DB, roots []tree.ID) ([]Step, error) {
	return readSteps(ctx, db, roots, roots, maxColumns, false)
}

// keepNotable shortens a list to n items without reordering it. It drops the last items that are not notable first.
func keepNotable[T any](items []T, n int, notable func(T) bool) (kept []T) {
	room := n
	for _, item := range items {
		if notable(item) {
			room--
		}
	}
	for _, item := range items {
		if notable(item) {
			kept = append(kept, item)
		} else if room > 0 {
			kept, room = append(kept, item), room-1
		}
	}
	return kept[:min(len(kept), n)]
}
