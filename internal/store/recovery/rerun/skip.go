package rerun

import (
	"errors"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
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
		return Refuse(deadletter.RefusedNoSuchJob, "%v", err)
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

// repeatsEarlierRound reports whether the job does again what it did before its last fan-out.
func (j *job) repeatsEarlierRound() bool {
	onlyFinalizes := j.next.action == resume && j.next.round == j.round
	return j.repeatsWork() && !onlyFinalizes
}

// repeatsEffects reports whether once-only effects of the job run again. A finalizer does not repeat those of its handler.
func (j *job) repeatsEffects() bool {
	if j.steps == jobsql.EarlierEffects {
		return j.repeatsEarlierRound()
	}
	return j.steps != "" && j.repeatsWork()
}

// skipKeepsDismissal reports whether a dismissed job may be skipped. The new tree shows only the skip, so a later rerun has to find the
// dismissal in this tree, by the kind of the step. That works for the step itself and for its rows, but not for a child of another kind.
func (j *job) skipKeepsDismissal() bool { return j.skippedWith != nil && j.skippedWith.Kind == j.Kind }

// endsSkip reports whether an operator skipped this step in the old tree, and it now runs.
func (j *job) endsSkip() bool {
	wasNamed := j.skippedByOperator && j.parent != nil && !j.parent.skippedByOperator
	return wasNamed && j.repeatsWork()
}

// checkGaps refuses to run steps whose conditions or approvals an operator skips.
func checkGaps(jobs []*job) error {
	var keys []string
	for _, j := range jobs {
		if signal := j.next.lacks.Signal; signal != "" && j.endsSkip() {
			return refuse("%v would run without the signal of the skipped step %q; start from that step", j, signal)
		}
		if j.next.lacks.Condition {
			keys = append(keys, j.Key)
		}
	}
	if err := skipstep.CheckBranch(keys); err != nil {
		return refuse("%v", err)
	}
	return nil
}
