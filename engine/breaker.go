package engine

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/sony/gobreaker/v2"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const (
	// returnEvery spaces the jobs that an open circuit has postponed: at most a thousand a second come back,
	// so that they do not overrun what has just recovered.
	returnEvery = time.Millisecond
	// maxOpenCircuits bounds what a worker publishes with a beat.
	maxOpenCircuits = 100
	// idleCooldowns is for how many cooldowns a half-open circuit waits for a job before it is forgotten: its key may never come again.
	idleCooldowns = 10
)

// circuits are the circuits of one handler in one worker, by key. One exists only for keys that have failed
// lately, so that healthy jobs cost no more than a look into an empty map.
type circuits struct {
	name   string // the kind
	config CircuitConfig
	logger *slog.Logger
	turned func() // called when one opens or closes; must not block

	mu     sync.RWMutex // protects following fields
	byKey  map[string]*circuit
	forgot int // how many are gone that had opened
}

// circuit is a circuit breaker, with the time until which it is open and the time at which the next
// postponed job comes back.
type circuit struct {
	name    string
	breaker *gobreaker.TwoStepCircuitBreaker[struct{}]

	mu     sync.Mutex // protects following fields; taken by the breaker's callback, so never held when the breaker is asked
	turns  int        // how often it has opened or closed
	until  time.Time  // while it is open
	next   time.Time  // when the next job that is put off comes back, if that is later
	probed time.Time  // when the newest probe began
	queues []string   // of jobs that failed, or were put off
	err    string     // of the newest failure
}

func newCircuits(name string, config CircuitConfig, logger *slog.Logger, turned func()) *circuits {
	return &circuits{name: name, config: config, logger: logger, turned: turned, byKey: map[string]*circuit{}}
}

func (s *circuits) find(key string) (c *circuit, forgot int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.byKey[key], s.forgot
}

func (s *circuits) findOrMake(key string) *circuit {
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
			IsExcluded:    func(err error) bool { return errors.Is(err, errNoVerdict) },
			ReadyToTrip:   s.tooMany,
			OnStateChange: func(_ string, from, to gobreaker.State) { s.turn(c, from, to) },
		})
		s.byKey[key] = c
	}
	return c
}

func (s *circuits) tooMany(n gobreaker.Counts) bool {
	ended := float64(n.TotalFailures + n.TotalSuccesses)
	return int(n.TotalFailures) >= s.config.Failures && float64(n.TotalFailures) >= s.config.Share*ended
}

// turn is called by a breaker, under its lock.
func (s *circuits) turn(c *circuit, from, to gobreaker.State) {
	c.mu.Lock()
	c.turns++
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
		s.logger.Warn("coppice: a circuit is open; its jobs are put off", "circuit", c.name, "for", s.config.Cooldown, "error", err)
	case to == gobreaker.StateClosed:
		s.logger.Info("coppice: a circuit is closed again", "circuit", c.name)
	}
	s.turned()
}

// enter decides whether a job may run. If so it returns a function that must be called once with the
// attempt's result: nil, its error, or errNoVerdict. Otherwise it returns the error that postpones the job.
func (s *circuits) enter(key, queue string) (leave func(error), off error) {
	c, forgot := s.find(key)
	if c == nil || c.breaker.State() == gobreaker.StateClosed {
		began := since{circuit: c, forgot: forgot}
		if c != nil {
			began.turns = c.turned()
		}
		return func(verdict error) { s.report(key, began, queue, verdict) }, nil
	}
	done, err := c.breaker.Allow()
	if err != nil {
		return nil, s.putOff(c, queue, errors.Is(err, gobreaker.ErrOpenState))
	}
	c.mu.Lock()
	c.probed = time.Now()
	c.mu.Unlock()
	// A probe that takes long, or for ever, lets another try meanwhile. Should it end yet, what it says
	// counts all the same, as long as the circuit has not turned.
	expiry := time.AfterFunc(s.config.Cooldown, func() { done(errNoVerdict) })
	return func(verdict error) {
		if !expiry.Stop() && errors.Is(verdict, errNoVerdict) {
			return // it has been given back
		}
		c.note(queue, verdict)
		done(verdict)
	}, nil
}

// since is how things stood when an attempt began under a closed circuit.
type since struct {
	circuit *circuit // nil: nothing had failed
	turns   int      // of that circuit
	forgot  int
}

// report counts an attempt that began while the circuit, which may not have been there, was closed. It
// counts when it ends, since a breaker's window is of beginnings: attempts that hang for longer than that
// would never open it. If the circuit has turned since, it says nothing about now.
func (s *circuits) report(key string, began since, queue string, verdict error) {
	c, forgot := s.find(key)
	if errors.Is(verdict, errNoVerdict) || c == nil && verdict == nil {
		return
	}
	if c == nil {
		c = s.findOrMake(key)
	}
	stale := c.turned() != began.turns
	if c != began.circuit { // it was made since, maybe after another had been forgotten
		stale = c.turned() > 0 || forgot != began.forgot
	}
	if stale {
		return
	}
	if done, err := c.breaker.Allow(); err == nil {
		c.note(queue, verdict)
		done(verdict)
	}
}

func (c *circuit) turned() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.turns
}

// note keeps what people will ask when the circuit opens.
func (c *circuit) note(queue string, verdict error) {
	if verdict == nil || errors.Is(verdict, errNoVerdict) {
		return
	}
	text := tree.CleanText(errorText(verdict), 500)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = text
	c.concerns(queue)
}

// concerns is for who holds mu.
func (c *circuit) concerns(queue string) {
	if !slices.Contains(c.queues, queue) {
		c.queues = append(c.queues, queue)
	}
}

// putOff says when a job that may not run is to come back: when the circuit may close, or, if others are
// trying, soon; and in line behind those that were put off before.
func (s *circuits) putOff(c *circuit, queue string, open bool) error {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.concerns(queue)
	from := c.until
	if !open {
		from = now.Add(s.config.Cooldown / 10)
	}
	if c.next.Before(from) { // other workers have circuits that opened with this one
		c.next = from.Add(rand.N(s.config.Cooldown / 10))
	}
	off := &control{action: actPutOff, circuit: c.name, soonest: from.Sub(now), delay: c.next.Sub(now), err: errors.New("circuit " + c.name + " is open: " + c.err)}
	c.next = c.next.Add(returnEvery)
	return off
}

// idle is how long a half-open circuit has had no job, counted from when the last one that it put off was due.
func (c *circuit) idle() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return min(time.Since(c.until), time.Since(c.next), time.Since(c.probed))
}

// open lists the circuits that are not closed, and forgets those of which nothing has failed, or been tried, lately.
func (s *circuits) open() []store.CircuitReport {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []store.CircuitReport
	for key, c := range s.byKey {
		state := c.breaker.State()
		if state == gobreaker.StateClosed {
			if c.breaker.Counts().TotalFailures == 0 {
				delete(s.byKey, key)
				s.forgot += min(c.turned(), 1)
			}
			continue
		}
		if c.idle() > max(idleCooldowns*s.config.Cooldown, s.config.Within) {
			delete(s.byKey, key)
			s.forgot++
			continue
		}
		c.mu.Lock()
		now := store.CircuitReport{Name: c.name, State: store.CircuitHalfOpen, Queues: slices.Clone(c.queues), Error: c.err}
		if state == gobreaker.StateOpen {
			now.State, now.For = store.CircuitOpen, max(time.Until(c.until), 0)
		}
		c.mu.Unlock()
		out = append(out, now)
	}
	return out
}
