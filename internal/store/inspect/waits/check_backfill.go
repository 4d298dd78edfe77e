package waits

import (
	"context"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/store/schedule"
)

// checkBackfills has the planner say which of the needed periods that were cancelled or undone a plain backfill would leave out, so
// that the advice is a command that works (rule 5 in package standing). The record alone does not show that: a run cannot continue
// once its jobs have expired, or its definition has gained a step. A plan costs several statements for each period, so it covers only
// the oldest ones of each schedule, as many as one command names.
func (r Reader) checkBackfills(ctx context.Context, unmet []unmetRow) {
	periods := map[string][]string{}
	for i := range unmet {
		u := &unmet[i]
		named := periods[u.Schedule]
		if len(named) < standing.MaxArguments && !slices.Contains(named, u.Period) && u.AdvisesBackfillOfRun() {
			periods[u.Schedule] = append(named, u.Period)
		}
	}
	continueRun := func(ctx context.Context, tx pgdb.Tx, c schedule.Continuation) (schedule.Continued, error) {
		return rerun.Continue(ctx, r.DB, tx, c)
	}
	for name, named := range periods {
		plan, err := schedule.SelectBackfill(ctx, r.DB, name, schedule.BackfillOptions{Periods: strings.Join(named, ","), DryRun: true}, continueRun)
		if err != nil { // the status must not fail with the plan, whose command will show the error
			continue
		}
		partlyDone, withheld := plan.RunsLeftOut()
		for i := range unmet {
			u := &unmet[i]
			u.PartlyDone = u.PartlyDone || slices.Contains(partlyDone, u.Tree)
			u.Withheld = u.Withheld || slices.Contains(withheld, u.Tree)
		}
	}
}
