package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

var errDown = errors.New("connection refused")

// board is the circuits of a handler, in a test's own time.
type board struct {
	*circuits
	t     *testing.T
	turns int
}

func inItsTime(t *testing.T, config CircuitConfig, f func(b *board)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		config, wrong := config.withDefaults()
		require.Empty(t, wrong)
		b := &board{t: t}
		b.circuits = newCircuits("mail", config, slog.New(slog.DiscardHandler), func() { b.turns++ })
		f(b)
	})
}

// pass lets so much time go by, which is over at once.
func (b *board) pass(d time.Duration) { <-time.After(d) }

// in lets a job in and answers how to report.
func (b *board) in() func(error) {
	b.t.Helper()
	leave, off := b.enter("", "default")
	require.NoError(b.t, off)
	return leave
}

// off expects that a job is put off, and answers how.
func (b *board) off() control {
	b.t.Helper()
	_, off := b.enter("", "default")
	require.Error(b.t, off)
	return *findControl(off)
}

// trip opens the circuit.
func (b *board) trip() {
	b.t.Helper()
	for range b.config.Failures {
		b.in()(errDown)
	}
	_ = b.off()
}

func TestACircuitOpensAfterSoManyFailuresWithinItsTime(t *testing.T) {
	t.Parallel()
	inItsTime(t, CircuitConfig{Failures: 3, Within: 10 * time.Second}, func(b *board) {
		for range 10 { // two in ten seconds, at most
			b.in()(errDown)
			b.pass(5500 * time.Millisecond)
		}
		require.Empty(t, b.open())
		b.pass(10 * time.Second)
		require.Empty(t, b.open())
		require.Empty(t, b.byKey, "what goes well again is forgotten")
		b.in()(errDown)
		b.in()(errNoVerdict)
		b.in()(errDown)
		b.in()(errDown)
		require.Equal(t, []store.CircuitReport{{
			Name: "mail", State: store.CircuitOpen, For: DefaultCircuitCooldown, Queues: []string{"default"}, Error: "connection refused",
		}}, b.open())
		require.Equal(t, 1, b.turns)
	})
}

func TestFailuresAmongManyJobsThatGoWellOpenNoCircuit(t *testing.T) {
	t.Parallel()
	inItsTime(t, CircuitConfig{Failures: 3, Share: 0.2}, func(b *board) {
		for range 20 {
			b.in()(errDown)
			for range 10 {
				b.in()(nil)
			}
		}
		require.Empty(t, b.open())
		b.pass(DefaultCircuitWithin + 1)
		b.trip()
	})
}

// TestAttemptsThatHangForLongerThanTheTimeOpenACircuitToo is about jobs whose timeout is longer than Within.
func TestAttemptsThatHangForLongerThanTheTimeOpenACircuitToo(t *testing.T) {
	t.Parallel()
	inItsTime(t, CircuitConfig{Failures: 3, Within: time.Second}, func(b *board) {
		hang := []func(error){b.in(), b.in(), b.in()}
		b.pass(time.Minute)
		for _, leave := range hang {
			leave(errDown)
		}
		_ = b.off()
	})
}

func TestAHalfOpenCircuitLetsSoManyJobsTry(t *testing.T) {
	t.Parallel()
	inItsTime(t, CircuitConfig{Probes: 2}, func(b *board) {
		b.trip()
		b.pass(DefaultCircuitCooldown + 1)
		first, second := b.in(), b.in()
		soon := b.off()
		require.LessOrEqual(t, soon.minDelay, DefaultCircuitCooldown/10, "the third waits for them, not for long")
		require.Equal(t, store.CircuitHalfOpen, b.open()[0].State)
		first(nil)
		_ = b.off()
		second(nil)
		require.Empty(t, b.open(), "both went well")

		b.trip()
		b.pass(DefaultCircuitCooldown + 1)
		first, second = b.in(), b.in()
		first(errDown)
		require.Equal(t, store.CircuitOpen, b.open()[0].State, "one failure is enough")
		b.pass(DefaultCircuitCooldown + 1)
		b.in()(nil)
		second(nil)
		require.Equal(t, store.CircuitHalfOpen, b.open()[0].State, "it tried another time")
		b.in()(nil)
		require.Empty(t, b.open())
	})
}

func TestAHalfOpenCircuitWithoutJobsIsForgotten(t *testing.T) {
	t.Parallel()
	inItsTime(t, CircuitConfig{Cooldown: time.Minute}, func(b *board) {
		b.trip()
		for range 3 {
			b.pass(9 * time.Minute)
			require.Len(t, b.open(), 1)
			b.in()(errNoVerdict)
		}
		b.pass(11 * time.Minute)
		require.Empty(t, b.open())
		require.Empty(t, b.byKey)
	})
}

func TestATryThatSaysNothingIsGivenBack(t *testing.T) {
	t.Parallel()
	inItsTime(t, CircuitConfig{}, func(b *board) {
		b.trip()
		b.pass(DefaultCircuitCooldown + 1)
		for range 3 {
			leave := b.in()
			_ = b.off()
			leave(errNoVerdict)
		}
		hangs := b.in()
		_ = b.off()
		b.pass(DefaultCircuitCooldown + 1)
		another := b.in()
		_ = b.off()
		another(errNoVerdict)
		hangs(errNoVerdict)
		another = b.in()
		_ = b.off() // it was given back once
		hangs = another
		b.pass(DefaultCircuitCooldown + 1)
		b.in()
		hangs(nil)
		require.Empty(t, b.open(), "it has gone well, if late")
	})
}

func TestWhatBeganBeforeACircuitTurnedSaysNothing(t *testing.T) {
	t.Parallel()
	inItsTime(t, CircuitConfig{Failures: 1}, func(b *board) {
		old := make([]func(error), 5) // none had failed then
		for i := range old {
			old[i] = b.in()
		}
		b.trip()
		old[0](nil)
		old[1](errDown)
		b.pass(DefaultCircuitCooldown + 1)
		leave := b.in()
		old[2](errDown)
		old[3](nil)
		require.Equal(t, store.CircuitHalfOpen, b.open()[0].State)
		leave(nil)
		require.Empty(t, b.open())
		require.Empty(t, b.byKey, "it is forgotten")
		old[4](errDown)
		require.Empty(t, b.open())
		b.trip()
	})
}

// TestWhatIsPutOffComesBackInLine looks at two thousand jobs of a circuit that opens, and opens again.
func TestWhatIsPutOffComesBackInLine(t *testing.T) {
	t.Parallel()
	inItsTime(t, CircuitConfig{Cooldown: time.Second}, func(b *board) {
		b.trip()
		for round := range 2 {
			last := time.Duration(0)
			for i := range 2_000 {
				off := b.off()
				require.Equal(t, "mail", off.circuit)
				require.LessOrEqual(t, off.minDelay, time.Second)
				require.GreaterOrEqual(t, off.delay, off.minDelay)
				require.GreaterOrEqual(t, off.delay, last+min(postponedSpacing, time.Duration(i)), "at most a thousand a second")
				last = off.delay
			}
			require.Less(t, last, time.Duration(round+1)*2*time.Second+2200*time.Millisecond)
			b.pass(time.Second + 1)
			b.in()(errDown)
		}
	})
}

func TestKeysHaveCircuitsOfTheirOwn(t *testing.T) {
	t.Parallel()
	inItsTime(t, CircuitConfig{Failures: 1}, func(b *board) {
		leave, _ := b.enter("eu\x00", "a")
		leave(errDown)
		_, off := b.enter("eu\x00", "b")
		require.Error(t, off)
		b.in()(nil)
		require.Equal(t, "mail/eu␀", b.open()[0].Name)
		require.Equal(t, []string{"a", "b"}, b.open()[0].Queues)
	})
}

func TestWhatAnAttemptSaysOfItsCircuit(t *testing.T) {
	t.Parallel()
	const well, nothing, against = "well", "nothing", "against"
	picky := func(err error) bool { return !errors.Is(err, errDown) }
	bomb := func(error) bool { panic("no") }
	for i, c := range []struct {
		a      attempt
		counts func(error) bool
		want   string
	}{
		{attempt{}, nil, well},
		{attempt{cause: ErrShutdown}, nil, well},
		{attempt{skipped: "overtaken"}, nil, nothing},
		{attempt{declined: claimRelease}, nil, nothing},
		{attempt{err: errDown}, nil, against},
		{attempt{err: RetryAfter(time.Second, errDown)}, nil, against},
		{attempt{err: errDown, panicked: true}, nil, against},
		{attempt{err: context.DeadlineExceeded, cause: ErrTimeout}, nil, against},
		{attempt{err: context.Canceled, cause: ErrShutdown}, nil, nothing},
		{attempt{err: context.Canceled, cause: ErrClaimLost}, nil, nothing},
		{attempt{err: context.Canceled, cause: &StopError{}}, nil, nothing},
		{attempt{err: fmt.Errorf("charge: %w", Fatal(errDown))}, nil, nothing},
		{attempt{err: Snooze(time.Second)}, nil, well},
		{attempt{err: Cancel(errDown)}, nil, nothing},
		{attempt{err: Cancel(errDown)}, func(error) bool { return true }, nothing},
		{attempt{err: FanOut(tree.New(nil))}, nil, well},
		{attempt{err: &undecodableError{errDown}}, nil, nothing},
		{attempt{err: &badResultError{errDown}}, nil, nothing},
		{attempt{err: errDown}, picky, nothing},
		{attempt{err: Fatal(errors.New("poison"))}, picky, against},
		{attempt{err: &undecodableError{errors.New("poison")}}, picky, nothing},
		{attempt{err: errDown}, bomb, against},
	} {
		got := against
		switch err := c.a.verdict(c.counts); {
		case err == nil:
			got = well
		case errors.Is(err, errNoVerdict):
			got = nothing
		}
		require.Equal(t, c.want, got, "case %d: %v", i, c.a.err)
	}
}
