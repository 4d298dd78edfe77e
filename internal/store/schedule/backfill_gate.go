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
func (c *BackfillPeriod) intent(schedule string) gate.Intent {
	in := gate.Intent{Path: gate.Backfill, Tree: c.record.Root, Schedule: schedule, Period: c.Period, FromDefinition: true}
	for _, name := range c.Skip {
		in.Steps = append(in.Steps, gate.Step{Name: name, Action: gate.Skip})
	}
	for _, s := range c.steps {
		if c.Continues() && slices.Contains([]period.State{period.Completed, period.Skipped, period.Dismissed}, s.State) {
			in.Steps = append(in.Steps, gate.Step{Name: s.Name, Action: gate.Reuse})
		}
	}
	return in
}

// assess takes the periods that would run through the gate, together, and withholds those that must not.
func (r *backfillRules) assess(ctx context.Context, periods ...*BackfillPeriod) error {
	running := pgdb.Without(periods, func(c *BackfillPeriod) bool { return !c.Runs() })
	assessed, err := gate.Assess(ctx, r.db, r.tx, pgdb.Column(running, func(c *BackfillPeriod) gate.Intent {
		in := c.intent(r.Name)
		in.Repeat = SplitList(r.state.Repeat)
		return in
	})...)
	if err != nil {
		return err
	}
	for i, c := range running {
		c.assessed = assessed.Of(i)
		if slices.ContainsFunc(c.assessed.Overruled(), c.isWithheldBy) {
			c.verdict = leaveWithheld
		}
	}
	return nil
}

// assessTurn does that again at a period's turn, which may come days after the plan. Nobody is there to read a warning, so the facts
// are read only if they can leave the period out.
func (r *backfillRules) assessTurn(ctx context.Context, c *BackfillPeriod) error {
	b := r.state
	if !b.Plan.Strict && len(c.skipped()) == 0 {
		c.assessed = gate.Accepted(c.intent(r.Name))
		return nil
	}
	if err := r.assess(ctx, c); err != nil || !c.Runs() {
		return err
	}
	if found := c.assessed.Findings(); b.Plan.Strict && len(found) > 0 {
		c.verdict = leaveForFinding
		b.Warning = "the backfill is strict, and left out " + r.timeline().name(c.Period) + " for a finding with the code " + string(found[0].Code)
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

// checkInputs refuses a backfill if one of its steps would run without a result that it may read.
func (s *Selection) checkInputs() error {
	allow := s.state.Plan.Allow
	if err := allow.Check(); err != nil {
		return invalidf("%w", err)
	}
	for _, c := range s.Periods {
		if err := c.assessed.CheckInputs(allow); err != nil && c.Runs() {
			return conflictf("%w", err)
		}
	}
	return nil
}
