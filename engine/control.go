package engine

import (
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Causes of a handler's context ending, for errors.Is on context.Cause(ctx).
var (
	// ErrTimeout: the attempt reached the job's timeout.
	ErrTimeout = errors.New("coppice: the job's timeout is over")
	// ErrShutdown: the worker stops and its grace period is over. The attempt costs nothing.
	ErrShutdown = errors.New("coppice: the worker is shutting down")
	// ErrClaimLost: the job is no longer this worker's, or may not be, since the lease could not be renewed. If
	// it is the worker's after all, a result is recorded, and so are [Fatal], [Cancel], [Snooze] and [FanOut] unless
	// they wrap the context's error. Other errors are not. An error that the cancellation caused need not wrap it: see [Fatal].
	ErrClaimLost = errors.New("coppice: the claim on this job is lost")
)

// errLapsed: by the worker's own clock its lease is over. Whether anybody has taken the job is not known.
var errLapsed = fmt.Errorf("%w: the worker's lease could not be renewed", ErrClaimLost)

type action uint8

const (
	actFatal action = iota + 1
	actRetryAfter
	actSnooze
	actCancel
	actFanOut
	actPutOff // by the job's circuit, before anything of it ran
)

// control is an error that tells the engine what to do.
type control struct {
	action action
	delay  time.Duration
	err    error
	nodes  []*tree.Node // actFanOut; delay is then how long the job stays open
	open   bool         // actFanOut: it does

	circuit string        // actPutOff: the one that is open
	soonest time.Duration // actPutOff: until it may close
}

func (c *control) Error() string {
	switch {
	case c.err != nil:
		return c.err.Error()
	case c.action == actSnooze:
		return fmt.Sprintf("snoozed for %v", c.delay)
	case c.action == actRetryAfter:
		return fmt.Sprintf("retry after %v", c.delay)
	case c.action == actCancel:
		return "cancelled by its handler"
	case c.action == actFanOut:
		return fmt.Sprintf("fan out to %d children", len(c.nodes))
	}
	return "fatal"
}

func (c *control) Unwrap() error { return c.err }

// Fatal marks err, which may be nil, as one that no retry will mend: the job goes to the dead-letter queue
// at once. Like the other errors here it works anywhere in the chain of the error that a handler returns; of
// several, the outermost counts.
//
// It also counts after the handler's context has ended with [ErrShutdown] or [ErrClaimLost], as does [Cancel]. Check ctx.Err()
// before marking an error that the cancellation may have caused, such as "signal: killed" from os/exec.
func Fatal(err error) error { return &control{action: actFatal, err: err} }

// RetryAfter fails the attempt with err, and sets the time until the next one to d instead of the job's
// backoff: at least zero, at most the backoff's cap. The attempt counts.
func RetryAfter(d time.Duration, err error) error {
	return &control{action: actRetryAfter, delay: d, err: err}
}

// Snooze postpones the job by d, from zero to tree.MaxDuration. It costs no attempt, and nothing is recorded
// as failed.
func Snooze(d time.Duration) error { return &control{action: actSnooze, delay: d} }

// Cancel ends the job as cancelled, with err, which may be nil, as the reason. Its parent counts a cancelled
// child.
func Cancel(err error) error { return &control{action: actCancel, err: err} }

// FanOut ends the attempt by giving the job children. The job waits for them, and then its [Finalize]
// handler runs with their results; so its kind needs one, beside the [Work] handler. Returned from Finalize,
// FanOut starts another round.
//
// Inserting the children and setting the job to wait is one transaction: after a crash before it there are
// no children, and the attempt is made again. Each round has its own budget of attempts. A result that the
// handler returns beside the error is dropped. The children's args are encoded after the handler has
// returned.
//
// A child with a tree.Key is made once: if the job has, or had, a child with that key, it is not made again,
// so a handler may return all of its children each time, except dead ones: if that child is a dead letter, the
// attempt fails with [*DeadChildError], also where the job's policy counts it as settled. A finalizer that runs
// in spite of dead children leaves out the keys of [Children.DeadJobs].
//
// Invalid children send the job to the dead-letter queue with tree.ReasonBadFanOut. Without children the Finalize
// handler can run at once. From Finalize, a FanOut without a new child costs an attempt: a job that has nothing more to
// do returns its result.
func FanOut(children ...*tree.Node) error { return &control{action: actFanOut, nodes: children} }

// FanOutOpen is [FanOut] for a job with more children than fit into memory, or whose children discover
// others. The job stays open to more, as if inserted with [tree.Open], until it is sealed, which must be
// within d; 0 is [tree.DefaultSealBy]. A child may add siblings, which run while it adds more, and seal its
// parent at the end:
//
//	_, err := job.Client().ContinueStream(ctx, job.ParentID, pages) // of children with keys, so that a retry goes on where it stopped
//
// That is for one such child. Of several, the first would seal the job while others still add to it: they use [Client.AddStream], and
// a finalizer above them seals (docs/recipes.md, A tree from a stream).
//
// Do not give that child a key that an earlier round used: it would not be made again, and nobody would seal
// the job.
func FanOutOpen(d time.Duration, children ...*tree.Node) error {
	return &control{action: actFanOut, nodes: children, open: true, delay: d}
}

// Failed reports whether a handler that returns err has failed. nil is no failure, nor are [Snooze],
// [Cancel] and [FanOut]. It is for [Middleware] that counts or reports failures.
func Failed(err error) bool {
	if err == nil {
		return false
	}
	c := findControl(err)
	return c == nil || c.action == actFatal || c.action == actRetryAfter
}

// DeadChildError refuses a fan-out because one of its children, by its key, is in the dead-letter queue.
type DeadChildError = store.DeadChildError

// maxChain bounds the walk through an error's chain: a chain that refers to itself must not hang a worker.
const maxChain = 1_000

// findControl returns the first control error in err's chain, depth first: what wraps before what is
// wrapped, and the errors of a join from left to right.
func findControl(err error) *control {
	var found *control
	as(err, &found)
	return found
}

// walk visits at most maxChain errors of err's chain until visit returns true, and reports whether it did.
func walk(err error, visit func(error) bool) bool {
	left := maxChain
	var step func(error) bool
	step = func(e error) bool {
		for e != nil && left > 0 {
			left--
			if visit(e) {
				return true
			}
			many, one := unwrap(e)
			for _, inner := range many {
				if step(inner) {
					return true
				}
			}
			e = one
		}
		return false
	}
	return step(err)
}

// unwrap returns what err wraps: one error or several, or nothing, also when its method panics. Chains come from
// users' code and are walked after the handler has ended, where nothing else would stop a panic.
func unwrap(err error) (many []error, one error) {
	defer func() {
		if recover() != nil {
			many, one = nil, nil
		}
	}()
	switch w := err.(type) { //nolint:errorlint // this is the unwrapping itself
	case interface{ Unwrap() error }:
		return nil, w.Unwrap()
	case interface{ Unwrap() []error }:
		return w.Unwrap(), nil
	}
	return nil, nil
}
