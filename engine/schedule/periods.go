package schedule

import (
	"context"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// Period is the record of one period of a schedule. It outlasts the history.
type Period = scheduletype.Period

// PeriodOptions selects periods.
type PeriodOptions struct {
	// Periods is a list of periods: values and inclusive ranges, as in "2026-03-02,2026-03-05..2026-03-07". If periods are times,
	// a date means that whole day in the schedule's zone. Empty selects all.
	Periods string
	// Missing selects only the missing periods.
	Missing bool
	// After continues a listing. It is what [Scheduler.Periods] returned with the previous page.
	After string
	// Limit is 1 to store.MaxPage. Zero means store.DefaultPage.
	Limit int
}

// Periods returns a schedule's periods, newest first, and the After of the next page, or "" if there is none.
// Errors: [ErrNotFound], [ErrInvalid].
func (s *Scheduler) Periods(ctx context.Context, name string, options PeriodOptions) ([]Period, string, error) {
	home, err := s.home(ctx)
	if err != nil {
		return nil, "", err
	}
	return rows.Periods(ctx, home.db, name, rows.PeriodOptions(options))
}

// GiveUpOptions selects the periods to give up. It needs Periods or Missing.
type GiveUpOptions struct {
	// Periods is a list, as in [PeriodOptions]. Those that are not missing are left as they are.
	Periods string
	// Missing selects all missing periods, unless Periods is set.
	Missing bool
	// MaxPeriods refuses to give up more than a dry run has counted. Zero means no limit.
	MaxPeriods int64
	// DryRun only counts, and needs no reason.
	DryRun bool
}

// GiveUpResult says which periods are given up.
type GiveUpResult struct {
	// Count is their number.
	Count int64
	// Periods lists them, as in [PeriodOptions].
	Periods string
	// FailedRuns are the roots of their dead and stalled runs, whose dead letters stay.
	FailedRuns []tree.ID
	// Pending lists the missing periods that are left out, because they are running or their ticks will still start.
	Pending string
}

// GiveUp records that missing periods need not be made up, for the required by.Reason. Backfills then leave such a period out,
// unless they name it alone. No job changes, and a run that completes later replaces the decision.
// Errors: [ErrNotFound], [ErrInvalid], [ErrConflict] if there are more than MaxPeriods.
func (s *Scheduler) GiveUp(ctx context.Context, name string, options GiveUpOptions, by By) (GiveUpResult, error) {
	home, err := s.home(ctx)
	if err != nil {
		return GiveUpResult{}, err
	}
	result, err := rows.GiveUp(ctx, home.db, name, rows.GiveUpOptions(options), by)
	return GiveUpResult(result), err
}
