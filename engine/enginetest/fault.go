package enginetest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/coppicehq/coppice/internal/store/live/claim"
)

// Fault is something that goes wrong in an attempt: see [Env.Inject]. It happens once, unless [Fault.Times] or
// [Fault.Always] says otherwise.
type Fault struct {
	effect effect
	err    error
	step   string
	times  int
}

type effect string

const (
	fails          effect = "Fail"
	interrupts     effect = "Interrupt"
	losesWorker    effect = "LoseWorker"
	losesWorkerIn  effect = "LoseWorkerInStep"
	deliversTwice  effect = "DeliverTwice"
	unlimitedTimes        = math.MaxInt
)

// Fail makes an attempt return err instead of calling the handler. Middleware sees it as the handler's error. It may be
// one that controls the job, such as engine.Fatal or engine.Snooze. A once-only job runs again only after an error that
// says that its work did not happen, such as engine.NotDone.
func Fail(err error) Fault { return Fault{effect: fails, err: err, times: 1} }

// Interrupt calls the handler with a context that has ended with the cause, such as engine.ErrTimeout or
// engine.ErrShutdown.
func Interrupt(cause error) Fault { return Fault{effect: interrupts, err: cause, times: 1} }

// LoseWorker lets the handler run, and loses the worker before the outcome is recorded. The job is rescued as by a reaper:
// the attempt counts, and tree.OnLost applies. A job that the handler completed in its own transaction stays completed.
func LoseWorker() Fault { return Fault{effect: losesWorker, times: 1} }

// LoseWorkerInStep loses the worker after the function of the named once-only effect has returned, but before that is
// recorded. It waits for an attempt that runs the step.
func LoseWorkerInStep(name string) Fault { return Fault{effect: losesWorkerIn, step: name, times: 1} }

// DeliverTwice lets the handler run, discards its outcome, and delivers the job again with the same attempt number,
// whatever its options are. It shows whether the handler is safe to repeat. A job is not delivered again if the handler
// completed it in its own transaction, or ended in the middle of a once-only effect.
func DeliverTwice() Fault { return Fault{effect: deliversTwice, times: 1} }

// Times returns a fault that happens in n attempts.
func (f Fault) Times(n int) Fault {
	f.times = n
	return f
}

// Always returns a fault that happens in every attempt until it is removed, as in an outage.
func (f Fault) Always() Fault { return f.Times(unlimitedTimes) }

// injection is the faults that are still to happen to the jobs of a pattern. Env.mu guards it.
type injection struct {
	pattern Pattern
	faults  []Fault
	started bool // the first of faults has happened
}

// Inject makes the faults happen, one after another, in the next attempts of the jobs that match. If several injections
// match, the earliest applies. remove ends the injection.
//
// The test fails at its end if a fault has neither happened nor been removed, since it then did not test what it meant to.
func (e *Env) Inject(t testing.TB, jobs Pattern, faults ...Fault) (remove func()) {
	t.Helper()
	check(t, errors.Join(jobs.check(), checkFaults(faults)), "inject")
	in := &injection{pattern: jobs, faults: slices.Clone(faults)}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.injections = append(e.injections, in)
	return func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		in.faults = nil
	}
}

func checkFaults(faults []Fault) error {
	if len(faults) == 0 {
		return errors.New("there is no fault")
	}
	for i, f := range faults {
		switch {
		case f.effect == "":
			return errors.New("a fault is the zero value; use Fail or another function that returns one")
		case f.times < 1:
			return fmt.Errorf("%s: Times is %d, and must be at least 1", f.effect, f.times)
		case f.err == nil && (f.effect == fails || f.effect == interrupts):
			return fmt.Errorf("%s: the error is nil", f.effect)
		case f.times == unlimitedTimes && i < len(faults)-1:
			return fmt.Errorf("%s: no fault can follow one that always happens", f.effect)
		}
	}
	return nil
}

func (e *Env) checkInjections(t testing.TB) {
	t.Helper()
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, in := range e.injections {
		switch {
		case len(in.faults) == 0, in.started && in.faults[0].times == unlimitedTimes:
		case in.started:
			t.Errorf("enginetest: the fault %s for %v happened too few times; left: %d", in.faults[0].effect, in.pattern, in.faults[0].times)
		default:
			t.Errorf("enginetest: the fault %s for %v never happened", in.faults[0].effect, in.pattern)
		}
	}
}

// faultFor returns the fault of a claimed job's attempt, if any, and a function to call when it happens.
func (e *Env) faultFor(c *claim.Claim) (f Fault, happened func(), err error) {
	e.mu.Lock()
	candidates := slices.DeleteFunc(slices.Clone(e.injections), func(in *injection) bool {
		return len(in.faults) == 0 || in.pattern.kind != c.Kind
	})
	e.mu.Unlock()
	if len(candidates) == 0 {
		return f, nil, nil
	}
	ctx, cancel := operation()
	defer cancel()
	job, err := e.readJob(ctx, c.ID)
	if err != nil {
		return f, nil, err
	}
	for _, in := range candidates {
		differences, err := in.pattern.compare(job)
		if err != nil {
			return f, nil, err
		}
		if len(differences) == 0 {
			return e.nextFault(in), func() { e.consume(in) }, nil
		}
	}
	return f, nil, nil
}

func (e *Env) nextFault(in *injection) (f Fault) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(in.faults) > 0 {
		f = in.faults[0]
	}
	return f
}

func (e *Env) consume(in *injection) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(in.faults) == 0 { // the handler removed it
		return
	}
	in.started = true
	if f := &in.faults[0]; f.times == 1 {
		in.faults, in.started = in.faults[1:], false
	} else if f.times != unlimitedTimes {
		f.times--
	}
}

// attempt runs a claimed job, with the fault that is injected for it.
func (e *Env) attempt(c *claim.Claim) (*Attempt, error) {
	f, happened, err := e.faultFor(c)
	if err != nil {
		return nil, err
	}
	w, lost := e.worker, false
	var faultErr error
	cause := func(do func(context.Context) error) {
		ctx, cancel := operation()
		defer cancel()
		happened()
		faultErr = do(ctx)
	}
	lose := func() {
		lost = true
		cause(w.lose)
	}
	var s script
	switch f.effect {
	case fails:
		s.instead = func() error {
			happened()
			return f.err
		}
	case interrupts:
		s.before = func() {
			happened()
			w.driver.Interrupt(f.err)
		}
	case losesWorker:
		s.after = func(bool) { lose() }
	case losesWorkerIn:
		s.stepped = func(name string) {
			if name == f.step && !lost {
				lose()
			}
		}
	case deliversTwice:
		s.after = func(inFlight bool) {
			if !inFlight {
				cause(func(ctx context.Context) error { return w.release(ctx, c) })
			}
		}
	}
	a, err := w.runner.run(c, &s)
	if err != nil {
		return nil, err
	}
	if faultErr != nil {
		return nil, fmt.Errorf("%s in job %d: %w", f.effect, c.ID, faultErr)
	}
	if lost {
		w.id = 0
	}
	return a, nil
}
