package gate

import (
	"context"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// A load that runs without the result of its extract overwrites the day with nothing. So an action that would start such a step stops,
// unless its caller allows that. But many steps come after another only for the order, so a step that is known to have no result stops nothing.

// absentInputs finds the steps that would get no result from an input, or whose need has expired. The file itself allows the first
// after a false condition or the death of an optional step, so those do not count.
func (c *runCase) absentInputs() (found []tree.Finding) {
	own := c.selected()
	report := func(why string, facts Facts, match func(input string) bool) {
		if steps, inputs := c.inputsThat(match); len(steps) > 0 {
			found = append(found, c.judge(c.finding(tree.FindingAbsentInput, own, steps, tree.Remedy{},
				"%s would run without the result of %s (%s)", c.name(steps...), list(inputs), why), facts))
		}
	}
	report("skipped", Facts{}, func(input string) bool { return c.isSkipped(input) && !c.withoutResult[input] })
	report("skipped", Facts{NoResult: true}, func(input string) bool { return c.isSkipped(input) && c.withoutResult[input] })
	report("expired", Facts{}, c.hasExpired)
	report("its condition has expired", Facts{}, c.losesCondition)
	for _, s := range c.Steps { // one that asks runs if an operator says so, and the plan of that retry cannot see what has expired
		lost := pgdb.Without(s.Inputs, func(input string) bool { return !c.hasExpired(input) })
		if len(lost) > 0 && c.willAsk(s.Name) {
			found = append(found, c.judge(c.finding(tree.FindingAbsentInput, own, []string{s.Name}, tree.Remedy{},
				"%s would wait for your decision without the result of %s (expired)", c.name(s.Name), list(lost)), Facts{}))
		}
	}
	for _, s := range c.running() {
		// A step further down a branch has the branch's condition, although it does not name it.
		lost := pgdb.Without(c.schedule.conditions[s.Name], func(name string) bool { return !c.hasExpired(name) })
		if len(lost) > 0 && !slices.ContainsFunc(s.Inputs, func(input string) bool { return c.hasExpired(input) || c.losesCondition(input) }) {
			found = append(found, c.judge(c.finding(tree.FindingAbsentInput, own, []string{s.Name}, tree.Remedy{},
				"%s would be skipped, because the result of its condition %s has expired", c.name(s.Name), list(lost)), Facts{}))
		}
		if needed := c.expiredNeeds[s.Name]; len(needed) > 0 {
			f := c.finding(tree.FindingAbsentInput, own, []string{s.Name}, tree.Remedy{},
				"%s would wait until you repeat or waive what it needs, whose record has expired: %s", c.name(s.Name), list(pgdb.Column(needed, tree.StepRef.String)))
			f.Steps = append(f.Steps, needed...)
			found = append(found, f)
		}
	}
	return found
}

// isSkipped reports whether an operator leaves a step out of the new tree, or left it out of the selected one.
func (c *runCase) isSkipped(step string) bool {
	was := c.selected().step(step)
	wasSkipped := was.State == period.Skipped && was.ByOperator && !c.isStoppedByOnce(step) // which has a finding of its own
	return c.actions[step] == Skip || (c.actions[step] == Reuse && wasSkipped)
}

// hasExpired reports whether a once-only step will not be repeated, and all or part of its result is no longer stored.
func (c *runCase) hasExpired(step string) bool {
	lacksRows := func(a onceAnswer) bool { return a.step == step && a.Rows.ResultsLost && c.actions[step] == Run }
	return c.actions[step] == Expired || slices.ContainsFunc(c.onceRows, lacksRows)
}

// losesCondition reports whether a once-only step that does not run would cut off the steps after it. Its job is skipped if the result of its
// condition has expired, or if it follows such a job, and then passes on no result, even if its own is still stored.
func (c *runCase) losesCondition(step string) bool {
	i := slices.IndexFunc(c.Steps, func(s Step) bool { return s.Name == step })
	if i < 0 || !c.isStoppedByOnce(step) || c.hasExpired(step) {
		return false
	}
	return slices.ContainsFunc(c.schedule.conditions[step], c.hasExpired) || slices.ContainsFunc(c.Steps[i].Inputs, c.losesCondition)
}

// withoutResultSQL lists those of the steps $3 that are known to have no result, by their places in the arrays. What counts is the step's last
// completion in the runs $4 of its own period, or else those in the latest 50 runs of its schedule $1. A step that the selected tree $2 did without
// by itself, as after a false condition, has none either. It uses period_steps_pkey and period_runs_period.
const withoutResultSQL = `SELECT u.n - 1 FROM unnest($1::text[], $2::bigint[], $3::text[], $4::text[]) WITH ORDINALITY AS u(schedule, root, step, runs, n)
	WHERE coalesce(
		(SELECT NOT has_result FROM {s}.period_steps WHERE root_id = u.root AND name = u.step AND state = 'skipped' AND NOT by_operator LIMIT 1),
		(SELECT NOT has_result FROM {s}.period_steps WHERE root_id = ANY (string_to_array(u.runs, ' ')::bigint[]) AND name = u.step AND state = 'completed'
			ORDER BY root_id DESC LIMIT 1),
		(SELECT NOT bool_or(s.has_result) FROM (SELECT root_id FROM {s}.period_runs WHERE schedule = u.schedule AND starts_at IS NOT NULL
				ORDER BY starts_at DESC LIMIT 50) r
			CROSS JOIN LATERAL (SELECT has_result FROM {s}.period_steps WHERE root_id = r.root_id AND name = u.step AND state = 'completed' OFFSET 0) s))`

// readWithoutResult finds out which of the skipped inputs have no result anyway. It costs a statement only if there are some.
func (r *reader) readWithoutResult(ctx context.Context) error {
	type input struct {
		of   *runCase
		step string
	}
	var inputs []input
	for _, c := range r.cases {
		c.withoutResult = map[string]bool{}
		_, skipped := c.inputsThat(c.isSkipped)
		for _, step := range skipped {
			if c.schedule.optional[step] { // the file says that the others can do without it
				c.withoutResult[step] = true
			} else {
				inputs = append(inputs, input{c, step})
			}
		}
	}
	if len(inputs) == 0 {
		return nil
	}
	args := []any{
		pgdb.Column(inputs, func(in input) string { return in.of.Schedule }),
		pgdb.Column(inputs, func(in input) int64 { return int64(in.of.Tree) }),
		pgdb.Column(inputs, func(in input) string { return in.step }),
		pgdb.Column(inputs, func(in input) string { return in.of.rootsOfSameWork() }),
	}
	var i int
	return r.query(ctx, withoutResultSQL, args, []any{&i}, func() { inputs[i].of.withoutResult[inputs[i].step] = true })
}

// rootsOfSameWork lists the runs that are certainly the work of the intent, with spaces between them.
func (c *runCase) rootsOfSameWork() string {
	roots := pgdb.Column(pgdb.Without(c.runs, func(r *run) bool { return !c.isSameWork(r) }), func(r *run) string { return r.root.String() })
	return strings.Join(roots, " ")
}
