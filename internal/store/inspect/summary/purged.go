package summary

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// purgedTrees is a row of purgedSQL: the trees of a queue that went on after a purge had removed dead children, at any depth. Nobody has
// decided to do without that work, and no dead letter is left to show it, so they are a problem for a day after the purge. Live trees
// count too: a nested finalizer may already have published its result, and the root may need more than that day.
type purgedTrees struct {
	Queue       string
	Live        bool
	Roots       []tree.ID // those that are not being repeated come first, and then the newest
	UnderRepair bool      // all are being repeated

	repair []string // the command that repeats one of them; nil: there is none
}

// purgedSQL reads the newest entries of audit_purged_children, and probes the primary keys and history_id for their roots, without locks.
// A root that was live at the purge and is now in no table has completed, unless the audit log says otherwise (audit_tree). A tree is
// repaired once a later rerun that shares none of its results has completed (reruns_original).
const purgedSQL = `SELECT r.queue, r.state = 'live', array_agg(p.root_id ORDER BY again.live, p.root_id DESC), bool_and(again.live) FROM (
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
CROSS JOIN LATERAL (SELECT bool_or((SELECT true FROM {s}.jobs WHERE id = later.root_id)) IS TRUE AS live,
		bool_or((SELECT state = 'completed' FROM {s}.history WHERE id = later.root_id LIMIT 1)) IS TRUE AS completed
	FROM {s}.reruns later WHERE later.original_id = coalesce((SELECT original_id FROM {s}.reruns WHERE root_id = p.root_id), p.root_id)
		AND later.root_id > p.root_id AND later.work_id > p.root_id) again
WHERE r.state IN ('live', 'completed') AND ` + inQueues + ` AND NOT again.completed
	AND (SELECT ` + jobsql.LostJobs + ` FROM {s}.audit a WHERE a.root_id = p.root_id AND ` + jobsql.LosesOrReturns + `)
GROUP BY 1, 2 ORDER BY 1, 2`

func readPurged(db *pgdb.DB, queues []string, limit int, into *[]purgedTrees) pgdb.Step {
	return pgdb.Step{SQL: db.SQL(purgedSQL), Args: []any{queues, int32(limit)}, Rows: pgdb.ScanRows(into, pgx.RowToStructByPos[purgedTrees])}
}

// Bounds of the search for a command that works, which takes a dry run for each tree.
const (
	maxCheckedTrees = 5
	maxCheckedJobs  = 1_000
)

// addRepairs finds a command for each group of completed trees.
func addRepairs(ctx context.Context, db *pgdb.DB, groups []purgedTrees) (err error) {
	for i, t := range groups {
		if t.Live || t.UnderRepair {
			continue
		}
		for _, root := range t.Roots[:min(len(t.Roots), maxCheckedTrees)] {
			if groups[i].repair, err = repairOf(ctx, db, root); err != nil {
				return err
			} else if groups[i].repair != nil {
				break
			}
		}
	}
	return nil
}

// repairOf returns the command that runs a whole tree again, or nil. A rerun copies the tree, so it cannot bring back a child that was
// inserted with it. A backfill can, because it starts from the definition. Both repeat completed work, so the status only quotes their dry run.
func repairOf(ctx context.Context, db *pgdb.DB, root tree.ID) ([]string, error) {
	const storedSQL = `SELECT (SELECT true FROM {s}.history WHERE id = $1::bigint LIMIT 1) IS TRUE,
		(SELECT count(*) FROM (SELECT FROM {s}.history WHERE root_id = $1::bigint AND parent_id IS NOT NULL LIMIT $2::integer) j)`
	var mayRerun bool
	var jobs int64
	args := []any{int64(root), int32(maxCheckedJobs)}
	if err := pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(storedSQL), args, pgdb.ScanTxRow(&mayRerun, &jobs)); err != nil {
		return nil, err
	}
	if mayRerun && jobs < maxCheckedJobs {
		_, err := rerun.Run(ctx, db, root, rerun.Options{DryRun: true}, storetype.By{})
		_, refused := rerun.AsRefusal(root, err) // the command will show any other error
		mayRerun = !refused
	}
	if mayRerun {
		return []string{"tree", "rerun", root.String(), "--dry-run"}, nil
	}
	runs, err := period.RunNames(ctx, db, db.Autocommit(), []tree.ID{root})
	if err != nil || len(runs) == 0 {
		return nil, err
	}
	return []string{"schedule", "backfill", runs[0].Schedule, "--period", runs[0].Period, "--rerun", "--dry-run"}, nil
}

func (t purgedTrees) problem() Problem {
	first := t.Roots[0]
	var next string
	outcome, command := "completed", []string{"audit", "--tree", first.String()}
	switch {
	case t.Live:
		outcome, next, command = "continued", "; rerun each when it has ended, or cancel it", []string{"tree", "watch", first.String()}
	case t.UnderRepair:
		next, command = "; a rerun is in progress", []string{"tree", "show", first.String()}
	case t.repair == nil:
		next = "; no rerun can bring those back, so import them if they were archived, or insert their work again; this problem ends a day after the purge"
	default:
		next = `; your choices: import those if they were archived, or "coppice ` + strings.Join(pgdb.Column(t.repair, shell.Quote), " ") +
			`" to plan a repeat of a whole tree, including its completed work`
	}
	return Problem{
		Type: PurgedChildren, NeedsAttention: true, Queue: t.Queue, Job: first, Tree: first, Count: Count{N: int64(len(t.Roots))},
		Text: fmt.Sprintf("%s of queue %s %s with work missing, because retention purged dead children (ids: %s)%s",
			human.Plural(len(t.Roots), "tree"), t.Queue, outcome, FirstNames(pgdb.Column(t.Roots, tree.ID.String)), next),
		Command: command, underRepair: t.UnderRepair,
	}
}
