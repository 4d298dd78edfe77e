package archive

import (
	"encoding/json"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/tree"
)

// run is the run of a pipeline file to which a step or a failure job belongs. Only its root has the params.
type run struct {
	ID     int64           `json:"id"`
	Name   string          `json:"name"`
	Kind   string          `json:"kind"`            // of the root; encrypted params are bound to it
	Queue  string          `json:"queue,omitempty"` // "": the root is no longer stored
	Params json.RawMessage `json:"params"`
}

// runExpr returns the run of dead letter d as JSON, or NULL. A plain job needs no lookup. It uses the primary keys and history_id.
func runExpr() string {
	const (
		prefix = `'` + params.RootKindPrefix + `'`
		root   = `SELECT kind, queue, args, meta FROM {s}.`
	)
	return `CASE WHEN d.parent_id IS NOT NULL OR d.meta IS NOT NULL OR starts_with(d.kind, ` + prefix + `) THEN (
		SELECT json_build_object('id', t.id, 'kind', r.kind, 'queue', r.queue, 'params', ` + redactRelated("r.args", "r.queue") + `,
			'name', CASE WHEN starts_with(r.kind, ` + prefix + `) THEN substr(r.kind, length(` + prefix + `) + 1)
				ELSE r.meta ->> '` + backlog.LocalRunFile + `' END)
		FROM (SELECT coalesce((SELECT root_id FROM {s}.failure_jobs WHERE job_id = d.root_id), d.root_id) AS id OFFSET 0) t
		CROSS JOIN LATERAL (` + root + `jobs WHERE id = t.id UNION ALL ` + root + `dead_jobs WHERE id = t.id
			UNION ALL ` + root + `history WHERE id = t.id
			UNION ALL SELECT kind, NULL, args, NULL FROM {s}.failures WHERE root_id = t.id LIMIT 1) r
		WHERE starts_with(r.kind, ` + prefix + `)
			OR (r.kind = '` + tree.GroupKind + `' AND starts_with(r.queue, '` + backlog.LocalRunPrefix + `'))) END`
}

// redactRelated hides a value that dead letter d has from another job, with either job's queue. If the other's is unknown, it may be
// any hidden one.
func redactRelated(value, queue string) string {
	return jobsql.RedactJSON(jobsql.RedactJSON(value, "d.queue"), `coalesce(`+queue+`, (SELECT min(name) FROM {s}.queues WHERE hidden), d.queue)`)
}
