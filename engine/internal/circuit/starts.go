package circuit

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/startgate"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

const (
	// A job that could not start waits for half as long as the fault has lasted, within these bounds.
	minStartDelay = 250 * time.Millisecond
	maxStartDelay = 10 * time.Second
	// A fault is lasting once it has had this many failures, over at least this time.
	lastingFailures = 3
	lastingTime     = 2 * time.Second
	// startFaultMemory is how long a fault is remembered after its last job was due. Another worker may have taken the jobs.
	startFaultMemory = 20 * time.Second
)

// startFaults holds the kinds whose latest job the worker could not start. A lasting fault is published as a half-open circuit.
// It needs no breaker, because a try costs no attempt.
type startFaults struct {
	mu     sync.Mutex // protects byKind and its values
	byKind map[string]*startFault
}

type startFault struct {
	first, latest time.Time // of its failures
	due           time.Time // of the job that was postponed last
	failures      int
	queues        []string
	cause         string
}

func (f *startFault) age() time.Duration { return f.latest.Sub(f.first) }

func (f *startFault) expired() bool { return time.Since(f.due) > startFaultMemory }

func (f *startFault) lasting() bool {
	return f.failures >= lastingFailures && f.age() >= lastingTime && !f.expired()
}

func startCircuit(kind string) string { return kind + " start" }

// StartFailed records that the worker could not start a job. It returns the job's delay, and whether the fault is lasting.
func (s *Set) StartFailed(kind, queue string, cause error) (_ Postponed, lasting bool) {
	s.starts.mu.Lock()
	defer s.starts.mu.Unlock()
	now := time.Now()
	f := s.starts.byKind[kind]
	if f == nil || f.expired() {
		f = &startFault{first: now, due: now}
		s.starts.byKind[kind] = f
	}
	published := f.lasting()
	f.latest = now
	f.failures++
	f.cause = tree.CleanText(cause.Error(), 500)
	if !slices.Contains(f.queues, queue) {
		f.queues = append(f.queues, queue)
	}
	least := min(max(f.age()/2, minStartDelay), maxStartDelay)
	delay := max(least, f.due.Sub(now)+postponedSpacing)
	f.due = now.Add(delay)
	if f.lasting() && !published {
		s.changed()
	}
	return Postponed{Circuit: startCircuit(kind), MinDelay: least, Delay: delay, Err: cause}, f.lasting()
}

// StartSucceeded ends the fault of a kind, if it has one.
func (s *Set) StartSucceeded(kind string) {
	s.starts.mu.Lock()
	defer s.starts.mu.Unlock()
	if f := s.starts.byKind[kind]; f != nil && f.lasting() {
		s.changed()
	}
	delete(s.starts.byKind, kind)
}

// StartErr returns a [*startgate.LastingError] for the fault that has lasted longest, or nil if none is lasting.
func (s *Set) StartErr() error {
	var err startgate.LastingError
	s.starts.eachLasting(func(kind string, f *startFault) {
		err.AllKinds = append(err.AllKinds, kind)
		if f.age() > err.For {
			err.Kind = kind
			err.For = f.age()
			err.Cause = f.cause
		}
	})
	if len(err.AllKinds) == 0 {
		return nil
	}
	return &err
}

func (s *startFaults) reports() (out []lease.CircuitReport) {
	s.eachLasting(func(kind string, f *startFault) {
		out = append(out, lease.CircuitReport{
			Name: startCircuit(kind), State: storetype.CircuitHalfOpen, Queues: slices.Clone(f.queues), Error: f.cause, CannotStart: kind,
		})
	})
	return out
}

func (s *startFaults) eachLasting(visit func(kind string, f *startFault)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, kind := range slices.Sorted(maps.Keys(s.byKind)) {
		if f := s.byKind[kind]; f.lasting() {
			visit(kind, f)
		}
	}
}
