package schedule

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
)

// startupHandle keeps the embedded field of [Scheduler] unexported.
type startupHandle = bridge.SchedulerHandle

// startup starts a scheduler for packages service and enginetest.
type startup struct{ s *Scheduler }

// Begin implements [bridge.Scheduler].
func (u startup) Begin() { u.s.runner.Declared.Begin(time.Now()) }

// Declare implements [bridge.Scheduler].
func (u startup) Declare(ctx context.Context) error {
	u.Begin()
	declared := u.s.runner.Declared
	if len(declared.Schedules) == 0 {
		return nil
	}
	home, err := cluster.Home(ctx, u.s.db)
	if err != nil {
		return err
	}
	if err := home.Ping(ctx); err != nil {
		return home.Wrap(err)
	}
	if err := home.DB.CheckSchema(ctx); err != nil {
		return home.Wrap(err)
	}
	refused, err := declared.Declare(ctx, home.DB, false)
	refused = slices.DeleteFunc(refused, func(err error) bool { return errors.Is(err, ErrConflict) })
	return home.Wrap(errors.Join(append(refused, err)...))
}

// RunOnStart implements [bridge.Scheduler].
func (u startup) RunOnStart(ctx context.Context) error {
	var errs []error
	for _, name := range u.s.runner.Declared.PendingStarts() {
		home, err := u.s.home(ctx)
		if err == nil {
			_, err = home.step(ctx, name, true)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
