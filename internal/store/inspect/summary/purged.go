package summary

import (
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// purgedTrees is a row of purgedSQL: the trees of a queue that went on after a purge had removed dead children, at any depth. Nobody has
// decided to do without that work, and no dead letter is left to show it, so they are a problem for a day after the purge. Live trees
// count too: a nested finalizer may already have published its result, and the root may need more than that day.
type purgedTrees struct {
	Queue string
	Live  bool
	Roots []tree.ID // newest first
}

// purgedSQL reads the newest entries of audit_purged_children, and probes the primary keys and history_id for their roots, without locks.
// A root that was live at the purge and is now in no table has completed, unless the audit log says otherwise (audit_tree). A tree is
// repaired once a later rerun that shares none of its results has completed (reruns_original).
const purgedSQL = `SELECT r.queue, r.state = 'live', array_agg(p.root_id ORDER BY p.root_id DESC) FROM (
	SELECT root_id, min(at) AS at, min(detail ->> 'root_queue') COLLATE "C" AS root_queue FROM (
		SELECT root_id, at, detail FROM {s}.audit WHERE CASE WHEN action = 'purge' THEN detail -> 'jobs' ->> 0 <> root_id::text END
			AND at >= now() - interval '24 hours' ORDER BY at DESC LIMIT $2::integer) a
	GROUP BY root_id) p
CROSS JOIN LATERAL (SELECT queue, coalesce(closing, 'live') AS state FROM {s}.jobs WHERE id = p.root_id
	UNION ALL SELECT queue, state FROM {s}.history WHERE id = p.root_id AND finished_at >= p.at
	UNION ALL SELECT queue, state FROM {s}.dead_jobs WHERE id = p.root_id
	UNION ALL SELECT p.root_queue, 'completed' WHERE p.root_queue IS NOT NULL AND (SELECT true FROM {s}.audit WHERE root_id = p.root_id
		AND CASE WHEN action IN ('delete', 'purge', 'dismiss') THEN detail -> 'jobs' ->> 0 = root_id::text
			ELSE action IN ('cancel', 'deadline', 'discard') AND job_id = root_id END LIMIT 1) IS NULL
	LIMIT 1) r
WHERE r.state IN ('live', 'completed') AND ` + inQueues + ` AND (SELECT true FROM {s}.reruns later
	WHERE later.original_id = coalesce((SELECT original_id FROM {s}.reruns WHERE root_id = p.root_id), p.root_id)
		AND later.root_id > p.root_id AND later.work_id > p.root_id
		AND (SELECT state = 'completed' FROM {s}.history WHERE id = later.root_id LIMIT 1) LIMIT 1) IS NULL
GROUP BY 1, 2 ORDER BY 1, 2`

func readPurged(db *pgdb.DB, queues []string, limit int, into *[]purgedTrees) pgdb.Step {
	return pgdb.Step{SQL: db.SQL(purgedSQL), Args: []any{queues, int32(limit)}, Rows: pgdb.ScanRows(into, pgx.RowToStructByPos[purgedTrees])}
}

func (t purgedTrees) problem() Problem {
	newest := t.Roots[0]
	outcome := "completed"
	if t.Live {
		outcome = "continued"
	}
	return Problem{
		Type: PurgedChildren, NeedsAttention: true, Queue: t.Queue, Job: newest, Tree: newest, Count: Count{N: int64(len(t.Roots))},
		Text: fmt.Sprintf("%s of queue %s %s with work missing, because retention purged dead children (ids: %s)",
			human.Plural(len(t.Roots), "tree"), t.Queue, outcome, FirstNames(pgdb.Column(t.Roots, tree.ID.String))),
		Command: []string{"audit", "--tree", newest.String()},
	}
}
