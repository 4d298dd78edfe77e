package rerun

import (
	"context"
	"errors"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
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
	definition, err := planOf(c.Definition)
	if err != nil {
		return out, err
	}
	out.Possible = decideRest(jobs, c.Skip) && fitsDefinition(jobs[0], definition)
	if !out.Possible || c.DryRun {
		return out, nil
	}
	d := &draft{db: db, tx: tx, jobs: jobs, deadlines: definition}
	d.describe(nil)
	written, err := d.write(ctx, gate.Accepted(d.intent()), c.By) // the backfill has assessed the period
	out.Tree = written.Tree
	return out, err
}

func (j *job) hasCompleted() bool {
	return j.end == endstate.Completed || j.end == endstate.CompletedByOperator
}

func (j *job) didWork() bool { return j.hasCompleted() || j.steps != "" }

// decideRest decides a rerun that starts from no job, so that only the unfinished ones run. It reports whether that repeats no work.
func decideRest(jobs []*job, skip []string) bool {
	none := &job{}
	if jobs[0].hasUndo || markSkipped(jobs, none, skip) != nil || decide(jobs, none, nil) != nil {
		return false
	}
	return !slices.ContainsFunc(jobs, func(j *job) bool { return j.hasCompleted() && j.repeatsWork() || j.repeatsEffects() })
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

// fitsDefinition reports whether continuing a run does what the definition asks. The run must have all its steps, or the period would
// complete without one, such as a new approval. The unfinished steps must have kept their order, and the kinds and queues that
// workers serve.
func fitsDefinition(root *job, definition *tree.Plan) bool {
	for i := range definition.Specs {
		s := &definition.Specs[i]
		if s.Parent == 0 && !slices.ContainsFunc(root.children, func(j *job) bool { return j.Kind == s.Kind && j.Key == s.ChildKey }) {
			return false
		}
	}
	queues := definition.Queues()
	for _, j := range unfinishedSteps(root) {
		s := specOf(j, definition)
		if s == nil || !slices.Contains(queues, j.queue) {
			return false
		}
		isNew := func(key string) bool { return !slices.Contains(j.after, key) }
		if j.Key != "" && slices.ContainsFunc(s.After(), isNew) {
			return false
		}
	}
	return true
}

// deadlinesSQL gives the jobs $1 the deadlines $2, in microseconds. It uses jobs_pkey, and the transaction has inserted the rows.
const deadlinesSQL = `UPDATE {s}.jobs j SET deadline_at = j.created_at + nullif(u.micros, 0) * interval '1 microsecond'
	FROM unnest($1::bigint[], $2::bigint[]) AS u(id, micros) WHERE j.id = ANY (ARRAY[u.id])`

// setDeadlines applies the definition's deadlines, because the one that cancelled the old run may have been raised since.
func (d *draft) setDeadlines(ctx context.Context) error {
	if d.deadlines == nil || !fitsDefinition(d.jobs[0], d.deadlines) {
		return nil
	}
	steps := unfinishedSteps(d.jobs[0])
	return d.db.ExecTx(ctx, d.tx, deadlinesSQL, pgdb.Column(steps, func(j *job) int64 { return int64(j.next.id) }),
		pgdb.Column(steps, func(j *job) int64 { return pgdb.MicrosUp(specOf(j, d.deadlines).Deadline) }))
}
