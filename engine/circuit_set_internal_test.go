package engine

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/internal/circuit"
	"github.com/coppicehq/coppice/engine/internal/holding"
	"github.com/coppicehq/coppice/tree"
)

var errDown = errors.New("connection refused")

func TestAttemptVerdictForItsCircuit(t *testing.T) {
	t.Parallel()
	const success, inconclusive, failure = "well", "nothing", "against"
	exceptDown := func(err error) bool { return !errors.Is(err, errDown) }
	panics := func(error) bool { panic("no") }
	for i, c := range []*struct {
		a      jobAttempt
		counts func(error) bool
		want   string
	}{
		{jobAttempt{}, nil, success},
		{jobAttempt{cause: ErrShutdown}, nil, success},
		{jobAttempt{skipped: "overtaken"}, nil, inconclusive},
		{jobAttempt{declined: holding.Release}, nil, inconclusive},
		{jobAttempt{err: errDown}, nil, failure},
		{jobAttempt{err: RetryAfter(time.Second, errDown)}, nil, failure},
		{jobAttempt{err: errDown, panicked: true}, nil, failure},
		{jobAttempt{err: context.DeadlineExceeded, cause: ErrTimeout}, nil, failure},
		{jobAttempt{err: context.Canceled, cause: ErrShutdown}, nil, inconclusive},
		{jobAttempt{err: context.Canceled, cause: ErrClaimLost}, nil, inconclusive},
		{jobAttempt{err: context.Canceled, cause: &StopError{}}, nil, inconclusive},
		{jobAttempt{err: fmt.Errorf("charge: %w", Fatal(errDown))}, nil, inconclusive},
		{jobAttempt{err: Snooze(time.Second)}, nil, success},
		{jobAttempt{err: Cancel(errDown)}, nil, inconclusive},
		{jobAttempt{err: Cancel(errDown)}, func(error) bool { return true }, inconclusive},
		{jobAttempt{err: FanOut(tree.New(nil))}, nil, success},
		{jobAttempt{err: &undecodableError{errDown}}, nil, inconclusive},
		{jobAttempt{err: &badResultError{Err: errDown}}, nil, inconclusive},
		{jobAttempt{err: errDown}, exceptDown, inconclusive},
		{jobAttempt{err: Fatal(errors.New("poison"))}, exceptDown, failure},
		{jobAttempt{err: &undecodableError{errors.New("poison")}}, exceptDown, inconclusive},
		{jobAttempt{err: errDown}, panics, failure},
	} {
		got := failure
		switch err := c.a.verdict(c.counts); {
		case err == nil:
			got = success
		case errors.Is(err, circuit.ErrNoVerdict):
			got = inconclusive
		}
		require.Equal(t, c.want, got, "case %d: %v", i, c.a.err)
	}
}
