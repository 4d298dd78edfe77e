package schedule

import (
	"context"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// intent says what a backfill would do in a period that it runs.
func (r *backfillRules) intent(c *BackfillPeriod, turn *gate.Turn) gate.Intent {
	b := r.state
	in := gate.Intent{Path: gate.Backfill, Turn: turn, Tree: c.record.Root, Schedule: r.Name, Period: c.Period, FromDefinition: true, Repeat: SplitList(b.Repeat)}
	in.Asked = gate.Request{Allow: b.Plan.Allow, NamesRun: c.Named, NamesSchedule: true, FillsIn: !b.Rerun}
	for _, name := range c.Skip {
		in.Steps = append(in.Steps, gate.Step{Name: name, Action: gate.Skip})
	}
	for _, s := range c.steps {
		switch {
		case !c.Continues():
		case slices.Contains([]period.State{period.Completed, period.Skipped, period.Dismissed}, s.State):
			in.Steps = append(in.Steps, gate.Step{Name: s.Name, Action: gate.Reuse})
		case s.Children > 0 && !slices.Contains(c.Skip, s.Name):
			in.Steps = append(in.Steps, gate.Step{Name: s.Name, Action: gate.Run, Resumes: true})
		}
	}
	return in
}

// assess takes the periods that would run through the gate, together, and leaves out those that must not. The others may have counted on
// one of them to repeat an outdated step, so they then pass it again.
func (r *backfillRules) assess(ctx context.Context, turn *gate.Turn, periods ...*BackfillPeriod) error {
	running := pgdb.Without(periods, func(c *BackfillPeriod) bool { return !c.Runs() })
	assessed, err := gate.Assess(ctx, r.db, r.tx, pgdb.Column(running, func(c *BackfillPeriod) gate.Intent { return r.intent(c, turn) })...)
	if err != nil {
		return err
	}
	for i, c := range running {
		c.assessed = assessed.Of(i)
		switch {
		case slices.ContainsFunc(c.assessed.Overruled(), c.isWithheldBy):
			c.verdict = leaveWithheld
		case len(c.stops()) > 0 && !r.downstream: // a repair repeats more, and has its own plan judged
			c.verdict = leaveStopped
		}
	}
	if slices.ContainsFunc(running, func(c *BackfillPeriod) bool { return !c.Runs() }) {
		return r.assess(ctx, turn, running...)
	}
	return nil
}

func (c *BackfillPeriod) stops() []tree.Finding { return gate.Stopping(c.assessed.Findings()) }

// assessTurn does that again at a period's turn, which may come days after the plan.
func (r *backfillRules) assessTurn(ctx context.Context, c *BackfillPeriod) error {
	b := r.state
	if err := r.assess(ctx, &gate.Turn{}, c); err != nil {
		return err
	}
	name := r.timeline().name(c.Period)
	switch found := c.assessed.Findings(); {
	case c.verdict == leaveStopped:
		b.Warning = "the finding " + string(c.stops()[0].Code) + " has stopped " + name + " when it was to start; a dry run of that period shows it"
	case c.Runs() && gate.Strict(b.Plan.Strict, found, "") != nil:
		c.verdict = leaveForFinding
		b.Warning = "the backfill is strict, and left out " + name + " for a finding with the code " + string(found[0].Code)
	}
	return nil
}

// isWithheldBy reports whether a decision in an earlier run keeps the period out. It does if the current run has respected it, by
// skipping the step. If that run was to include the step, someone has chosen to overrule the decision, and the finding is enough.
func (c *BackfillPeriod) isWithheldBy(d standing.Decision) bool {
	return d.Withholds() && c.hasRun(d.Tree) && slices.ContainsFunc(c.skipped(), func(step string) bool {
		return d.Covers(step, period.Skipped) && !slices.Contains(c.Skip, step)
	})
}

// AllowOf returns the codes in [BackfillOptions.Allow].
func AllowOf(list string) tree.Allow {
	return pgdb.Column(SplitList(list), func(code string) tree.FindingCode { return tree.FindingCode(strings.TrimSpace(code)) })
}

// findings returns those of the periods that run, and the stops of the others.
func (s *Selection) findings() []tree.Finding {
	var all []tree.Finding
	for _, c := range s.Periods {
		if c.Runs() {
			all = append(all, c.assessed.Findings()...)
		} else if c.verdict == leaveStopped {
			all = append(all, c.stops()...)
		}
	}
	return gate.Merge(all)
}
