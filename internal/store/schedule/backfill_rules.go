package schedule

import (
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// verdict is what a backfill does with a period. Those that run it come first.
type verdict int

const (
	runWhole         verdict = iota // from the current definition
	runRest                         // its cancelled run continues in a new tree
	runLater                        // once a job that must not run beside it has ended
	leaveAlreadyRun                 // or running
	leaveGivenUp                    // and not named alone
	leaveWithheld                   // see SkipWithheld
	leaveToRetry                    // a retry of its dead letters can finish it
	leavePartlyDone                 // its run did some work, and cannot be continued
	leaveOutOfBounds                // of the schedule's start and end
	leaveStopped                    // by a finding
	leaveForFinding                 // that a strict backfill's plan did not have
)

// BackfillPeriod is a period that a backfill selects, with what is known of it.
type BackfillPeriod struct {
	period.Period
	Trees []tree.ID // the runs that a new one supersedes
	Skip  []string  // the steps that a new run leaves out
	Named bool      // the operator has named it alone, instead of in a range

	record    period.Record // its State is empty if there is none
	runs      []period.Run  // oldest first
	states    endstate.Tree // of its current run
	steps     []period.Step // likewise
	old       oldRun        // likewise
	overruled bool          // the operator wants it to run although it was given up

	verdict  verdict
	assessed gate.Assessed // if it runs
}

// oldRun is what the jobs of a period's current run show. Each fact costs a statement, so it is read only where it can matter.
type oldRun struct {
	retry     tree.ID   // the run that a retry can finish
	rest      Continued // whether a new tree can finish it
	losesSkip bool      // the definition no longer lets a run skip what it skipped, as after a step was renamed
	mayUndo   bool      // it is live, and has an undo job

	halfUndone bool // it is withheld for an undo that did not complete, rather than for an operator's decision

	// Skips can avoid these decisions only in a pipeline file, because any other root may do work of its own. No skip makes an
	// incomplete undo safe.
	decisions    []standing.Decision
	areAvoidable bool

	onceOnly []string // the once-only steps of the current definition
}

// Runs reports whether the period gets a new tree.
func (c *BackfillPeriod) Runs() bool { return c.verdict <= runLater }

// Continues reports whether that tree finishes a cancelled run, instead of starting from the current definition.
func (c *BackfillPeriod) Continues() bool { return c.verdict == runRest }

// StartsOver reports whether it gets a tree that does not.
func (c *BackfillPeriod) StartsOver() bool { return c.Runs() && !c.Continues() }

// IsStopped reports whether a finding leaves it out.
func (c *BackfillPeriod) IsStopped() bool { return c.verdict == leaveStopped }

// IsPartlyDone reports whether it is left out because its run did some work, and cannot be continued.
func (c *BackfillPeriod) IsPartlyDone() bool { return c.verdict == leavePartlyDone }

func (c *BackfillPeriod) hasRun(root tree.ID) bool {
	return slices.ContainsFunc(c.runs, func(r period.Run) bool { return r.Root == root })
}

func (c *BackfillPeriod) isGivenUp() bool { return !c.record.GivenUpAt.IsZero() }

func (c *BackfillPeriod) stepsThat(match func(period.Step) bool) (names []string) {
	for _, s := range c.steps {
		if match(s) {
			names = append(names, s.Name)
		}
	}
	return names
}

// skipped returns the steps that an operator left out of its current run.
func (c *BackfillPeriod) skipped() []string {
	return c.stepsThat(func(s period.Step) bool { return s.State == period.Skipped && s.ByOperator })
}

// isWanted reports whether a backfill's options ask for the period, given how its last run ended. A range of ticks asks only for those
// that never started. ranUnrecorded is for a period without a record.
func (c *BackfillPeriod) isWanted(b *backfillState, ranUnrecorded bool) bool {
	switch state := c.record.State; {
	case b.repeatsAll(), state == period.Skipped && c.record.Root == 0:
		return true
	case state == "":
		return !ranUnrecorded
	case state.Failed(), state == period.Cancelled, c.record.Missing && !state.Live():
		return b.Plan.ByPeriod
	}
	return false
}

func (b *backfillState) repeatsAll() bool { return b.Rerun && !b.Missing }

// verdictOnRepeat decides about a period whose run would be repeated from the start.
func (c *BackfillPeriod) verdictOnRepeat() verdict {
	switch {
	case c.record.Withheld && !c.hasOnlyCheckedDecisions() && !c.avoidsDecisions():
		return leaveWithheld
	case c.old.mayUndo:
		return runLater
	}
	return runWhole
}

// hasOnlyCheckedDecisions reports whether an operator has only said that once-only work has happened, which a new run skips by itself.
func (c *BackfillPeriod) hasOnlyCheckedDecisions() bool {
	settled := pgdb.Without(c.old.decisions, func(d standing.Decision) bool { return !d.Withholds() })
	return len(settled) > 0 && !slices.ContainsFunc(settled, func(d standing.Decision) bool { return !d.IsCheckedAtStart(c.old.onceOnly) })
}

// avoidsDecisions reports whether a new run certainly leaves out all that an operator has settled in the current one. That takes more
// than the absence of a finding, since the step may have been renamed. Rows have no lasting records, so every step with rows must be
// skipped too.
func (c *BackfillPeriod) avoidsDecisions() bool {
	toSkip := c.stepsThat(func(s period.Step) bool { return s.Children > 0 })
	lostRows := slices.ContainsFunc(c.steps, func(s period.Step) bool { return s.Children > 0 && s.State == period.Cancelled })
	for _, d := range c.old.decisions {
		isExpiredRow := d.Name == "" && lostRows
		if d.Withholds() && !isExpiredRow && !d.IsCheckedAtStart(c.old.onceOnly) {
			toSkip = append(toSkip, d.Step)
		}
	}
	return c.old.areAvoidable && !slices.ContainsFunc(toSkip, func(step string) bool { return !slices.Contains(c.Skip, step) })
}

// verdictOnUnfinished decides about a period whose run failed or was cancelled, when nobody has asked to repeat completed work.
func (c *BackfillPeriod) verdictOnUnfinished() verdict {
	hadOtherChildren := func(r period.Run) bool { return r.Root == c.record.Root && r.OtherChildren }
	didWork := func(s period.Step) bool {
		return s.State == period.Completed || (s.Children > s.FailedChildren && !s.ByOperator)
	}
	recordsWork := slices.ContainsFunc(c.runs, hadOtherChildren) || slices.ContainsFunc(c.steps, didWork)
	switch old := c.old; {
	case old.retry != 0 && c.isGivenUp(): // a retry by filter would leave it out too
		return leaveGivenUp
	case old.retry != 0:
		return leaveToRetry
	case old.losesSkip:
		return leavePartlyDone
	case old.rest.Possible:
		return runRest
	case c.record.Withheld && !c.hasOnlyCheckedDecisions():
		return leaveWithheld
	case old.rest.DidWork, recordsWork && !old.rest.IsStored:
		return leavePartlyDone
	}
	return runWhole
}
