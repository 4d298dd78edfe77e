package engine

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func newTestContext() *attemptContext {
	return &attemptContext{shutdown: newShutdown(), job: &JobInfo{ID: 1}}
}

// TestAttemptContextEqualsStandardContexts applies every sequence of five events to an attemptContext and to the contexts
// that it stands for.
func TestAttemptContextEqualsStandardContexts(t *testing.T) {
	t.Parallel()
	events := []string{"timeout", "wait", "shutdown", "cancel", "return", "use", "cause"}
	synctest.Test(t, func(t *testing.T) {
		var extend func(sequence []string)
		extend = func(sequence []string) {
			if len(sequence) == 5 {
				compareContexts(t, append(sequence, "cause", "use"))
				return
			}
			for _, event := range events {
				extend(append(sequence, event))
			}
		}
		extend(nil)
	})
}

func compareContexts(t *testing.T, events []string) {
	t.Helper()
	const timeout = time.Minute
	got, timed := newTestContext(), false
	defer got.cancel(nil)
	worker, shutDown := context.WithCancelCause(context.Background())
	defer shutDown(nil)
	want, cancel := context.WithCancelCause(worker)
	defer cancel(nil)
	for i, event := range events {
		switch event {
		case "timeout":
			if !timed {
				var stop context.CancelFunc
				want, stop = context.WithTimeoutCause(want, timeout, ErrTimeout) //nolint:fatcontext // only once
				t.Cleanup(stop)
				got.startTimeout(timeout)
				timed = true
			}
		case "wait":
			<-time.After(timeout * 2 / 3)
			synctest.Wait()
		case "shutdown":
			shutDown(ErrShutdown)
			got.shutdown.begin()
		case "cancel": // as the test kit does; the deadline has the same cause, but another error
			cancel(ErrTimeout)
			got.cancel(ErrTimeout)
		case "return":
			cancel(nil)
			got.cancel(nil)
		case "use":
			require.Equal(t, observeContext(want), observeContext(got), "after %v", events[:i])
		case "cause":
			require.Equal(t, context.Cause(want), got.cause(), "after %v", events[:i])
		}
	}
}

// observeContext returns what a handler can learn from a context and from one derived from it.
func observeContext(ctx context.Context) []any {
	child, cancel := context.WithCancel(ctx)
	defer cancel()
	deadline, ok := ctx.Deadline()
	done := false
	select {
	case <-ctx.Done():
		done = true
	default:
	}
	return []any{deadline, ok, done, ctx.Err(), context.Cause(ctx), child.Err(), context.Cause(child)}
}

func TestAttemptContextEndsItsConcurrentUsers(t *testing.T) {
	t.Parallel()
	ctx := newTestContext()
	ctx.startTimeout(time.Hour)
	var users sync.WaitGroup
	causes := make([]error, 8)
	for i := range causes {
		users.Go(func() {
			child, cancel := context.WithCancel(ctx)
			defer cancel()
			<-child.Done()
			causes[i] = context.Cause(child)
		})
	}
	ctx.cancel(ErrClaimLost)
	users.Wait()
	for _, cause := range causes {
		require.Equal(t, ErrClaimLost, cause)
	}
}

func TestAttemptContextMakesNothingUntilItIsUsed(t *testing.T) {
	t.Parallel()
	ctx := newTestContext()
	ctx.startTimeout(time.Hour)
	require.Same(t, ctx.job, JobFrom(ctx))
	require.NoError(t, ctx.cause())
	ctx.cancel(nil)
	require.Nil(t, ctx.std.Load())
	require.Contains(t, fmt.Sprint(ctx), "WithDeadline")
	require.Nil(t, ctx.Value("other"))
	require.Same(t, ctx.job, JobFrom(context.WithoutCancel(ctx)))
}
