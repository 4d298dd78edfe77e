package engine

import (
	"errors"
	"log/slog"
	"sync/atomic"

	"github.com/coppicehq/coppice/engine/internal/circuit"
	"github.com/coppicehq/coppice/engine/internal/holding"
)

// circuitSet holds the circuits of all of a worker's handlers.
type circuitSet struct {
	*circuit.Set
	byHandler atomic.Pointer[map[*handler]*circuit.Circuits]
}

func newCircuitSet(handlers handlerSet, logger *slog.Logger, publish func()) *circuitSet {
	s := &circuitSet{Set: circuit.NewSet(logger, publish)}
	s.reset(handlers)
	return s
}

// reset replaces all circuits with new ones for the handlers. An alias shares the circuits of its kind.
func (s *circuitSet) reset(handlers handlerSet) {
	s.Clear()
	byHandler := map[*handler]*circuit.Circuits{}
	add := func(byKind map[string]*handler, suffix string) {
		for _, h := range byKind {
			if h.options.circuit != nil && byHandler[h] == nil {
				byHandler[h] = s.Add(h.name+suffix, circuit.Settings(*h.options.circuit))
			}
		}
	}
	add(handlers.work, "")
	add(handlers.finalize, " finalizer")
	s.byHandler.Store(&byHandler)
}

// enter checks whether the job's circuit, if any, lets it run. If not, it returns the error that postpones it.
func (s *circuitSet) enter(a *jobAttempt) error {
	h := a.handler
	if h.options.circuit == nil {
		return nil
	}
	key := ""
	if h.circuitKey != nil {
		key = h.circuitKey(a.info, a.claim)
	}
	circuits := (*s.byHandler.Load())[h]
	if circuits == nil { // a reload has just replaced the handler
		return nil
	}
	leave, p := circuits.Enter(key, a.claim.Queue)
	if p != nil {
		return &controlError{action: actPostpone, circuit: p.Circuit, minDelay: p.MinDelay, delay: p.Delay, err: p.Err}
	}
	if m := a.batch; m != nil {
		m.circuitKey, a.leave = key, func() { leave(m.circuitCall.Merge(a.verdict(h.options.circuit.Counts))) }
		return nil
	}
	a.leave = func() { leave(a.verdict(h.options.circuit.Counts)) }
	return nil
}

// verdict returns what a finished attempt shows about the circuit's dependency: nil for a success, circuit.ErrNoVerdict if it
// is inconclusive, and another error for a failure.
func (a *jobAttempt) verdict(counts func(error) bool) (failed error) {
	c := controlOf(a.err)
	switch {
	case a.declined != holding.Ignore, a.skipped != "", c != nil && (c.action == actRelease || c.action == actPostpone):
		return circuit.ErrNoVerdict
	case a.err == nil:
		return nil
	case a.cause != nil && !errors.Is(a.cause, ErrTimeout): // a shutdown, a lost claim or a stop request
		return circuit.ErrNoVerdict
	case a.panicked:
	case c != nil && c.action == actCancel: // as with Fatal, the fault lies with the job
		return circuit.ErrNoVerdict
	case !Failed(a.err):
		return nil // the handler got far enough to decide, and recurring jobs always end in a Snooze
	case find[undecodableError](a.err) != nil, find[badResultError](a.err) != nil, find[badFanOutError](a.err) != nil:
		return circuit.ErrNoVerdict
	case counts == nil && c != nil && c.action == actFatal, counts == nil && find[containedError](a.err) != nil:
		return circuit.ErrNoVerdict
	}
	if counts != nil && !countsAsFailure(counts, a.err) {
		return circuit.ErrNoVerdict
	}
	return errors.New(errorText(a.err)) // the receiver walks the chain, and a user's chain may be endless
}

// countsAsFailure calls the user's Counts function and treats a panic as true. It runs after the attempt, where nothing else
// would recover the panic.
func countsAsFailure(counts func(error) bool, err error) (yes bool) {
	defer func() {
		if recover() != nil {
			yes = true
		}
	}()
	return counts(err)
}
