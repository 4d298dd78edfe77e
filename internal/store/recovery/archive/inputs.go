package archive

import (
	"encoding/json"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
)

// input is what became of one dependency of a step.
type input struct {
	Key     string          `json:"key"`
	ID      int64           `json:"id,omitempty"`
	Kind    string          `json:"kind,omitempty"`
	Queue   string          `json:"queue,omitempty"`   // "": it has no history
	Outcome string          `json:"outcome,omitempty"` // completed, skipped or cancelled; "": it has not ended, or left no record
	Value   json.RawMessage `json:"value,omitempty"`
}

// inputsExpr returns the inputs of dead letter d as JSON: its own and those of the ancestors that it was blocked with, as
// attempt.Inputs reads them for a live job. The results under a parent that has ended are gone, so the history supplies those.
// No index of the history has the keys, so it lists the siblings once, and only if a result is missing.
// It uses the primary keys, results_child, history_id and history_tree.
func inputsExpr() string {
	value := redactRelated("i.value", "i.queue")
	return `CASE WHEN ` + jobsql.HasInputs + ` THEN (WITH RECURSIVE chain AS (
		SELECT d.parent_id, d.parent_round, ` + jobsql.After + ` AS keys
		UNION ALL
		SELECT p.parent_id, p.parent_round, ` + jobsql.After + ` FROM chain c CROSS JOIN LATERAL (
			SELECT parent_id, parent_round, meta FROM {s}.jobs WHERE id = c.parent_id
			UNION ALL SELECT parent_id, parent_round, meta FROM {s}.dead_jobs WHERE id = c.parent_id
			UNION ALL SELECT parent_id, parent_round, meta FROM {s}.history WHERE id = c.parent_id LIMIT 1) p
		WHERE coalesce(c.parent_round, 1) = 1 AND ` + jobsql.HasInputs + ` AND ` + jobsql.StartsAsFinalizer + `
	), ended AS MATERIALIZED (
		SELECT jsonb_object_agg(c.parent_id || ' ' || h.child_key, h.id) AS ids FROM chain c CROSS JOIN LATERAL (
			SELECT id, child_key FROM {s}.history WHERE root_id = d.root_id AND parent_id = c.parent_id AND child_key IS NOT NULL OFFSET 0) h
	) SELECT coalesce(json_agg(nearest ORDER BY key), '[]') FROM (
		SELECT DISTINCT ON (k.key) k.key, i.id, i.kind, i.queue, i.outcome, ` + value + ` AS value
		FROM chain c CROSS JOIN LATERAL unnest(c.keys) AS k(key) LEFT JOIN LATERAL (
			SELECT r.child_id, r.kind, (SELECT queue FROM {s}.history WHERE id = r.child_id LIMIT 1), ` + jobsql.ChildOutcome + `, r.value
			FROM (` + jobsql.ResultByKey + `) r
			UNION ALL
			SELECT id, kind, queue, CASE WHEN skipped THEN 'skipped' ELSE state END, result FROM {s}.history
			WHERE id = ((SELECT ids FROM ended) ->> (c.parent_id || ' ' || k.key))::bigint LIMIT 1
		) AS i(id, kind, queue, outcome, value) ON true ORDER BY k.key, c.parent_id DESC) nearest) ELSE '[]' END`
}
