package schedule_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/tree"
)

func TestDueSchedulesAreHandledAtOnce(t *testing.T) { //nolint:tparallel // scenarios runs the subtests in order
	t.Parallel()
	scenarios(t, map[string]func(*fixture){"two inserts meet": func(f *fixture) {
		def := f.daily(schedule.Definition{Job: tree.New(note{})})
		for _, def.Name = range []string{"s", "t"} {
			_, err := f.Create(f.t.Context(), def, ann())
			require.NoError(f.t, err)
		}
		f.travel(f.on(1).Add(time.Second))
		meet, met := make(chan struct{}), make(chan error, 1)
		f.client.AddHooks(engine.Hooks{BeforeInsert: func(ctx context.Context, _ *engine.Insertion) (context.Context, error) {
			select {
			case meet <- struct{}{}:
			case <-meet:
			case <-ctx.Done():
			}
			select {
			case met <- ctx.Err():
			default:
			}
			return ctx, nil
		}})
		ctx, stop := context.WithCancel(f.t.Context())
		defer stop()
		ended := make(chan error, 1)
		go func() { ended <- f.Run(ctx) }()
		require.NoError(f.t, <-met)
		require.Eventually(f.t, func() bool { return len(f.insertedDays()) == 2 }, time.Minute, 5*time.Millisecond)
		stop()
		require.NoError(f.t, <-ended)
	}})
}

func TestASlowScheduleOccupiesOnlyItsOwnSlot(t *testing.T) { //nolint:tparallel // scenarios runs the subtests in order
	t.Parallel()
	scenarios(t, map[string]func(*fixture){"the first insert waits for the last": func(f *fixture) {
		const count = 9 // more than run at once
		def := f.daily(schedule.Definition{Job: tree.New(note{})})
		for n := range count {
			def.Name = strings.Repeat("s", n+1)
			_, err := f.Create(f.t.Context(), def, ann())
			require.NoError(f.t, err)
		}
		f.travel(f.on(1).Add(time.Second))
		var inserts atomic.Int32
		last, waited := make(chan struct{}), make(chan error, 1)
		f.client.AddHooks(engine.Hooks{BeforeInsert: func(ctx context.Context, _ *engine.Insertion) (context.Context, error) {
			switch inserts.Add(1) {
			case 1:
				select {
				case <-last:
				case <-ctx.Done():
				}
				waited <- ctx.Err()
			case count:
				close(last)
			}
			return ctx, nil
		}})
		ctx, stop := context.WithCancel(f.t.Context())
		defer stop()
		ended := make(chan error, 1)
		go func() { ended <- f.Run(ctx) }()
		require.NoError(f.t, <-waited)
		require.Eventually(f.t, func() bool { return len(f.insertedDays()) == count }, time.Minute, 5*time.Millisecond)
		stop()
		require.NoError(f.t, <-ended)
	}})
}
