package product

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

// trial is the run of one seed: its random choices, its history, and what went wrong.
type trial struct {
	t      *testing.T
	seed   uint64
	rand   *rand.Rand
	events coverage
	serial int // makes values unique

	history    []string
	violations []string
	breaches   []string // of the ledger's properties
}

// report runs the trial, and prints its history if it fails. A breach fails only the whole test, so that the next trial can use
// the same system.
func (s *trial) report(test *testing.T, body func(*trial)) { //nolint:thelper // s.t is the trial's own test
	defer func() {
		if s.t.Failed() || len(s.breaches) > 0 {
			test.Errorf("seed %d: %s\nrepeat it with: %s=%[1]d %[4]s=1 go test -run %s ./internal/tests/product\n%s", s.seed,
				strings.Join(slices.Concat(s.breaches, s.violations), "; "), testdb.SeedEnv, scenariosEnv, test.Name(), strings.Join(s.history, "\n"))
		}
	}()
	body(s)
}

// action is something that a worker or an operator does.
type action struct {
	name   string
	weight int
	do     func() bool // reports whether it took effect
}

// perform passes random actions to act, until n have taken effect or none seems possible.
func (s *trial) perform(actions []action, n int, act func(func() bool) bool) {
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

func (s *trial) logf(format string, a ...any) {
	s.history = append(s.history, fmt.Sprintf(format, a...))
}

// violatef fails the scenario after the current action. Handlers may call it.
func (s *trial) violatef(format string, a ...any) {
	s.violations = append(s.violations, fmt.Sprintf(format, a...))
	s.logf("WRONG: "+format, a...)
}

// breachf fails the test. The scenario goes on, because it still knows the state of every job.
func (s *trial) breachf(p property, format string, a ...any) {
	text := fmt.Sprintf("%s (%s)", fmt.Sprintf(format, a...), p)
	if !slices.Contains(s.breaches, text) {
		s.breaches = append(s.breaches, text)
		s.logf("WRONG: %s", text)
	}
}

func (s *trial) stopIfFailed() {
	if len(s.violations) > 0 || s.t.Failed() {
		s.t.FailNow()
	}
}

// check stops the scenario if a call has failed.
func (s *trial) check(_ any, err error) {
	if err != nil {
		s.violatef("unexpected error: %v", err)
		s.t.FailNow()
	}
}

func (s *trial) ctx() context.Context { return s.t.Context() }

func (s *trial) count(event string) { s.events[event]++ }

func (s *trial) chance(p float64) bool { return s.rand.Float64() < p }

func (s *trial) newValue() string {
	s.serial++
	return fmt.Sprint("v", s.serial)
}

func (s *trial) intN(n int) int { return s.rand.IntN(n) }

func oneOf[T any](s interface{ intN(int) int }, choices ...T) T { return choices[s.intN(len(choices))] }

// allStops is what these operators allow, so that they reach the states behind the stops. The ledger test has one who does not.
func allStops() tree.Allow { return gate.StopCodes() }

func allStopsText() string { return strings.ReplaceAll(allStops().String(), " ", "") }
