package enqueue

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// periodRuns holds the trees of a plan that are runs of periods, by the indexes of their roots.
type periodRuns map[int]period.Run

// findPeriodRuns finds the runs of pipeline files that have the params of a period. It returns a plan in which their jobs name the
// schedule, which makes triggers follow them. Other plans cost no statement. A nil tx means none.
func findPeriodRuns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan) (_ *tree.Plan, runs periodRuns, _ error) {
	for i := 1; i < len(plan.Specs); i++ {
		root := &plan.Specs[i-1]
		if plan.Specs[i].Root != i-1 || !strings.HasPrefix(root.Kind, params.RootKindPrefix) || root.Meta[reserved.Schedule] != "" ||
			strings.HasPrefix(root.Queue, jobsql.LocalRunPrefix) {
			continue
		}
		if tx == nil {
			tx = db.Autocommit()
		}
		run, err := period.OfInsert(ctx, db, tx, root)
		if err != nil {
			return nil, nil, wrapInsert(db, err)
		}
		if run.Schedule == "" {
			continue
		}
		if runs == nil {
			runs = periodRuns{}
			plan = new(*plan)
			plan.Specs = slices.Clone(plan.Specs)
		}
		runs[i-1] = run
		for j := i - 1; j < len(plan.Specs) && plan.Specs[j].Root == i-1; j++ {
			meta := map[string]string{reserved.Schedule: run.Schedule}
			maps.Copy(meta, plan.Specs[j].Meta)
			plan.Specs[j].Meta = meta
		}
	}
	return plan, runs, nil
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
		if err := period.Start(ctx, db, tx, run); err != nil {
			return err
		}
	}
	return nil
}
