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
	always   bool     // otherwise it is selected at random
	recovery bool     // it gives work a second chance, or bears on one
	events   []string // what it must count in some scenario, besides its actions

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
	jobs        []*job           // all that were ever seen, by id
	copies      map[tree.ID]*job // until the jobs are next read: the root that a rerun has copied, by the id of the new one
	mayRemove   []*job           // until the jobs are next read: the dead letters whose removal the operator has accepted
	recovers    bool             // the scenario concentrates on second chances
	worker      remoteWorker
	usualPolicy policy  // of half of the parents, and of the items of pipelines
	failureRate float64 // of attempts
	serial      int     // makes values unique

	history    []string
	observedAt int // the length of the history when the jobs were last read
	violations []string
	breaches   []string // of the ledger's properties
}

func newScenario(t *testing.T, sys *system, seed uint64, events coverage) *scenario {
	t.Helper()
	s := &scenario{system: sys, t: t, seed: seed, rand: rand.New(rand.NewPCG(seed, 0)), events: events, plans: map[string]*plan{}}
	sys.current = s
	return s
}

// run runs the scenario. A breach fails only the whole test, so that the next scenario can use the same system.
func (s *scenario) run(test *testing.T, body func(*scenario)) { //nolint:thelper // s.t is the scenario's own test
	defer func() {
		if s.t.Failed() || len(s.breaches) > 0 {
			test.Errorf("seed %d: %s\nrepeat it with: %s=%[1]d %[4]s=1 go test -run %s ./internal/tests/product\n%s", s.seed,
				strings.Join(slices.Concat(s.breaches, s.violations), "; "), testdb.SeedEnv, scenariosEnv, test.Name(), strings.Join(s.history, "\n"))
		}
	}()
	body(s)
	testcheck.AssertInvariants(s.t, s.store)
	s.stopIfFailed()
	s.each(func(f feature) func() { return f.tearDown })
	s.clear()
}

func (s *scenario) selectFeatures() {
	s.recovers, s.failureRate = s.seed%2 == 1, oneOf(s, 0.15, 0.3, 0.45)
	s.usualPolicy = oneOf(s, policy{tree.Wait, 1}, s.randomPolicy())
	if s.recovers {
		s.failureRate, s.usualPolicy = oneOf(s, 0.3, 0.45), oneOf(s, policy{tree.Wait, 0}, policy{tree.Fail, 0})
	}
	var names []string
	for method, value := range reflect.ValueOf(features{s}).Methods() {
		f := value.Interface().(func() feature)()
		for _, event := range f.events {
			s.events.expect(event)
		}
		for _, a := range f.actions {
			s.events.expect(a.name)
		}
		// With all features at once, cancellations and deletes would end most trees before they got far.
		share := 0.5
		if s.recovers {
			share = map[bool]float64{true: 0.8, false: 0.25}[f.recovery]
		}
		if f.always || s.chance(share) {
			s.features, names = append(s.features, f), append(names, method.Name)
		}
	}
	s.logf("features: %s; encrypted: %v", strings.Join(names, ", "), s.keys != nil)
}

func (s *scenario) combineFeatures() {
	s.selectFeatures()
	s.each(func(f feature) func() { return f.setUp })
	var actions []action
	for _, f := range s.features {
		actions = append(actions, f.actions...)
	}
	length := oneOf(s, 12, 30, 50) // a short scenario leaves more trees blocked
	if s.recovers {
		length = 50
	}
	s.perform(actions, length, s.act)
	s.finish()
}

// perform passes random actions to act, until n have taken effect or none seems possible.
func (s *scenario) perform(actions []action, n int, act func(func() bool) bool) {
	var weighted []action
	for _, a := range actions {
		weighted = append(weighted, slices.Repeat([]action{a}, a.weight)...)
	}
	for done, tries := 0, 0; done < n && tries < 20*n; tries++ {
		if a := oneOf(s, weighted...); act(a.do) {
			s.count(a.name)
			done++
		}
	}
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
		if len(s.history) > s.observedAt {
			s.observe()
		}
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
