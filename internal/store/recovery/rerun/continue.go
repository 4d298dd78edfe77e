package rerun

import (
	"context"
	"errors"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/endstate"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// Continue inserts a tree that finishes a cancelled run of a schedule, if that is possible without repeating any completed work.
// Unless it is a dry run, tx has locked the schedule and it is the run's turn. Locks: as [Run].
func Continue(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, c schedule.Continuation) (out schedule.Continued, err error) {
	jobs, err := read(ctx, db, tx, c.Old, 1, refuseLive)
	if errors.Is(err, ErrRefused) {
		return out, nil
	} else if err != nil {
		return out, err
	}
	out.IsStored = !slices.ContainsFunc(jobs, func(j *job) bool { return j.missing() > j.removed })
	out.DidWork = slices.ContainsFunc(jobs, (*job).didWork)
	if !out.DidWork {
		return out, nil
	}
	node, err := c.Definition.Node()
	if err != nil {
		return out, err
	}
	definition, err := tree.NewPlan(node)
	if err != nil {
		return out, err
	}
	out.Possible = decideRest(jobs, c.Skip) && fitsDefinition(jobs[0], definition)
	if !out.Possible || c.DryRun {
		return out, nil
	}
	if err := lockDeadLetters(ctx, db, tx, jobs, false); err != nil {
		return out, err
	}
	if out.Tree, err = insert(ctx, db, tx, jobs); err != nil {
		return out, err
	}
	if err := setDeadlines(ctx, db, tx, jobs[0], definition); err != nil {
		return out, err
	}
	if err := skipSteps(ctx, db, tx, jobs, c.By); err != nil {
		return out, err
	}
	counts := describe(jobs, nil, jobs[0], nil)
	replacement := endstate.Replacement{Old: c.Old, New: out.Tree, Queue: jobs[0].queue, Repeated: counts.Repeated, Reused: counts.Reused}
	if err := endstate.Supersede(ctx, db, tx, replacement, c.By); err != nil {
		return out, err
	}
	return out, confirm(ctx, db, tx, jobs[0])
}

func (j *job) didWork() bool {
	return j.end == endstate.Completed || j.end == endstate.CompletedByOperator || j.steps != ""
}

// decideRest decides a rerun that starts from no job, so that only the unfinished ones run. It reports whether that repeats no work.
func decideRest(jobs []*job, skip []string) bool {
	none := &job{}
	if jobs[0].hasUndo || markSkipped(jobs, none, skip) != nil || decide(jobs, none, nil) != nil {
		return false
	}
	return !slices.ContainsFunc(jobs, func(j *job) bool { return j.didWork() && j.repeatsWork() })
}

// specOf returns what a definition has for the root or one of its children, or nil.
func specOf(j *job, definition *tree.Plan) *tree.Spec {
	for i := range definition.Specs {
		if s := &definition.Specs[i]; (i == 0) == (j.parent == nil) && s.Kind == j.Kind && s.ChildKey == j.Key {
			return s
		}
	}
	return nil
}

// unfinishedSteps returns the root, and those of the children that it was inserted with that run.
func unfinishedSteps(root *job) []*job {
	return append(pgdb.Without(root.children, func(j *job) bool { return j.parentRound != 0 || !j.repeatsWork() }), root)
}

// fitsDefinition reports whether the definition still has the unfinished steps and their queues. Otherwise no worker may run them.
func fitsDefinition(root *job, definition *tree.Plan) bool {
	queues := definition.Queues()
	return !slices.ContainsFunc(unfinishedSteps(root), func(j *job) bool { return specOf(j, definition) == nil || !slices.Contains(queues, j.queue) })
}

// deadlinesSQL gives the jobs $1 the deadlines $2, in microseconds. It uses jobs_pkey, and the transaction has inserted the rows.
const deadlinesSQL = `UPDATE {s}.jobs j SET deadline_at = j.created_at + nullif(u.micros, 0) * interval '1 microsecond'
	FROM unnest($1::bigint[], $2::bigint[]) AS u(id, micros) WHERE j.id = ANY (ARRAY[u.id])`

// setDeadlines applies the definition's deadlines, because the one that cancelled the old run may have been raised since.
func setDeadlines(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root *job, definition *tree.Plan) error {
	steps := unfinishedSteps(root)
	return db.ExecTx(ctx, tx, deadlinesSQL, pgdb.Column(steps, func(j *job) int64 { return int64(j.next.id) }),
		pgdb.Column(steps, func(j *job) int64 { return pgdb.MicrosUp(specOf(j, definition).Deadline) }))
}
