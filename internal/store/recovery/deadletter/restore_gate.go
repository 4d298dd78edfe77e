package deadletter

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// A strict retry is checked three times. Its whole plan must have no finding, so that it changes nothing otherwise. Each scheduled run
// passes the gate again under its locks, because a bulk retry may reach it hours later. At the end, no entry may have been refused.

// admit comes before the first write of a restore. It returns the trees that no finding stops.
func (r *restorer) admit(ctx context.Context, states *stateCheck, rs *readSet, singles, roots []int64) (rest []int64, _ error) {
	outlook, err := states.judge(ctx, rs, singles)
	if err := cmp.Or(err, outlook.Admit(r.o.Strict)); err != nil {
		return nil, err
	}
	if len(outlook.Stopped) > 0 {
		return r.stopped.leaveOut(outlook, r.entries, roots)
	}
	r.out.outlook = outlook
	return roots, nil
}

// Piecemeal returns the options for the plan of a retry with a pace or a canary, which may restore a tree in several transactions.
func Piecemeal(o RestoreOptions, limits PartLimits) RestoreOptions {
	o.limits = limits
	return o
}

// Preview returns the whole plan of a retry by id. If the retry is strict and would fail, it also returns that error.
func Preview(ctx context.Context, db *pgdb.DB, ids []tree.ID, o RestoreOptions) (*RestorePlan, error) {
	return previewEdited(ctx, db, ids, o, func(tree.ID) string {
		if o.edit == nil {
			return ""
		}
		return o.edit.StepDone
	})
}

// previewEdited is [Preview] for a retry after an edit, which may mark a job's interrupted effect as done.
func previewEdited(ctx context.Context, db *pgdb.DB, ids []tree.ID, o RestoreOptions, stepDone func(tree.ID) string) (*RestorePlan, error) {
	plan, err := PlanRestore(ctx, db, ids, o)
	if err != nil {
		return nil, err
	}
	for _, h := range plan.HalfDone {
		if h.Step == stepDone(h.ID) {
			plan.sideEffects.MarkedDone++
		}
	}
	return plan, finishPreview(ctx, db, plan, byIDs(ids), o)
}

// PreviewMatching is [Preview] for a filter. It also counts the matches.
func PreviewMatching(ctx context.Context, db *pgdb.DB, f DeadFilter, o RestoreOptions) (*RestorePlan, int64, error) {
	plan, matched, err := PlanMatching(ctx, db, f, o)
	if err != nil {
		return nil, 0, err
	}
	return plan, matched, finishPreview(ctx, db, plan, f, o)
}

func finishPreview(ctx context.Context, db *pgdb.DB, plan *RestorePlan, f DeadFilter, o RestoreOptions) error {
	if err := addDifferences(ctx, db, plan, f, o); err != nil {
		return err
	}
	return gate.Strict(o.Strict, plan.Findings(), "")
}

// checkStrictTx is the first check in the caller's transaction. It omits the differences, which would need a second connection.
func checkStrictTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []tree.ID, o RestoreOptions) error {
	if !o.Strict {
		return nil
	}
	p := newPlanner(db, tx, o)
	if err := p.add(ctx, planBatch{ids: ids}); err != nil {
		return err
	}
	return gate.Strict(true, p.plan.Findings(), "")
}

// StrictOutcome is the last check. err is the error of an action that has changed some dead letters and refused others.
// An error with findings promises that nothing has changed, so a finding in a later transaction counts as work that is left out.
func StrictOutcome(strict bool, changed int, refused []Refusal, err error) error {
	found, isStrict := errors.AsType[*tree.StrictError](err)
	switch {
	case isStrict && changed > 0 && len(found.Findings) > 0:
		return gate.Strict(true, nil, DescribeLateFinding(found))
	case err != nil || len(refused) == 0:
		return err
	}
	return gate.Strict(strict, nil, human.Plural(len(refused), "dead letter")+"; "+refused[0].String())
}

// DescribeLateFinding says why a strict action stops halfway. It gives only the code, because its reader may be limited to some queues.
func DescribeLateFinding(e *tree.StrictError) string {
	return "the remaining dead letters, which now have the finding " + string(e.Findings[0].Code) + "; a dry run shows it"
}

// Findings returns what the retry has done that its caller may not expect. dlq.Retried says how that differs from the plan's list.
func (r *Restored) Findings() []tree.Finding {
	plan := WithResult(RestorePlan{sideEffects: SideEffects{Outlook: r.outlook}}, r)
	return plan.Findings()
}

// Releases returns up to 1,000 steps of other runs that waited for the restored jobs.
func (r *Restored) Releases() []tree.StepRef { return slices.Clone(r.outlook.Releases) }

// Releases returns up to 1,000 steps of other runs that wait for the jobs to be restored.
func (p *RestorePlan) Releases() []tree.StepRef { return slices.Clone(p.sideEffects.Outlook.Releases) }

// WithResult returns a plan with the actual counts and refusals.
func WithResult(p RestorePlan, got *Restored) RestorePlan {
	p.Restored = *got
	p.RefusedBy = map[RefusedBecause]int{}
	for _, r := range got.Refused {
		p.RefusedBy[r.Because]++
	}
	return p
}
