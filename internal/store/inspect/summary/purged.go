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

// purgedSQL reads the newest entries of audit_purged_children, and probes jobs_pkey and history_id for their roots, without locks.
const purgedSQL = `SELECT r.queue, r.live, array_agg(p.root_id ORDER BY p.root_id DESC) FROM (
	SELECT root_id, min(at) AS at FROM (
		SELECT root_id, at FROM {s}.audit WHERE CASE WHEN action = 'purge' THEN detail -> 'jobs' ->> 0 <> root_id::text END
			AND at >= now() - interval '24 hours' ORDER BY at DESC LIMIT $2::integer) a
	GROUP BY root_id) p
CROSS JOIN LATERAL (SELECT queue, true AS live FROM {s}.jobs WHERE id = p.root_id AND closing IS NULL
	UNION ALL SELECT queue, false FROM {s}.history WHERE id = p.root_id AND finished_at >= p.at AND state = 'completed' LIMIT 1) r
WHERE ` + inQueues + ` GROUP BY r.queue, r.live ORDER BY r.queue, r.live`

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
		Text: fmt.Sprintf("%s of queue %s %s without dead letters that retention had purged (ids: %s)",
			human.Plural(len(t.Roots), "tree"), t.Queue, outcome, FirstNames(pgdb.Column(t.Roots, tree.ID.String))),
		Command: []string{"audit", "--tree", newest.String()},
	}
}
