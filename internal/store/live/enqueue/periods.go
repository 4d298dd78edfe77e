package enqueue

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// periodRuns holds the trees of a plan that may be the work of periods or have needs, by the indexes of their roots.
type periodRuns map[int]period.Run

// findPeriodRuns finds the runs of pipeline files whose params name a period. It returns a plan in which their jobs name the
// schedule, which makes triggers follow them. Other plans cost no statement. A nil tx means none.
func findPeriodRuns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan) (_ *tree.Plan, runs periodRuns, _ error) {
	for i := 1; i < len(plan.Specs); i++ {
		root := &plan.Specs[i-1]
		if plan.Specs[i].Root != i-1 {
			continue
		}
		run, err := runOfInsert(ctx, db, tx, root)
		if err != nil {
			return nil, nil, wrapInsert(db, err)
		}
		switch step := firstWithNeeds(plan, i-1); {
		case step < 0 && run.Kind == "" && !run.MaybeSame:
			continue
		case run.Schedule == "" && root.Meta[reserved.Schedule] == "":
			return nil, nil, &tree.InvalidError{
				Path: plan.Path(step), Kind: plan.Specs[step].Kind, Field: "needs",
				Problem: "they apply to a period of a schedule, and this tree belongs to none; trigger its schedule instead",
			}
		}
		if runs == nil {
			runs = periodRuns{}
			plan = new(*plan)
			plan.Specs = slices.Clone(plan.Specs)
		}
		runs[i-1] = run
		for j := i - 1; run.Schedule != "" && j < len(plan.Specs) && plan.Specs[j].Root == i-1; j++ {
			meta := map[string]string{reserved.Schedule: run.Schedule}
			maps.Copy(meta, plan.Specs[j].Meta)
			plan.Specs[j].Meta = meta
		}
	}
	return plan, runs, nil
}

// isFileRun reports whether a root is that of a pipeline file, and no scheduler or local run inserts it.
func isFileRun(root *tree.Spec) bool {
	return strings.HasPrefix(root.Kind, params.RootKindPrefix) && root.Meta[reserved.Schedule] == "" && !strings.HasPrefix(root.Queue, jobsql.LocalRunPrefix)
}

// runOfInsert is [standing.OfInsert] for such a root.
func runOfInsert(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root *tree.Spec) (period.Run, error) {
	if !isFileRun(root) {
		return period.Run{}, nil
	}
	if tx == nil {
		tx = db.Autocommit()
	}
	return standing.OfInsert(ctx, db, tx, root)
}

// firstWithNeeds returns the index of the first step of a root that has needs, or -1.
func firstWithNeeds(plan *tree.Plan, root int) int {
	for i := root + 1; i < len(plan.Specs) && plan.Specs[i].Root == root; i++ {
		if s := &plan.Specs[i]; s.Blocked() && s.Meta[reserved.Needs] != "" {
			return i
		}
	}
	return -1
}

// record makes the runs that were inserted the current trees of their periods.
func (runs periodRuns) record(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, in *insertion) error {
	if len(runs) == 0 {
		return nil
	}
	if err := pgdb.Flush(ctx, tx); err != nil || in.refusal != nil {
		return err
	}
	for i, run := range runs {
		if in.out[i].Duplicate {
			continue
		}
		run.Root = in.out[i].ID
		var err error
		if run.Schedule != "" {
			err = gate.Accepted(gate.IntentOf(run)).Start(ctx, db, tx, run) // admit has assessed it
		} else { // a scheduler records its run itself; if the metadata was only copied from one, the steps must not wait forever
			err = needs.Check(ctx, db, tx, int64(run.Root))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
