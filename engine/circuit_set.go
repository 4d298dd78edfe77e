package engine

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/internal/store/lease"
)

// maxOpenCircuits limits the number of circuits that a worker publishes with a heartbeat.
const maxOpenCircuits = 100

// circuitSet holds the circuits of all of a worker's handlers.
type circuitSet struct {
	byHandler map[*handler]*circuits
	publish   func()      // requests an early heartbeat
	scheduled atomic.Bool // publish will be called
}

// newCircuitSet creates the circuits of the handlers. An alias shares the circuits of its kind.
func newCircuitSet(handlers handlerSet, logger *slog.Logger, publish func()) *circuitSet {
	s := &circuitSet{byHandler: map[*handler]*circuits{}, publish: publish}
	add := func(byKind map[string]*handler, suffix string) {
		for _, h := range byKind {
			if h.options.circuit != nil && s.byHandler[h] == nil {
				s.byHandler[h] = newCircuits(h.name+suffix, *h.options.circuit, logger, s.changed)
			}
		}
	}
	add(handlers.work, "")
	add(handlers.finalize, " finalizer")
	return s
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
	leave, err := s.byHandler[h].enter(key, a.claim.Queue)
	if err == nil {
		a.leave = func() { leave(a.verdict(h.options.circuit.Counts)) }
	}
	return err
}

// changed schedules an early heartbeat to publish the circuits' states. Changes within a second share one.
func (s *circuitSet) changed() {
	if s.scheduled.Swap(true) {
		return
	}
	time.AfterFunc(time.Second, func() {
		s.scheduled.Store(false)
		s.publish()
	})
}

// open returns the circuits that are not closed. They are published with every heartbeat.
func (s *circuitSet) open() []lease.CircuitReport {
	var out []lease.CircuitReport
	for _, c := range s.byHandler {
		out = append(out, c.open()...)
	}
	slices.SortFunc(out, func(a, b lease.CircuitReport) int { return strings.Compare(a.Name, b.Name) })
	return out[:min(len(out), maxOpenCircuits)]
}

// verdict returns what a finished attempt shows about the circuit's dependency: nil for a success, errNoVerdict if it
// is inconclusive, and another error for a failure.
func (a *jobAttempt) verdict(counts func(error) bool) (failed error) {
	c := find[controlError](a.err)
	switch {
	case a.declined != claimIgnore, a.skipped != "":
		return errNoVerdict
	case a.err == nil:
		return nil
	case a.cause != nil && !errors.Is(a.cause, ErrTimeout): // a shutdown, a lost claim or a stop request
		return errNoVerdict
	case a.panicked:
	case c != nil && c.action == actCancel: // as with Fatal, the fault lies with the job
		return errNoVerdict
	case !Failed(a.err):
		return nil // the handler got far enough to decide, and recurring jobs always end in a Snooze
	case find[undecodableError](a.err) != nil, find[badResultError](a.err) != nil, find[badFanOutError](a.err) != nil:
		return errNoVerdict
	case counts == nil && c != nil && c.action == actFatal:
		return errNoVerdict
	}
	if counts != nil && !countsAsFailure(counts, a.err) {
		return errNoVerdict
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

// errNoVerdict is reported for an attempt that counts neither as a success nor as a failure.
var errNoVerdict = errors.New("coppice: no verdict")
