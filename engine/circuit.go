package engine

import (
	"time"

	"github.com/coppicehq/coppice/engine/internal/circuit"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/tree"
)

// CircuitConfig determines when a circuit opens and closes. The zero value uses the defaults.
type CircuitConfig struct {
	// Failures is the number of failed attempts during Within that opens the circuit, from 1 to 10,000. Zero means 5.
	Failures int
	// Within is the window in which failures are counted, from 10 ms to a day. It slides in steps of a tenth of its
	// length. Zero means a minute.
	Within time.Duration
	// Share is the minimum fraction of failures, up to 1, among the attempts that ended since the first of those
	// Failures. It keeps a few failures among many successes from opening the circuit. Zero means 0.5;
	// if negative, only Failures applies.
	Share float64
	// Cooldown is how long the circuit stays open before it lets probes run, from 10 ms to a day. Zero means 30 s.
	Cooldown time.Duration
	// Probes is the number of jobs tried after the cooldown, from 1 to 10,000. Zero means one. If all succeed, the
	// circuit closes; the first failure reopens it.
	Probes int
	// Counts reports whether an attempt's error is evidence that the dependency is down. If not, the attempt counts
	// neither as a failure nor as a success. Nil means that every error counts except [Fatal] ones. It is not called
	// for [Snooze], [Cancel] and [FanOut], which are not failures.
	Counts func(err error) bool
}

// Circuit stops starting jobs of a kind while their dependency is down. When enough attempts fail, the circuit opens,
// and the worker postpones the kind's jobs until the circuit may close, without running them or consuming attempts.
// Each worker has its own circuits. See docs/reference/workers.md, Circuits, for the rules.
func Circuit(config CircuitConfig) HandlerOption {
	return func(o *handlerOptions) { o.circuit = &config }
}

// CircuitKey gives a kind one circuit for each value that f returns, such as a region or a tenant's server. Jobs for
// which it returns "" share one. Without [Circuit], the defaults apply. f is called before each attempt and must be
// fast. A must be the handler's args type.
func CircuitKey[A tree.Args](f func(job *Job[A]) string) HandlerOption {
	return func(o *handlerOptions) { o.circuitKey = f }
}

// withDefaults replaces zero fields with their defaults and returns all validation errors.
func (c CircuitConfig) withDefaults() (CircuitConfig, []error) {
	checked, errs := circuit.Settings(c).WithDefaults()
	return CircuitConfig(checked), errs
}

// circuitKeyOf returns the CircuitKey function of a handler of A, adapted to take a claim, or nil if there is none.
func circuitKeyOf[A tree.Args](o *handlerOptions) (func(*JobInfo, *claim.Claim) string, error) {
	f, err := optionFunc[func(*Job[A]) string]("the circuit's key", o.circuitKey)
	if f == nil {
		return nil, err
	}
	return func(info *JobInfo, claimed *claim.Claim) string {
		job, err := decode[A](info, claimed)
		if err != nil {
			return "" // the attempt will report the error, which no circuit counts
		}
		return f(job)
	}, nil
}
