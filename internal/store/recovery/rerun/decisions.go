package rerun

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// The gate reports every decision that a rerun overrules. This file has those for which a rerun does more: it refuses dismissed work,
// counts work by hand as once-only, and says who stopped a job even in a tree outside schedules.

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
		if d.goesBehind(made) {
			return d.refuseEarlierRun(ctx, made)
		}
	}
	if err := others.addDecided(d.jobs, decisions, d.out.Schedule != ""); err != nil || !isUnfinished {
		return err
	}
	return d.warnOfStopped(ctx, decisions)
}

// goesBehind reports whether the rerun would do work that an operator has settled in a later run, of which the old tree shows nothing.
func (d *draft) goesBehind(made standing.Decision) bool {
	isInLaterRun := made.Tree > d.jobs[0].ID && !made.Copied
	return isInLaterRun && made.Withholds() && !isCheckedAtStart(d.jobs[0], made)
}

// isCheckedAtStart reports whether a decision is the completion of a step that is once-only in this tree too. The check at the step's
// start finds that work done, whichever tree it is in.
func isCheckedAtStart(root *job, made standing.Decision) bool {
	isItsOnceOnlyStep := func(j *job) bool { return j.isOnce && j.stepName() == made.Step }
	return made.Kind == standing.CompletionByHand && slices.ContainsFunc(root.children, isItsOnceOnlyStep)
}

// addDecided looks for decided work that runs again although the old tree no longer shows it. It refuses such work if it was dismissed,
// and counts it as once-only if it was done by hand. Without a period there is no record of steps, so only a job's name can tell.
func (o *otherRuns) addDecided(jobs []*job, decisions []standing.Decision, hasPeriod bool) error {
	unskipped := those(jobs, (*job).endsSkip)
	for _, made := range decisions {
		if j := first(unskipped, func(j *job) bool { return made.Dismisses(j.Key, j.Kind) }); j != nil {
			return Refuse(deadletter.RefusedDismissed, "an operator dismissed work of the step %q in tree %d; skip that step again", j.Key, made.Tree)
		}
		if !made.Withholds() || !hasPeriod || isCheckedAtStart(jobs[0], made) {
			continue
		}
		switch j := mayRepeatUnseen(jobs, made); {
		case j == nil:
		case made.Kind == standing.Dismissal:
			return Refuse(deadletter.RefusedDismissed,
				"%v may repeat work that an operator dismissed in tree %d; skip that step, or trigger the period and allow decided", j, made.Tree)
		case !slices.ContainsFunc(o.done, func(done *job) bool { return done.ID == made.Job || (done.Kind == j.Kind && done.Key == j.Key) }):
			o.done = append(o.done, &job{Job: j.Job})
		}
	}
	return nil
}

func (j *job) repeatsUnfinishedWork() bool { return j.state != tree.Completed && j.repeatsWork() }

// refuseEarlierRun refuses to go back behind a decision in a later run. It suggests that run, unless that would be refused too.
func (d *draft) refuseEarlierRun(ctx context.Context, later standing.Decision) error {
	remedy := "rerun that tree instead"
	if _, err := prepare(ctx, d.db, d.tx, later.Tree, Options{FansOut: d.FansOut, AllowUndone: d.AllowUndone, DryRun: true}, d.asked); err != nil {
		refusal, refused := AsRefusal(later.Tree, err)
		if !refused {
			return err
		}
		remedy = refusal.Detail
	}
	return Refuse(deadletter.RefusedDismissed,
		"an operator has dismissed or completed job %d in tree %d, which supersedes this one; %s", later.Job, later.Tree, remedy)
}

// mayRepeatUnseen returns a job that may repeat decided work which the old tree does not show, or nil. Either the decided job was one
// of its children and has expired, or it is in another run, and the old tree skipped the step.
func mayRepeatUnseen(jobs []*job, made standing.Decision) *job {
	showsIt := func(j *job) bool { return j.end.IsDecision() && j.mustNotRun() == (made.Kind == standing.Dismissal) }
	switch {
	case made.Tree != jobs[0].ID:
		return first(jobs, func(j *job) bool { return j.endsSkip() && made.Covers(j.Key, period.Skipped) })
	case slices.ContainsFunc(jobs, showsIt):
		return nil
	}
	return first(jobs, (*job).repeatsLostChildren)
}

func (j *job) repeatsLostChildren() bool { return j.repeatsWork() && j.missing() > j.next.removed }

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
		d.warn(tree.FindingDecided, gate.FactsOf(decisions[i].Kind), "work that an operator stopped runs again: "+decisions[i].String())
	}
	interrupted, err := endstate.WarnOfInterrupted(ctx, d.db, d.tx, []tree.ID{d.jobs[0].ID}, func(id tree.ID, _ string) bool {
		return runs(id) && !byID(d.jobs, id).isLeftBehind()
	})
	d.warn(tree.FindingInterrupted, gate.Facts{}, interrupted...)
	return err
}
