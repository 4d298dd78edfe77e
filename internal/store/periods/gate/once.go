package gate

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/once"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// A once-only step is checked when its job starts, so no path leaves it out of its new tree. The gate asks that same check in advance, and
// says what will happen. A step that will not run is then no hazard: it overrules no decision, and repeats nothing.

// readOnce asks about the once-only steps that would run. It costs statements only for the intents that have some.
func (r *reader) readOnce(ctx context.Context) error {
	for _, c := range r.cases {
		steps := c.runningThat(func(step string) bool {
			return (c.isOnce(step) || c.schedule.onceRows[step] != "") && !c.asksToRepeat(step)
		})
		if len(steps) == 0 {
			continue
		}
		answers, err := once.Foresee(ctx, r.db, r.tx, c.prospect(steps))
		if err != nil {
			return err
		}
		for i, a := range answers {
			if !c.isOnce(steps[i]) { // only some steps of its rows are, so it runs
				a.Verdict = once.Run
			}
			if a.Verdict == once.Skip || (a.Verdict == once.Ask && !c.Path.isInPlace()) { // a retry restores only the jobs that it decides about
				c.actions[steps[i]] = Reuse
				if a.ResultLost {
					c.actions[steps[i]] = Expired
				}
				c.notRun = append(c.notRun, onceAnswer{steps[i], a})
			}
			c.onceRows = append(c.onceRows, onceAnswer{steps[i], a})
		}
	}
	return nil
}

// onceAnswer is what the check at its start would say of a step.
type onceAnswer struct {
	step string
	once.Answer
}

// isOnce reports whether a step is once-only. Adding the option to a definition protects the old trees too, but removing it leaves them
// as they are.
func (c *runCase) isOnce(step string) bool {
	return c.schedule.once[step] || (!c.FromDefinition && c.selected().step(step).Once)
}

// isStoppedByOnce reports whether the action starts a job for the step, which the check at its start will keep from running.
func (c *runCase) isStoppedByOnce(step string) bool {
	return slices.ContainsFunc(c.notRun, func(a onceAnswer) bool { return a.step == step })
}

// willAsk reports whether that check will make a dead letter of the job.
func (c *runCase) willAsk(step string) bool {
	return slices.ContainsFunc(c.notRun, func(a onceAnswer) bool { return a.step == step && a.Verdict == once.Ask })
}

// Changing returns those of the steps to run in a selected tree whose work will change, with "" for the run as a whole.
func (a Assessed) Changing(root tree.ID, steps []string) []string {
	steps = slices.Concat([]string{""}, steps)
	for i, in := range a.intents {
		if in.Tree == root {
			steps = pgdb.Without(steps, func(step string) bool { return slices.Contains(a.unchanged[i], step) })
		}
	}
	return steps
}

// unchanged lists the once-only steps that will not run. If no other does, the run of a pipeline file changes nothing either, because its
// root does no work.
func (c *runCase) unchanged() []string {
	steps := pgdb.Column(c.notRun, func(a onceAnswer) string { return a.step })
	if len(steps) > 0 && len(c.running()) == 0 && strings.HasPrefix(c.schedule.kind, params.RootKindPrefix) {
		return append(steps, "")
	}
	return steps
}

func (c *runCase) asksToRepeat(step string) bool {
	return slices.Contains(c.Repeat, step) || (step == "" && slices.Contains(c.Repeat, c.schedule.kind))
}

func (c *runCase) prospect(steps []string) once.Prospect {
	p := once.Prospect{Steps: steps, InPlace: c.Path.isInPlace()}
	if c.Tree != 0 && !c.FromDefinition {
		p.Tree = c.Tree
		return p
	}
	p.New = period.Run{Schedule: c.Schedule, Period: c.Period, Cause: string(c.Path)}
	p.New.Tick = c.schedule.now
	if c.schedule.cron != nil {
		values, _ := params.Resolve(c.schedule.params, c.Params, c.schedule.calendar().TimeOf(c.Params, c.schedule.now)) // the path has checked them
		p.Args, _ = json.Marshal(values)                                                                                 // strings always encode
	}
	return p
}

// onceOnly returns the findings about once-only work.
func (c *runCase) onceOnly() []tree.Finding {
	return slices.Concat(c.stepsNotRun(), c.rowsNotRun())
}

// findingOnceRows is the code of a step that runs again without the once-only steps of its rows.
const findingOnceRows tree.FindingCode = "once_only_rows"

// rowsNotRun says which steps have a row that will ask, or rows that will be skipped without their results.
func (c *runCase) rowsNotRun() (found []tree.Finding) {
	for _, a := range c.onceRows {
		steps := []string{a.step}
		if a.Rows.Undecided != 0 {
			found = append(found, c.finding(tree.FindingUndecided, c.selected(), steps, tree.Remedy{},
				"a row of %s may have happened in job %d, so it will wait as a dead letter for your decision", c.name(a.step), a.Rows.Undecided))
		}
		if a.Rows.Done != 0 && !c.isOnce(a.step) {
			found = append(found, c.finding(findingOnceRows, c.selected(), steps, tree.Remedy{},
				"the rows of %s will not repeat the once-only steps that they have completed, such as job %d", c.name(a.step), a.Rows.Done))
		}
		if a.Rows.ResultsLost && c.schedule.onceRows[a.step] == reserved.OnceRowsRead {
			found = append(found, c.judge(c.finding(tree.FindingAbsentInput, c.selected(), steps, tree.Remedy{},
				"the rows of %s would go on without the results of their once-only steps, which are not repeated (expired)", c.name(a.step)), Facts{}))
		} else if a.Rows.ResultsLost && a.Verdict == once.Run {
			found = append(found, c.finding(tree.FindingAbsentInput, c.selected(), steps, tree.Remedy{},
				"the result of %s would lack those of its rows that have completed, which are not repeated (expired)", c.name(a.step)))
		}
	}
	return found
}

// stepsNotRun says which steps will be skipped, and which will become dead letters.
func (c *runCase) stepsNotRun() []tree.Finding {
	return pgdb.Column(c.notRun, func(a onceAnswer) tree.Finding {
		code := tree.FindingOnceOnly
		text := "%s is once-only, and will not be repeated: %s"
		override := "; the option repeat overrides that"
		if a.ResultLost {
			text += `; its result has expired, so a step that names it in "if" is skipped`
		}
		if a.Verdict == once.Ask {
			code = tree.FindingUndecided
			text = "%s is once-only and may have happened, so it will wait as a dead letter for your decision: %s"
			override = "; the option repeat runs it, and the option skip leaves it out of this run without deciding"
		}
		if slices.Contains([]Path{Rerun, Downstream, Backfill}, c.Path) {
			text += override
		}
		return c.finding(code, c.selected(), []string{a.step}, tree.Remedy{}, text, c.name(a.step), a.Cause())
	})
}
