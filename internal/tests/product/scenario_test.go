package product

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// features has an exported method of type func() feature for each feature. They are called once for each scenario.
type features struct{ *scenario }

// feature is a part of the product. Every field is optional.
type feature struct {
	always bool     // otherwise half of the scenarios have it
	events []string // what it must count in some scenario, besides its actions

	setUp    func()
	shape    func(*plan) // may turn a node into something other than a task
	decorate func(*plan) // adds options to a node, after all nodes have their shapes
	link     func(*plan) // relates a node's children, after all nodes have their options
	actions  []action

	onStart     func(*attempt) // checks the start of a handler
	afterAction func()
	atRest      func(*job, *store.Explanation) // checks a live job when nothing can run
	// reasons report whether an explanation is true of a live job when nothing can run.
	reasons map[store.Because]func(*job, store.Obstacle) bool

	windDown func() // stops adding trees
	unblock  func() // removes the feature's obstacles, as an operator would
	tearDown func() // restores the system's settings
}

// action is something that a worker or an operator does.
type action struct {
	name   string
	weight int
	do     func() bool // reports whether it took effect
}

// scenario is the run of one seed.
type scenario struct {
	*system
	t        *testing.T
	seed     uint64
	rand     *rand.Rand
	events   coverage
	features []feature

	plans       map[string]*plan
	jobs        []*job // all that were ever seen, by id
	worker      remoteWorker
	usualPolicy policy  // of half of the parents, and of the items of pipelines
	failureRate float64 // of attempts
	serial      int     // makes values unique

	history    []string
	violations []string
}

func newScenario(t *testing.T, sys *system, seed uint64, events coverage) *scenario {
	t.Helper()
	s := &scenario{system: sys, t: t, seed: seed, rand: rand.New(rand.NewPCG(seed, 0)), events: events, plans: map[string]*plan{}}
	sys.current, s.failureRate = s, oneOf(s, 0.15, 0.3, 0.45)
	s.usualPolicy = oneOf(s, policy{tree.Wait, 1}, s.randomPolicy())
	var names []string
	for method, value := range reflect.ValueOf(features{s}).Methods() {
		f := value.Interface().(func() feature)()
		for _, event := range f.events {
			events.expect(event)
		}
		for _, a := range f.actions {
			events.expect(a.name)
		}
		// With all features at once, cancellations and deletes would end most trees before they got far.
		if f.always || s.chance(0.5) {
			s.features, names = append(s.features, f), append(names, method.Name)
		}
	}
	s.logf("features: %s; encrypted: %v", strings.Join(names, ", "), sys.keys != nil)
	return s
}

func (s *scenario) run() {
	defer s.report()
	s.each(func(f feature) func() { return f.setUp })
	var actions []action
	for _, f := range s.features {
		for _, a := range f.actions {
			actions = append(actions, slices.Repeat([]action{a}, a.weight)...)
		}
	}
	length := oneOf(s, 12, 30, 50) // a short scenario leaves more trees blocked
	for done, tries := 0, 0; done < length && tries < 20*length; tries++ {
		if a := oneOf(s, actions...); s.act(a.do) {
			s.count(a.name)
			done++
		}
	}
	s.finish()
	testcheck.AssertInvariants(s.t, s.store)
	s.stopIfFailed()
	s.each(func(f feature) func() { return f.tearDown })
	s.clear()
}

// each calls one hook of every feature.
func (s *scenario) each(hook func(feature) func()) {
	for _, f := range s.features {
		if call := hook(f); call != nil {
			call()
		}
	}
}

// act does something, and checks its effects unless it left no entry in the history.
func (s *scenario) act(do func() bool) bool {
	before := len(s.history)
	done := do()
	if len(s.history) > before {
		s.observe()
		s.each(func(f feature) func() { return f.afterAction })
	}
	s.stopIfFailed()
	return done
}

// clear removes the dead letters and the history, for the next scenario.
func (s *scenario) clear() {
	for _, j := range slices.Backward(s.where((*job).dead)) {
		s.check(s.letters.Delete(s.ctx(), operator(), j.id))
	}
	s.env.Advance(s.t, 2*tree.DefaultHistoryRetention)
	if left := s.env.Jobs(s.t); len(left) > 0 {
		s.violatef("jobs outlive their deletion or retention:\n%v", left)
	}
	s.stopIfFailed()
}

func (s *scenario) logf(format string, a ...any) {
	s.history = append(s.history, fmt.Sprintf(format, a...))
}

// violatef fails the scenario after the current action. Handlers may call it.
func (s *scenario) violatef(format string, a ...any) {
	s.violations = append(s.violations, fmt.Sprintf(format, a...))
	s.logf("WRONG: "+format, a...)
}

func (s *scenario) stopIfFailed() {
	if len(s.violations) > 0 || s.t.Failed() {
		s.t.FailNow()
	}
}

// check stops the scenario if a call has failed.
func (s *scenario) check(_ any, err error) {
	if err != nil {
		s.violatef("unexpected error: %v", err)
		s.t.FailNow()
	}
}

func (s *scenario) report() {
	if s.t.Failed() {
		s.t.Logf("seed %d: %s\nrepeat it with: %s=%[1]d %[4]s=1 go test ./internal/tests/product\n%s",
			s.seed, strings.Join(s.violations, "; "), testdb.SeedEnv, scenariosEnv, strings.Join(s.history, "\n"))
	}
}

func (s *scenario) ctx() context.Context { return s.t.Context() }

func (s *scenario) count(event string) { s.events[event]++ }

func (s *scenario) chance(p float64) bool { return s.rand.Float64() < p }

func (s *scenario) newValue() string {
	s.serial++
	return fmt.Sprint("v", s.serial)
}

func oneOf[T any](s *scenario, choices ...T) T { return choices[s.rand.IntN(len(choices))] }

// onAny returns the function of an action on a random job that matches.
func (s *scenario) onAny(match, do func(*job) bool) func() bool {
	return func() bool {
		jobs := s.where(match)
		return len(jobs) > 0 && do(oneOf(s, jobs...))
	}
}

// onAll acts on each job that still matches when its turn comes.
func (s *scenario) onAll(match, do func(*job) bool) {
	for _, j := range s.where(match) {
		s.act(func() bool { return match(j) && do(j) })
	}
}

// atMost limits an action that is nearly always possible, so that it does not use up a scenario whose trees are blocked.
func atMost(n int, do func(*job) bool) func(*job) bool {
	return func(j *job) bool {
		n--
		return n >= 0 && do(j)
	}
}
