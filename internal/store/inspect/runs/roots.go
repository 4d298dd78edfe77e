package runs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/tree"
)

const (
	maxExamined = 20_000 // roots of each table that the search for a pipeline's runs examines
	maxFound    = 2_000  // runs that it returns; also the limit on reruns
	maxLabel    = 300    // bytes
)

// Root is the root job of a run.
type Root struct {
	ID        tree.ID
	Original  tree.ID // the first tree of its chain of reruns, which may be itself
	Queue     string
	State     string // a schedule.RunState
	CreatedAt time.Time
	EndedAt   *time.Time
	Children  int
	Tick      string // from its metadata, like Cause; empty if no schedule started it
	Cause     string
	Version   string // of the application
}

// inEachTable repeats a query for the three tables of jobs. {table} is the table, {ended} the time at which a job ended, and
// {version} the version of row t.
func inEachTable(query string) string {
	in := func(table, ended, version string) string {
		return "(" + strings.NewReplacer("{table}", "{s}."+table, "{ended}", ended, "{version}", version).Replace(query) + ")"
	}
	return in("jobs", "NULL::timestamptz", jobsql.LiveVersion("t")) +
		" UNION ALL " + in("dead_jobs", "failed_at", "t.app_version") + " UNION ALL " + in("history", "finished_at", "t.app_version")
}

// searchSQL returns the $3 newest roots of kind $1 among the $2 newest of each table, and whether there may be more. It scans
// jobs_roots, dead_jobs_roots and history_roots backward. An index of kinds would slow down the writes of all jobs.
var searchSQL = `WITH found AS (` + inEachTable(`SELECT array_agg(id) FILTER (WHERE kind = $1::text) AS ids, count(*) AS examined
		FROM (SELECT id, kind FROM {table} WHERE parent_id IS NULL AND round > 0 ORDER BY id DESC LIMIT $2::integer) r`) + `)
	SELECT ARRAY(SELECT unnest(ids) FROM found ORDER BY 1 DESC LIMIT $3::integer),
		max(examined) = $2::integer OR coalesce(sum(cardinality(ids)), 0) > $3::integer FROM found`

// Found is the result of [Search].
type Found struct {
	IDs       []tree.ID
	Truncated bool // older trees were not examined
}

// Search finds the recent runs of a pipeline, however they were started.
func Search(ctx context.Context, db *pgdb.DB, pipeline string) (Found, error) {
	if err := jobsql.CheckSearchTerm("name", pipeline); err != nil {
		return Found{}, err
	}
	found, err := pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[Found], searchSQL,
		params.RootKindPrefix+pipeline, int32(maxExamined), int32(maxFound))
	if err != nil {
		return Found{}, fmt.Errorf("find the runs of pipeline %s: %w", pipeline, err)
	}
	return found, nil
}

func scheduleMeta(key string) string {
	return `coalesce(CASE WHEN ` + jobsql.RootMayHaveSchedule + ` THEN r.meta ->> '` + key + `' END, '')`
}

// rootsSQL reads the roots $1 and the $2 newest of their reruns, using the primary keys, reruns_original, history_id and jobs_stalled.
var rootsSQL = `SELECT u.id, coalesce((SELECT original_id FROM {s}.reruns WHERE root_id = u.id), u.id), r.queue,
		CASE WHEN r.ended_at IS NOT NULL THEN r.state
			ELSE coalesce((SELECT 'stalled' FROM {s}.jobs WHERE root_id = u.id AND ` + jobsql.Stalled + ` LIMIT 1), 'running') END,
		r.created_at, r.ended_at, r.children, ` + scheduleMeta(reserved.ScheduledAt) + `, ` + scheduleMeta(reserved.ScheduleCause) + `,
		coalesce(r.version, '')
	FROM (SELECT unnest($1::bigint[]) UNION (SELECT DISTINCT x.root_id FROM (
			SELECT DISTINCT (SELECT original_id FROM {s}.reruns WHERE root_id = k.id) AS id FROM unnest($1::bigint[]) k (id)) o
		CROSS JOIN LATERAL (SELECT root_id FROM {s}.reruns WHERE original_id = o.id OFFSET 0) x ORDER BY 1 DESC LIMIT $2::integer)) u (id)
	CROSS JOIN LATERAL (` + inEachTable(`SELECT queue, state, created_at, {ended} AS ended_at, meta, {version} AS version,
		pending + completed + dead + cancelled AS children FROM {table} t WHERE id = u.id`) + ` LIMIT 1) r`

// Roots reads those of the given roots and of their reruns that are still stored.
func Roots(ctx context.Context, db *pgdb.DB, ids []tree.ID) ([]Root, error) {
	roots, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[Root], rootsSQL, pgdb.Bigints(ids), int32(maxFound))
	if err != nil {
		return nil, fmt.Errorf("read the roots of runs: %w", err)
	}
	return roots, nil
}

// IsLocal reports whether a queue is the private one of a "coppice run".
func IsLocal(queue string) bool { return strings.HasPrefix(queue, backlog.LocalRunPrefix) }

// HasLabel reports whether a root with this kind and queue is the run of a pipeline file.
func HasLabel(kind, queue string) bool {
	return strings.HasPrefix(kind, params.RootKindPrefix) || kind == tree.GroupKind && IsLocal(queue)
}

// labelsSQL reads those of the roots $1 that match [HasLabel] and are in the queues $2, using the primary keys and history_id.
var labelsSQL = `SELECT u.id, r.kind, (` + jobsql.RedactJSON("r.args", "r.queue") + `)::text,
		coalesce(CASE WHEN ` + jobsql.IsGroup + ` THEN r.meta ->> '` + backlog.LocalRunFile + `' END, '')
	FROM unnest($1::bigint[]) u (id)
	CROSS JOIN LATERAL (` + inEachTable(`SELECT kind, queue, args, meta FROM {table} WHERE id = u.id`) + ` LIMIT 1) r
	WHERE (starts_with(r.kind, '` + params.RootKindPrefix + `') OR ` + jobsql.IsGroup + ` AND starts_with(r.queue, '` + backlog.LocalRunPrefix + `'))
		AND ($2::text[] IS NULL OR r.queue = ANY ($2::text[]))`

// Labels returns the name and params of each root that is the run of a pipeline file, and is in one of the queues unless those
// are nil. Params that are hidden or encrypted are left out. A file without a name is known by its file name.
func Labels(ctx context.Context, db *pgdb.DB, roots []tree.ID, queues []string) (map[tree.ID]string, error) {
	type row struct {
		ID               tree.ID
		Kind, Args, File string
	}
	labels := map[tree.ID]string{}
	if len(roots) == 0 {
		return labels, nil
	}
	roots = slices.Compact(slices.Sorted(slices.Values(roots)))
	rows, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[row], labelsSQL, pgdb.Bigints(roots), queues)
	if err != nil {
		return nil, fmt.Errorf("read the names of runs: %w", err)
	}
	for _, r := range rows {
		label := cmp.Or(r.File, "local run") // a run of 0.3.0 lacks the file's name
		if r.Kind != tree.GroupKind {
			label = params.Label(r.Kind, []byte(r.Args))
		}
		labels[r.ID] = clip.String(label, maxLabel)
	}
	return labels, nil
}
