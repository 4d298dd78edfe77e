package gate

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// findingOutdates is the code of the note that completed steps were built on work which the action changes.
const findingOutdates tree.FindingCode = "outdates"

func outdatesFinding(steps []tree.StepRef, which string) []tree.Finding {
	if len(steps) == 0 {
		return nil
	}
	return []tree.Finding{{
		Code: findingOutdates, Steps: steps[:min(len(steps), MaxReleases)], Count: len(steps),
		Text: "this outdates the steps that " + which + ": " + list(pgdb.Column(steps, tree.StepRef.String)),
	}}
}

// addOutdated names the steps that have gone on without a result which an operator now supplies.
func (r *reader) addOutdated(ctx context.Context, o *Outlook, completed []stepKey) error {
	byTree := map[tree.ID][]string{}
	for _, s := range completed {
		byTree[s.tree] = append(byTree[s.tree], s.name, "")
	}
	steps, err := standing.NewlyOutdated(ctx, r.db, r.tx, byTree)
	o.Findings = append(o.Findings, outdatesFinding(steps, "have completed without that result")...)
	return err
}

// outdatedByTrigger names the steps that were built on the run which a trigger replaces, and that it does not run again itself.
func (c *runCase) outdatedByTrigger(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) ([]tree.Finding, error) {
	replacesRun := c.Path == Trigger && c.Period.Kind != "" && c.record.Root != 0
	if !replacesRun || c.MaybeSame {
		return nil, nil
	}
	repeated := append(pgdb.Column(c.running(), func(s Step) string { return s.Name }), "")
	repeated = pgdb.Without(repeated, func(name string) bool { return slices.Contains(c.unchanged(), name) })
	steps, err := standing.NewlyOutdated(ctx, db, tx, map[tree.ID][]string{c.record.Root: repeated})
	steps = pgdb.Without(steps, func(s tree.StepRef) bool { return s.Tree == c.record.Root && slices.Contains(repeated, s.Step) })
	return outdatesFinding(steps, "were built on the earlier run of "+c.name()), err
}
