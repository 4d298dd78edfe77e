package circuit

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/sony/gobreaker/v2"

	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

const (
	// postponedSpacing spaces out the jobs that an open circuit has postponed. At most 1,000 become due per second, so that
	// they do not overwhelm a dependency that has just recovered.
	postponedSpacing = time.Millisecond
	// idleCooldowns is how many cooldowns a half-open circuit waits for a job before it is discarded, since its key may
	// never be used again.
	idleCooldowns = 10
)

// ErrNoVerdict is reported for an attempt that counts neither as a success nor as a failure.
var ErrNoVerdict = errors.New("coppice: no verdict")

// Postponed says why a job may not run, and for how long.
type Postponed struct {
	Circuit  string
	MinDelay time.Duration // until the circuit may admit a job
	Delay    time.Duration // until this job's turn
	Err      error
}

// Circuits holds the circuits of one handler in one worker, by key. Only keys that have failed recently have a circuit,
// so healthy jobs cost only a lookup in an empty map.
type Circuits struct {
	name     string // the kind
	config   Settings
	logger   *slog.Logger
	onChange func() // called when a circuit changes state; must not block

	mu        sync.RWMutex // protects following fields
	byKey     map[string]*circuit
	discarded int // number of discarded circuits that had opened
}

// circuit is a circuit breaker, with the time until which it is open and the due time of the next postponed job.
type circuit struct {
	name    string
	breaker *gobreaker.TwoStepCircuitBreaker[struct{}]

	mu      sync.Mutex // protects following fields; the breaker's callback locks it, so unlock before breaker calls
	changes int        // number of state changes
	until   time.Time  // end of the cooldown
	next    time.Time  // earliest due time of the next postponed job
	probed  time.Time  // when the newest probe began
	queues  []string   // queues of the jobs that failed or were postponed
	err     string     // text of the latest failure
}

func newCircuits(name string, config Settings, logger *slog.Logger, onChange func()) *Circuits {
	return &Circuits{name: name, config: config, logger: logger, onChange: onChange, byKey: map[string]*circuit{}}
}

func (s *Circuits) find(key string) (c *circuit, discarded int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.byKey[key], s.discarded
}

func (s *Circuits) findOrCreate(key string) *circuit {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.byKey[key]
	if c == nil {
		c = &circuit{name: s.name}
		if key != "" {
			c.name += "/" + tree.CleanText(key, tree.MaxKeyBytes)
		}
		c.breaker = gobreaker.NewTwoStepCircuitBreaker[struct{}](gobreaker.Settings{
			MaxRequests: uint32(s.config.Probes), Timeout: s.config.Cooldown, Interval: s.config.Within, BucketPeriod: s.config.Within / 10,
			IsExcluded:    func(err error) bool { return errors.Is(err, ErrNoVerdict) },
			ReadyToTrip:   s.shouldTrip,
			OnStateChange: func(_ string, from, to gobreaker.State) { s.recordChange(c, from, to) },
		})
		s.byKey[key] = c
	}
	return c
}

func (s *Circuits) shouldTrip(n gobreaker.Counts) bool {
	ended := float64(n.TotalFailures + n.TotalSuccesses)
	return int(n.TotalFailures) >= s.config.Failures && float64(n.TotalFailures) >= s.config.Share*ended
}

// recordChange records a state change. The breaker calls it while holding its own lock.
func (s *Circuits) recordChange(c *circuit, from, to gobreaker.State) {
	c.mu.Lock()
	c.changes++
	err := c.err
	switch to {
	case gobreaker.StateOpen:
		c.until = time.Now().Add(s.config.Cooldown)
	case gobreaker.StateClosed:
		c.next, c.queues, c.err = time.Time{}, nil, ""
	case gobreaker.StateHalfOpen:
	}
	c.mu.Unlock()
	switch {
	case from == gobreaker.StateClosed:
		s.logger.Warn("coppice: a circuit is open; its jobs are postponed", "circuit", c.name, "for", s.config.Cooldown, "error", err)
	case to == gobreaker.StateClosed:
		s.logger.Info("coppice: a circuit is closed again", "circuit", c.name)
	}
	s.onChange()
}

// Enter decides whether a job may run. If so it returns a function that must be called once with the
// attempt's result: nil, its error, or ErrNoVerdict. Otherwise the job must be postponed.
func (s *Circuits) Enter(key, queue string) (leave func(error), postponed *Postponed) {
	c, discarded := s.find(key)
	if c == nil || c.breaker.State() == gobreaker.StateClosed {
		began := circuitSnapshot{circuit: c, discarded: discarded}
		if c != nil {
			began.changes = c.changeCount()
		}
		return func(verdict error) { s.report(key, began, queue, verdict) }, nil
	}
	done, err := c.breaker.Allow()
	if err != nil {
		return nil, s.postpone(c, queue, errors.Is(err, gobreaker.ErrOpenState))
	}
	c.mu.Lock()
	c.probed = time.Now()
	c.mu.Unlock()
	// A slow or hung probe gives up its permit so that another can run. If it finishes later, its result still counts,
	// unless the circuit has changed state.
	expiry := time.AfterFunc(s.config.Cooldown, func() { done(ErrNoVerdict) })
	return func(verdict error) {
		if !expiry.Stop() && errors.Is(verdict, ErrNoVerdict) {
			return // the timer has already released the permit
		}
		c.recordFailure(queue, verdict)
		done(verdict)
	}, nil
}

// circuitSnapshot is the state of a closed circuit at the start of an attempt.
type circuitSnapshot struct {
	circuit   *circuit // nil: nothing had failed
	changes   int      // circuit.changes at that time
	discarded int
}

// report counts an attempt that began while the circuit was closed or did not exist. The breaker learns of it only when
// it ends: the breaker's window is based on start times, so attempts that outlast the window would otherwise never open
// it. The result is ignored if the circuit has changed state since the attempt began.
func (s *Circuits) report(key string, began circuitSnapshot, queue string, verdict error) {
	c, discarded := s.find(key)
	if errors.Is(verdict, ErrNoVerdict) || c == nil && verdict == nil {
		return
	}
	if c == nil {
		c = s.findOrCreate(key)
	}
	stale := c.changeCount() != began.changes
	if c != began.circuit { // created during the attempt, possibly replacing a discarded one
		stale = c.changeCount() > 0 || discarded != began.discarded
	}
	if stale {
		return
	}
	if done, err := c.breaker.Allow(); err == nil {
		c.recordFailure(queue, verdict)
		done(verdict)
	}
}

func (c *circuit) changeCount() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changes
}

// recordFailure records a failure's error and queue, to be reported if the circuit opens.
func (c *circuit) recordFailure(queue string, verdict error) {
	if verdict == nil || errors.Is(verdict, ErrNoVerdict) {
		return
	}
	text := tree.CleanText(verdict.Error(), 500)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = text
	c.addQueueLocked(queue)
}

// addQueueLocked adds queue to the affected queues.
func (c *circuit) addQueueLocked(queue string) {
	if !slices.Contains(c.queues, queue) {
		c.queues = append(c.queues, queue)
	}
}

// postpone postpones a job until the cooldown ends or, if probes are running, for a short
// time. The job becomes due after those postponed before it.
func (s *Circuits) postpone(c *circuit, queue string, open bool) *Postponed {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addQueueLocked(queue)
	from := c.until
	if !open {
		from = now.Add(s.config.Cooldown / 10)
	}
	if c.next.Before(from) { // add jitter: other workers' circuits opened at the same time
		c.next = from.Add(rand.N(s.config.Cooldown / 10))
	}
	postponed := &Postponed{
		Circuit: c.name, MinDelay: from.Sub(now), Delay: c.next.Sub(now), Err: errors.New("circuit " + c.name + " is open: " + c.err),
	}
	c.next = c.next.Add(postponedSpacing)
	return postponed
}

// idle returns how long a half-open circuit has had no job, counted from the end of the cooldown, the due time of the
// last postponed job or the start of the last probe, whichever is latest.
func (c *circuit) idle() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return min(time.Since(c.until), time.Since(c.next), time.Since(c.probed))
}

// open lists the circuits that are not closed. It discards circuits that are idle or have had no recent failure.
func (s *Circuits) open() []lease.CircuitReport {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []lease.CircuitReport
	for key, c := range s.byKey {
		state := c.breaker.State()
		if state == gobreaker.StateClosed {
			if c.breaker.Counts().TotalFailures == 0 {
				delete(s.byKey, key)
				s.discarded += min(c.changeCount(), 1)
			}
			continue
		}
		if c.idle() > max(idleCooldowns*s.config.Cooldown, s.config.Within) {
			delete(s.byKey, key)
			s.discarded++
			continue
		}
		c.mu.Lock()
		report := lease.CircuitReport{Name: c.name, State: storetype.CircuitHalfOpen, Queues: slices.Clone(c.queues), Error: c.err}
		if state == gobreaker.StateOpen {
			report.State, report.For = storetype.CircuitOpen, max(time.Until(c.until), 0)
		}
		c.mu.Unlock()
		out = append(out, report)
	}
	return out
}
