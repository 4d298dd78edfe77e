package schedule

import (
	"context"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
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
