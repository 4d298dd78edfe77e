package schedule

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/tree"
)

// Needs returns the needs that a schedule declares, and the needs of other schedules that name it. Errors: [ErrNotFound].
func (s *Scheduler) Needs(ctx context.Context, name string) (needs, neededBy []tree.ScheduleNeed, err error) {
	home, err := s.home(ctx)
	if err == nil {
		_, err = s.Get(ctx, name)
	}
	if err != nil {
		return nil, nil, err
	}
	return waits.Reader{DB: home.db}.Declared(ctx, name)
}
