package product

import (
	"reflect"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/testutil/testcheck"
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

// scenario is a trial on a system in the test kit.
type scenario struct {
	*system
	*trial
	features []feature

	plans       map[string]*plan
	jobs        []*job           // all that were ever seen, by id
	copies      map[tree.ID]*job // until the jobs are next read: the root that a rerun has copied, by the id of the new one
	mayRemove   []*job           // until the jobs are next read: the dead letters whose removal the operator has accepted
	recovers    bool             // the scenario concentrates on second chances
	worker      remoteWorker
	usualPolicy policy  // of half of the parents, and of the items of pipelines
	failureRate float64 // of attempts

	observedAt int // the length of the history when the jobs were last read
}

// run runs the scenario, and leaves its system ready for the next one.
func (s *scenario) run(body func(*scenario)) {
	s.current = s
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
