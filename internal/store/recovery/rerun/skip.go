package rerun

import (
	"context"
	"errors"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/endstate"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// A skipped step is inserted like any job that runs again, and then ended in the same transaction. The new tree thus has its whole
// shape, from which a later rerun can run it.

// markSkipped sets skippedWith in the steps with the keys, and in their descendants.
func markSkipped(jobs []*job, from *job, keys []string) error {
	if len(keys) == 0 {
		return nil
	}
	steps, err := skipstep.Find(pgdb.Column(jobs, func(j *job) skipstep.Job {
		return skipstep.Job{ID: j.ID, Parent: j.parentID, Key: j.Key, After: j.after, Signal: j.needsSignal, Producer: j.producer}
	}), keys)
	switch {
	case errors.Is(err, skipstep.ErrNoStep):
		return refuseAs(deadletter.RefusedNoSuchJob, "%v", err)
	case err != nil:
		return refuse("%v", err)
	}
	for _, id := range steps {
		step := byID(jobs, id)
		step.skippedWith = step
	}
	for _, j := range jobs[1:] {
		if j.parent.skippedWith != nil {
			j.skippedWith = j.parent.skippedWith
		}
	}
	if step := from.skippedWith; step != nil {
		return refuse("cannot skip %q: the rerun starts from %v, which would be skipped; start from a later step", step.Key, from)
	}
	return nil
}

// checkSkip refuses to skip a step that the new tree would get only later, or cannot do without. The job's action is decided.
func (j *job) checkSkip() error {
	switch {
	case j.skippedWith != j || j.next.action == reuse:
		return nil
	case j.next.action == omit:
		return refuse("cannot skip %q: %v would add it again in a fan-out; start from a sibling that was added with it, or skip that parent", j.Key, j.parent)
	case j.isStage():
		return refuse("cannot skip %q: it is a stage of a Go pipeline, which needs its output", j.Key)
	}
	return nil
}

// isSkippedStep reports whether the job would run again, but for the option Skip that names it.
func (j *job) isSkippedStep() bool { return j.skippedWith == j && j.runs() }

// skipsUnfinishedWork reports whether the job is a step to skip that has neither completed nor been dismissed.
func (j *job) skipsUnfinishedWork() bool {
	return j.isSkippedStep() && j.state != tree.Completed && j.end != endstate.Dismissed
}

// repeatsWork reports whether the job's work is done again, by its successor or by a job that a fan-out adds.
func (j *job) repeatsWork() bool { return j.next.action != reuse && j.skippedWith == nil }

// skipKeepsDismissal reports whether a dismissed job may be skipped. The new tree shows only the skip, so a later rerun has to find the
// dismissal in this tree, by the kind of the step. That works for the step itself and for its rows, but not for a child of another kind.
func (j *job) skipKeepsDismissal() bool { return j.skippedWith != nil && j.skippedWith.Kind == j.Kind }

// dismissedSQL finds a dismissed job of the trees $1 that is the step with kind $2 and key $3, or one of its rows. It uses
// dismissed_jobs_tree, without locks.
const dismissedSQL = `SELECT root_id FROM {s}.dismissed_jobs WHERE root_id = ANY ($1::bigint[]) AND kind = $2::text
	AND (child_key = $3::text OR parent_id <> root_id) LIMIT 1`

// endsSkip reports whether an operator skipped this step in the old tree, and it now runs.
func (j *job) endsSkip() bool {
	wasNamed := j.skippedByOperator && j.parent != nil && !j.parent.skippedByOperator
	return wasNamed && j.repeatsWork()
}

// checkFormerSkips refuses to run a step that the old tree skipped, if it was dismissed in another run, or would lack an approval.
func checkFormerSkips(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job, runs []tree.ID) error {
	for _, j := range jobs {
		if !j.endsSkip() {
			continue
		}
		if signal := j.skippedSignal(); signal != nil {
			return refuse("%v would run without the signal of the skipped step %q; start from that step", j, signal.Key)
		}
		var found tree.ID
		err := pgdb.QueryTx(ctx, tx, db.SQL(dismissedSQL), []any{pgdb.Bigints(runs), j.Kind, j.Key}, pgdb.ScanTxRow(&found))
		if err != nil {
			return err
		}
		if found != 0 {
			return refuseAs(deadletter.RefusedDismissed, "an operator dismissed work of the step %q in tree %d; skip that step again", j.Key, found)
		}
	}
	return nil
}

// skippedSignal returns a signal step before this job that stays skipped by an operator, or nil. All steps between the two were skipped too.
func (j *job) skippedSignal() *job {
	before := []*job{j}
	for i := 0; i < len(before); i++ {
		for _, s := range j.parent.children {
			if !s.skippedByOperator || !slices.Contains(before[i].after, s.Key) || slices.Contains(before, s) {
				continue
			}
			if s.needsSignal && s.next.action == reuse {
				return s
			}
			before = append(before, s)
		}
	}
	return nil
}

// skipSteps ends the successors of the skipped steps.
func skipSteps(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job, by jobsql.By) error {
	var steps []tree.ID
	for _, j := range jobs {
		if j.isSkippedStep() {
			steps = append(steps, j.next.id)
		}
	}
	return skipstep.ApplyTo(ctx, db, tx, jobs[0].next.id, steps, by)
}

// checkBranches refuses to repeat steps whose conditions an operator skips.
func checkBranches(jobs []*job) error {
	_, lacksCondition := afterSkips(jobs)
	var keys []string
	for _, j := range jobs {
		if lacksCondition(j) {
			keys = append(keys, j.Key)
		}
	}
	if err := skipstep.CheckBranch(keys); err != nil {
		return refuse("%v", err)
	}
	return nil
}

// afterSkips returns tests for the jobs that run without the result of a skipped step, and for those whose conditions are all skipped.
func afterSkips(jobs []*job) (lacksInput, lacksCondition func(*job) bool) {
	type step struct {
		parent *job
		key    string
	}
	skipped := map[step]bool{}
	for _, j := range jobs {
		if j.isSkippedStep() || (j.skippedByOperator && j.next.action == reuse) {
			skipped[step{j.parent, j.Key}] = true
		}
	}
	lacksCondition = func(j *job) bool {
		return j.repeatsWork() && skipstep.LacksCondition(j.conditions, func(key string) bool { return skipped[step{j.parent, key}] })
	}
	lacksInput = func(j *job) bool {
		return j.repeatsWork() && slices.ContainsFunc(j.after, func(key string) bool { return skipped[step{j.parent, key}] })
	}
	return lacksInput, lacksCondition
}
