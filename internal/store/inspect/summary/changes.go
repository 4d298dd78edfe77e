package summary

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Change is a row of the audit log. Its twin is dlq.StatusChange.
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
	case slices.Contains([]string{MissingPeriods, DroppedTicks, SlowStep, BlockedSteps, UnmetNeed, OutdatedSteps, PossiblyOutdated}, p.Type):
		// The last change is rarely their cause.
	case slices.Contains([]string{FailedReload, WrongFile, DifferentFiles, LostPause, UndeclaredPipeline}, p.Type): // the cause is in a file
	case p.Schedule != "":
		return p.Schedule, []string{"schedule_create", "schedule_update", "schedule_resume", "schedule_trigger", "hold", "dead_letter"}
	case p.Limit != "":
		return p.Limit, []string{"limit_set"}
	case p.Cause == causeTreeLimit:
		actions = []string{"tree_limit"}
	case p.Cause == causeQueueLimit:
		actions = []string{"queue_limit"}
	case p.Cause == causeStart: // the fault is on a worker
	case p.Type == Backlog:
		actions = []string{"queue_resume", "move", "release", "restore", "priority"}
	case p.Type == HeldJobs:
		actions = []string{"hold"}
	case p.Type == Purge:
		actions = []string{"dead_retention", "dead_floor"}
	case p.Type == PostponedPurge: // its text names the cause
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
	if err != nil || !slices.ContainsFunc(problems, func(p Problem) bool { return p.Type == HeldJobs }) {
		return err
	}
	return addOtherHolds(ctx, db, problems, limit)
}

// holdsSQL finds the holds in force among the newest $1 rows of audit_pkey: one for each queue, actor and reason. It probes jobs_pkey.
const holdsSQL = `SELECT DISTINCT ON (j.queue, actor, reason) a.id, at, coalesce(root_id, 0), coalesce(job_id, 0), action, j.queue, actor,
	coalesce(reason, ''), detail
FROM (SELECT DISTINCT ON (coalesce(job_id, root_id)) * FROM (SELECT * FROM {s}.audit ORDER BY id DESC LIMIT $1::integer) a
	WHERE action IN ('hold', 'release') ORDER BY coalesce(job_id, root_id), id DESC) a
CROSS JOIN LATERAL (SELECT queue FROM {s}.jobs WHERE id = coalesce(a.job_id, a.root_id) AND held OFFSET 0) j
WHERE action = 'hold' ORDER BY j.queue, actor, reason, a.id DESC`

const maxOtherHolds = 10

// addOtherHolds adds the holds that a problem's change does not explain, so that nobody releases them by mistake.
func addOtherHolds(ctx context.Context, db *pgdb.DB, problems []Problem, limit int) error {
	holds, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[Change], holdsSQL, int32(limit))
	for i := range problems {
		p := &problems[i]
		for _, hold := range holds {
			explained := p.Change != nil && p.Change.Actor == hold.Actor && p.Change.Reason == hold.Reason
			if p.Type == HeldJobs && p.Queue == hold.Queue && !explained && len(p.OtherHolds) < maxOtherHolds {
				p.OtherHolds = append(p.OtherHolds, hold)
			}
		}
	}
	return err
}
