package bulk

import (
	"context"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// Findings returns what the canary would do that its caller may not expect.
func (p *CanaryPlan) Findings() []tree.Finding {
	var found []tree.Finding
	if p.Jobs > 2*p.size { // a dead child with its dead parent is no surprise
		f := tree.Finding{Code: deadletter.FindingCanarySize, Count: p.Jobs}
		f.Text = fmt.Sprintf("the canary of %s restores %s jobs", human.Count(p.size), human.Count(p.Jobs))
		if p.JobsWithOnly < p.Jobs {
			f.Text += ", because a small tree returns all at once; taking single dead letters makes it " + human.Count(p.JobsWithOnly)
			f.Remedy.Options = []string{"only"}
		} else {
			f.Text += ", because a parent gets a few dead children back together"
		}
		found = append(found, f)
	}
	if len(p.Missed)+len(p.MissedKinds) == 0 {
		return found
	}
	text := fmt.Sprintf("the canary takes the oldest dead letters, and covers %s of %s",
		human.Count(p.Causes-len(p.Missed)), human.Plural(p.Causes, "cause"))
	if len(p.MissedKinds) > 0 {
		text += "; it misses " + human.Inflect(len(p.MissedKinds), "kind: ", "kinds: ") + human.OneLine(strings.Join(p.MissedKinds, ", "), 80)
	}
	return append(found, tree.Finding{Code: deadletter.FindingCanary, Count: len(p.Missed), Text: text})
}

// PlanOptions returns the options with which to plan a bulk retry.
func PlanOptions(p Spec) deadletter.RestoreOptions {
	return deadletter.Piecemeal(p.Options, partLimits(p.Pace, p.Canary))
}

// checkStrict keeps a strict retry from starting if its plan has a finding, or that of its canary.
func (p *Spec) checkStrict(ctx context.Context, db *pgdb.DB) (err error) {
	if !p.Options.Strict {
		return nil
	}
	o := PlanOptions(*p)
	o.Strict = false // the list is not complete yet
	var plan *deadletter.RestorePlan
	if len(p.IDs) > 0 {
		plan, err = deadletter.Preview(ctx, db, p.IDs, o)
	} else {
		plan, _, err = deadletter.PreviewMatching(ctx, db, p.Filter, o)
	}
	canary := &CanaryPlan{}
	if err == nil && p.Canary != nil {
		canary, err = PlanCanary(ctx, db, *p)
	}
	if err != nil {
		return err
	}
	return gate.Strict(true, append(plan.Findings(), canary.Findings()...), "")
}

// StrictRetryError returns a [*tree.StrictError] if a strict retry has ended without restoring all that it selected.
func StrictRetryError(b *Bulk) error {
	left := b.Left() + b.vanished() + b.Refused + b.Failed
	if !b.State.Ended() || left == 0 {
		return nil
	}
	return gate.Strict(b.Options.Strict, nil, fmt.Sprintf("%s of bulk operation %d", human.Plural(left, "dead letter"), b.ID))
}
