package schedule

import (
	"context"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/gate"
	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/standing"
)

// intent says what a backfill would do in a period that it runs.
func (c *candidate) intent(schedule string) gate.Intent {
	in := gate.Intent{Path: gate.Backfill, Tree: c.record.Root, Schedule: schedule, Period: c.Period, FromDefinition: true}
	for _, name := range c.skip {
		in.Steps = append(in.Steps, gate.Step{Name: name, Action: gate.Skip})
	}
	for _, s := range c.steps {
		if c.verdict == runRest && slices.Contains([]period.State{period.Completed, period.Skipped, period.Dismissed}, s.State) {
			in.Steps = append(in.Steps, gate.Step{Name: s.Name, Action: gate.Reuse})
		}
	}
	return in
}

// assess takes the periods that would run through the gate, together, and withholds those that must not.
func (r *backfillRules) assess(ctx context.Context, candidates ...*candidate) error {
	running := pgdb.Without(candidates, func(c *candidate) bool { return !c.verdict.runs() })
	assessed, err := gate.Assess(ctx, r.db, r.tx, pgdb.Column(running, func(c *candidate) gate.Intent { return c.intent(r.Name) })...)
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
func (r *backfillRules) assessTurn(ctx context.Context, c *candidate) error {
	b := r.state
	if !b.Plan.Strict && len(c.skipped()) == 0 {
		c.assessed = gate.Accepted(c.intent(r.Name))
		return nil
	}
	if err := r.assess(ctx, c); err != nil || !c.verdict.runs() {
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
func (c *candidate) isWithheldBy(d standing.Decision) bool {
	return d.Withholds() && slices.Contains(c.roots, d.Tree) && slices.ContainsFunc(c.skipped(), func(step string) bool {
		return d.Covers(step, period.Skipped) && !slices.Contains(c.skip, step)
	})
}

// undoFailedSQL selects the runs $1 whose undo job did not complete, which no skip makes safe. It uses period_runs_pkey, without locks.
const undoFailedSQL = `SELECT root_id FROM {s}.period_runs WHERE root_id = ANY ($1::bigint[]) AND undo_failed`

// avoidsDecisions reports whether a new run certainly leaves out all that an operator has settled in the current one. That takes more
// than the absence of a finding, since the step may have been renamed. It is certain only for a pipeline file, because any other root
// may do work of its own. Rows have no lasting records, so every step with rows must be skipped too.
func (r *backfillRules) avoidsDecisions(ctx context.Context, c *candidate) (bool, error) {
	if len(c.skip) == 0 || !strings.HasPrefix(r.Kind, params.RootKindPrefix) {
		return false, nil
	}
	if failed, err := r.db.QueryIDsTx(ctx, r.tx, undoFailedSQL, []int64{int64(c.record.Root)}); err != nil || len(failed) > 0 {
		return false, err
	}
	decisions, err := standing.ReadDecisions(ctx, r.db, r.tx, c.record.Root)
	toSkip := c.stepsThat(func(s period.Step) bool { return s.Children > 0 })
	lostRows := slices.ContainsFunc(c.steps, func(s period.Step) bool { return s.Children > 0 && s.State == period.Cancelled })
	for _, d := range decisions {
		isExpiredRow := d.Name == "" && lostRows
		if d.Withholds() && !isExpiredRow {
			toSkip = append(toSkip, d.Step)
		}
	}
	return !slices.ContainsFunc(toSkip, func(step string) bool { return !slices.Contains(c.skip, step) }), err
}
