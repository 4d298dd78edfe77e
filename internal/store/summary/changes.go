package summary

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Change is a row of the audit log. For the fields, see dlq.StatusProblem.
type Change struct {
	ID                           int64
	At                           time.Time
	RootID, JobID                tree.ID
	Action, Queue, Actor, Reason string
	Detail                       json.RawMessage
}

// namedChange is a change with the limit, schedule or queue that it names.
type namedChange struct {
	Change
	Name string
}

// changesSQL searches audit_tree: the newest $2 rows without a tree, and a tenth as many of each of the trees $1. An edit's
// detail is left out, because it may have hidden args.
const changesSQL = `SELECT id, at, coalesce(root_id, 0), coalesce(job_id, 0), action, coalesce(queue, ''), actor, coalesce(reason, ''),
	CASE WHEN action <> 'edit' THEN detail END, coalesce(CASE WHEN action = 'limit_set' THEN detail ->> 'key'
		WHEN starts_with(action, 'schedule_') THEN detail ->> 'schedule' ELSE queue END, '')
FROM ((SELECT * FROM {s}.audit WHERE root_id IS NULL ORDER BY root_id DESC, id DESC LIMIT $2::integer)
	UNION ALL SELECT a.* FROM unnest($1::bigint[]) t (root) CROSS JOIN LATERAL (
		SELECT * FROM {s}.audit WHERE root_id BETWEEN t.root AND t.root ORDER BY root_id DESC, id DESC LIMIT $2::integer / 10) a) a
WHERE action = ANY ($3::text[]) ORDER BY id DESC`

// related returns the actions that can explain a problem, on its tree or on the limit, schedule or queue with the name.
func (p *Problem) related() (name string, actions []string) {
	switch {
	case p.Schedule != "":
		return p.Schedule, []string{"schedule_create", "schedule_update", "schedule_resume", "schedule_trigger", "hold", "dead_letter"}
	case p.Limit != "":
		return p.Limit, []string{"limit_set"}
	case p.Cause == causeTreeLimit:
		actions = []string{"tree_limit"}
	case p.Cause == causeQueueLimit:
		actions = []string{"queue_limit"}
	case p.Type == Backlog:
		actions = []string{"queue_resume", "move", "release", "restore", "priority"}
	case p.Type == HeldJobs:
		actions = []string{"hold"}
	case p.Type == Purge:
		actions = []string{"dead_retention", "dead_floor"}
	case p.Type == NoArchive:
		actions = []string{"dead_archive"}
	default:
		actions = []string{"move", "edit", "restore"}
	}
	return p.Queue, actions
}

// addChanges gives each problem its newest related change.
func addChanges(ctx context.Context, db *pgdb.DB, problems []Problem, limit int) error {
	if len(problems) == 0 {
		return nil
	}
	var trees []int64
	var wanted []string
	for _, p := range problems {
		_, actions := p.related()
		trees, wanted = append(trees, int64(p.Tree)), append(wanted, actions...)
	}
	slices.Sort(wanted)
	changes, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[namedChange], changesSQL,
		pgdb.SortedUnique(trees), int32(limit), slices.Compact(wanted))
	for i, p := range problems {
		name, actions := p.related()
		for _, c := range changes {
			if slices.Contains(actions, c.Action) && (c.RootID == 0 && c.Name == name || c.RootID != 0 && c.RootID == p.Tree) {
				problems[i].Change = &c.Change
				break
			}
		}
	}
	return err
}
