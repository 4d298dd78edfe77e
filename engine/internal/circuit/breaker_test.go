package circuit

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/store/storetype"
)

var errDown = errors.New("connection refused")

// circuitFixture is the circuits of a handler, on synctest's clock.
type circuitFixture struct {
	*Circuits
	t       *testing.T
	changes int
}

func withCircuits(t *testing.T, config Settings, f func(b *circuitFixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		config, errs := config.WithDefaults()
		require.Empty(t, errs)
		b := &circuitFixture{t: t}
		b.Circuits = newCircuits("mail", config, slog.New(slog.DiscardHandler), func() { b.changes++ })
		f(b)
	})
}

// advance moves the fake clock forward.
func (b *circuitFixture) advance(d time.Duration) { <-time.After(d) }

// admit expects that a job may run, and returns the function that reports its result.
func (b *circuitFixture) admit() func(error) {
	b.t.Helper()
	leave, delayed := b.Enter("", "default")
	require.Nil(b.t, delayed)
	return leave
}

// postponed expects that a job is postponed.
func (b *circuitFixture) postponed() *Postponed {
	b.t.Helper()
	_, delayed := b.Enter("", "default")
	require.NotNil(b.t, delayed)
	return delayed
}

// trip opens the circuit.
func (b *circuitFixture) trip() {
	b.t.Helper()
	for range b.config.Failures {
		b.admit()(errDown)
	}
	_ = b.postponed()
}

func TestCircuitOpensAfterEnoughFailuresInTheWindow(t *testing.T) {
	t.Parallel()
	withCircuits(t, Settings{Failures: 3, Within: 10 * time.Second}, func(b *circuitFixture) {
		for range 10 { // two in ten seconds, at most
			b.admit()(errDown)
			b.advance(5500 * time.Millisecond)
		}
		require.Empty(t, b.open())
		b.advance(10 * time.Second)
		require.Empty(t, b.open())
		require.Empty(t, b.byKey, "a circuit without recent failures is discarded")
		b.admit()(errDown)
		b.admit()(ErrNoVerdict)
		b.admit()(errDown)
		b.admit()(errDown)
		require.Equal(t, []lease.CircuitReport{{
			Name: "mail", State: storetype.CircuitOpen, For: DefaultCooldown, Queues: []string{"default"}, Error: "connection refused",
		}}, b.open())
		require.Equal(t, 1, b.changes)
	})
}

func TestFewFailuresAmongManySuccessesDoNotOpenACircuit(t *testing.T) {
	t.Parallel()
	withCircuits(t, Settings{Failures: 3, Share: 0.2}, func(b *circuitFixture) {
		for range 20 {
			b.admit()(errDown)
			for range 10 {
				b.admit()(nil)
			}
		}
		require.Empty(t, b.open())
		b.advance(DefaultWithin + 1)
		b.trip()
	})
}

// TestAttemptsLongerThanTheWindowOpenACircuit covers jobs whose timeout is longer than Within.
func TestAttemptsLongerThanTheWindowOpenACircuit(t *testing.T) {
	t.Parallel()
	withCircuits(t, Settings{Failures: 3, Within: time.Second}, func(b *circuitFixture) {
		hang := []func(error){b.admit(), b.admit(), b.admit()}
		b.advance(time.Minute)
		for _, leave := range hang {
			leave(errDown)
		}
		_ = b.postponed()
	})
}

func TestHalfOpenCircuitAdmitsOnlyItsProbes(t *testing.T) {
	t.Parallel()
	withCircuits(t, Settings{Probes: 2}, func(b *circuitFixture) {
		b.trip()
		b.advance(DefaultCooldown + 1)
		first, second := b.admit(), b.admit()
		soon := b.postponed()
		require.LessOrEqual(t, soon.MinDelay, DefaultCooldown/10, "the third job is postponed briefly")
		require.Equal(t, storetype.CircuitHalfOpen, b.open()[0].State)
		first(nil)
		_ = b.postponed()
		second(nil)
		require.Empty(t, b.open(), "both probes succeeded")

		b.trip()
		b.advance(DefaultCooldown + 1)
		first, second = b.admit(), b.admit()
		first(errDown)
		require.Equal(t, storetype.CircuitOpen, b.open()[0].State, "one failure is enough")
		b.advance(DefaultCooldown + 1)
		b.admit()(nil)
		second(nil)
		require.Equal(t, storetype.CircuitHalfOpen, b.open()[0].State, "a probe from an earlier cooldown does not count")
		b.admit()(nil)
		require.Empty(t, b.open())
	})
}

func TestIdleHalfOpenCircuitIsDiscarded(t *testing.T) {
	t.Parallel()
	withCircuits(t, Settings{Cooldown: time.Minute}, func(b *circuitFixture) {
		b.trip()
		for range 3 {
			b.advance(9 * time.Minute)
			require.Len(t, b.open(), 1)
			b.admit()(ErrNoVerdict)
		}
		b.advance(11 * time.Minute)
		require.Empty(t, b.open())
		require.Empty(t, b.byKey)
	})
}

func TestInconclusiveProbeReturnsItsPermit(t *testing.T) {
	t.Parallel()
	withCircuits(t, Settings{}, func(b *circuitFixture) {
		b.trip()
		b.advance(DefaultCooldown + 1)
		for range 3 {
			leave := b.admit()
			_ = b.postponed()
			leave(ErrNoVerdict)
		}
		hangs := b.admit()
		_ = b.postponed()
		b.advance(DefaultCooldown + 1)
		another := b.admit()
		_ = b.postponed()
		another(ErrNoVerdict)
		hangs(ErrNoVerdict)
		another = b.admit()
		_ = b.postponed() // the permit was returned only once
		hangs = another
		b.advance(DefaultCooldown + 1)
		b.admit()
		hangs(nil)
		require.Empty(t, b.open(), "a late success still counts")
	})
}

func TestAttemptsFromBeforeAStateChangeAreIgnored(t *testing.T) {
	t.Parallel()
	withCircuits(t, Settings{Failures: 1}, func(b *circuitFixture) {
		old := make([]func(error), 5) // started before any failure
		for i := range old {
			old[i] = b.admit()
		}
		b.trip()
		old[0](nil)
		old[1](errDown)
		b.advance(DefaultCooldown + 1)
		leave := b.admit()
		old[2](errDown)
		old[3](nil)
		require.Equal(t, storetype.CircuitHalfOpen, b.open()[0].State)
		leave(nil)
		require.Empty(t, b.open())
		require.Empty(t, b.byKey, "the circuit is discarded")
		old[4](errDown)
		require.Empty(t, b.open())
		b.trip()
	})
}

// TestPostponedJobsBecomeDueInOrderAtALimitedRate postpones 2,000 jobs each of the two times that a circuit opens.
func TestPostponedJobsBecomeDueInOrderAtALimitedRate(t *testing.T) {
	t.Parallel()
	withCircuits(t, Settings{Cooldown: time.Second}, func(b *circuitFixture) {
		b.trip()
		for round := range 2 {
			last := time.Duration(0)
			for i := range 2_000 {
				delayed := b.postponed()
				require.Equal(t, "mail", delayed.Circuit)
				require.LessOrEqual(t, delayed.MinDelay, time.Second)
				require.GreaterOrEqual(t, delayed.Delay, delayed.MinDelay)
				require.GreaterOrEqual(t, delayed.Delay, last+min(postponedSpacing, time.Duration(i)), "at most a thousand a second")
				last = delayed.Delay
			}
			require.Less(t, last, time.Duration(round+1)*2*time.Second+2200*time.Millisecond)
			b.advance(time.Second + 1)
			b.admit()(errDown)
		}
	})
}

func TestEachKeyHasItsOwnCircuit(t *testing.T) {
	t.Parallel()
	withCircuits(t, Settings{Failures: 1}, func(b *circuitFixture) {
		leave, _ := b.Enter("eu\x00", "a")
		leave(errDown)
		_, delayed := b.Enter("eu\x00", "b")
		require.NotNil(t, delayed)
		b.admit()(nil)
		require.Equal(t, "mail/eu␀", b.open()[0].Name)
		require.Equal(t, []string{"a", "b"}, b.open()[0].Queues)
	})
}
