package rerun

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/endstate"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// The gate reports every decision that a rerun overrules. This file has those for which a rerun does more: it refuses dismissed work,
// counts work by hand as once-only, and says who stopped a job even in a tree outside schedules.

// overrules begins the warning about a job that an operator cancelled or rejected.
const overrules = "work that an operator stopped runs again: "

// checkDecisions applies the decisions in the old tree and in the other runs of the same work.
func (d *draft) checkDecisions(ctx context.Context, others *otherRuns) error {
	root := d.jobs[0].ID
	runs := pgdb.Union(d.state.SameWork(), []tree.ID{root})
	isUnfinished := slices.ContainsFunc(d.jobs, (*job).repeatsUnfinishedWork)
	if len(runs) == 1 && !isUnfinished && d.out.Schedule == "" {
		return nil
	}
	decisions, err := standing.ReadDecisions(ctx, d.db, d.tx, runs...)
	if err != nil {
		return err
	}
	for _, made := range slices.Backward(decisions) {
		if made.Tree > root && made.Withholds() && !made.Copied {
			return d.refuseEarlierRun(ctx, made)
		}
	}
	if err := checkFormerSkips(ctx, d.db, d.tx, d.jobs, runs); err != nil {
		return err
	}
	for _, made := range decisions {
		if !made.Withholds() || d.out.Schedule == "" {
			continue
		}
		switch j := mayRepeatUnseen(d.jobs, made); {
		case j == nil:
		case made.Kind == standing.Dismissal:
			return refuseAs(deadletter.RefusedDismissed,
				"%v may repeat work that an operator dismissed in tree %d; skip that step, or trigger the period to run it after all", j, made.Tree)
		case !slices.ContainsFunc(others.done, func(done *job) bool { return done.ID == made.Job || (done.Kind == j.Kind && done.Key == j.Key) }):
			others.done = append(others.done, &job{Job: j.Job, steps: "an operator's work"})
		}
	}
	if !isUnfinished {
		return nil
	}
	return d.warnOfStopped(ctx, decisions)
}

func (j *job) repeatsUnfinishedWork() bool { return j.state != tree.Completed && j.repeatsWork() }

// refuseEarlierRun refuses to go back behind a decision in a later run. It suggests that run, unless that would be refused too.
func (d *draft) refuseEarlierRun(ctx context.Context, later standing.Decision) error {
	remedy := "rerun that tree instead"
	if _, err := prepare(ctx, d.db, d.tx, later.Tree, Options{FansOut: d.FansOut, AllowUndone: d.AllowUndone, DryRun: true}); err != nil {
		refusal, refused := AsRefusal(later.Tree, err)
		if !refused {
			return err
		}
		remedy = refusal.Detail
	}
	return refuseAs(deadletter.RefusedDismissed,
		"an operator has dismissed or completed job %d in tree %d, which supersedes this one; %s", later.Job, later.Tree, remedy)
}

// mayRepeatUnseen returns a job that may repeat decided work which the old tree does not show, or nil. Either the decided job was one
// of its children and has expired, or it is in another run, and the old tree skipped the step.
func mayRepeatUnseen(jobs []*job, made standing.Decision) *job {
	repeats := func(j *job) bool { return j.endsSkip() && (made.Step == "" || made.Step == j.Key) }
	if made.Tree == jobs[0].ID {
		if slices.ContainsFunc(jobs, func(j *job) bool { return j.end.IsDecision() && j.mustNotRun() == (made.Kind == standing.Dismissal) }) {
			return nil // the tree still shows it
		}
		repeats = func(j *job) bool { return j.repeatsWork() && j.missing() > j.next.removed }
	}
	if i := slices.IndexFunc(jobs, repeats); i >= 0 {
		return jobs[i]
	}
	return nil
}

// isLeftBehind reports whether the new tree neither has the job nor recreates it, as with a tolerated row of a reused step.
func (j *job) isLeftBehind() bool {
	top := j
	for top.next.action == omit && top.parent != nil {
		top = top.parent
	}
	return top != j && top.next.action != repeat
}

// warnOfStopped names the first job that runs although an operator stopped it, and those that were interrupted.
func (d *draft) warnOfStopped(ctx context.Context, decisions []standing.Decision) error {
	runs := func(id tree.ID) bool {
		j := byID(d.jobs, id)
		return j != nil && j.repeatsUnfinishedWork()
	}
	if i := slices.IndexFunc(decisions, func(made standing.Decision) bool { return !made.Withholds() && runs(made.Job) }); i >= 0 {
		d.out.warn(tree.FindingDecided, overrules+decisions[i].String())
	}
	interrupted, err := endstate.WarnOfInterrupted(ctx, d.db, d.tx, []tree.ID{d.jobs[0].ID}, func(id tree.ID, _ string) bool {
		return runs(id) && !byID(d.jobs, id).isLeftBehind()
	})
	d.out.warn(tree.FindingInterrupted, interrupted...)
	return err
}
