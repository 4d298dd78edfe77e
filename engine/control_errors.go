package engine

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/engine/internal/holding"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Causes of a handler's context ending, for errors.Is on context.Cause(ctx).
var (
	// ErrTimeout means that the attempt reached the job's timeout.
	ErrTimeout = errors.New("coppice: the job's timeout is over")
	// ErrShutdown means that the worker is stopping and its grace period has ended. The attempt is not counted.
	ErrShutdown = errors.New("coppice: the worker is shutting down")
	// ErrClaimLost means that this worker no longer owns the job, or may not, because the lease could not be renewed.
	// If the claim turns out to be valid, a result is recorded, and so are [Fatal], [Cancel], [Snooze] and [FanOut]
	// unless they wrap the context's error. Other errors are discarded. An error caused by the cancellation does not
	// always wrap the context's error: see [Fatal].
	ErrClaimLost = holding.ErrLost
)

// errLeaseExpired means that the lease has expired by the worker's own clock. The job may or may not have been rescued.
var errLeaseExpired = fmt.Errorf("%w: the worker's lease could not be renewed", ErrClaimLost)

type action uint8

const (
	actFatal action = iota + 1
	actRetryAfter
	actSnooze
	actCancel
	actSkip
	actFanOut
	actPostpone // postponed by the job's circuit, without running
	actRelease  // left out of its batch or sent back for a limit, without running
)

// controlError is an error that tells the engine what to do.
type controlError struct {
	action action
	delay  time.Duration
	err    error
	nodes  []*tree.Node // actFanOut; delay is then how long the job stays open
	open   bool         // actFanOut: the job stays open

	position *jobsql.PagePosition // actFanOut of a page: what follows it

	circuit  string        // actPostpone: the name of the open circuit
	minDelay time.Duration // actPostpone: the time until it may close
}

func (c *controlError) Error() string {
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

func (c *controlError) Unwrap() error { return c.err }

// Cancels lets package pipeline recognize [Cancel].
func (c *controlError) Cancels() bool { return c.action == actCancel }

// Skips lets package pipeline recognize [Skip].
func (c *controlError) Skips() bool { return c.action == actSkip }

// Fatal marks err, which may be nil, as an error that no retry can fix: the job goes to the dead-letter queue
// immediately. Like the other control errors, it works anywhere in the chain of the handler's error. If one wraps
// another, the outermost applies. Of joined errors, the first Fatal or [RetryAfter] applies. [Snooze], [Cancel], [Skip] and
// [FanOut] never hide anything: joined with an error or another outcome, they fail the attempt.
//
// It also counts after the handler's context has ended with [ErrShutdown] or [ErrClaimLost], as does [Cancel]. Check
// ctx.Err() before marking an error that the cancellation may have caused, such as "signal: killed" from os/exec.
func Fatal(err error) error { return &controlError{action: actFatal, err: err} }

// RetryAfter fails the attempt with err and delays the next one by d instead of the job's backoff. d is clamped between
// zero and tree.MaxDuration. The attempt is counted.
func RetryAfter(d time.Duration, err error) error {
	return &controlError{action: actRetryAfter, delay: d, err: err}
}

// Snooze postpones the job by d, from zero to tree.MaxDuration, without consuming an attempt or recording a failure.
func Snooze(d time.Duration) error { return &controlError{action: actSnooze, delay: d} }

// Cancel ends the job as cancelled, with err, which may be nil, as the reason. Its parent counts a cancelled
// child.
func Cancel(err error) error { return &controlError{action: actCancel, err: err} }

// Skip completes the job without a result, and records it as skipped for that reason, as a [Guard] does. Its parent counts
// a completed child. Jobs that depend on it run, and [Input] gives them [ErrNoInput].
func Skip(reason string) error {
	return &controlError{action: actSkip, err: errors.New(cmp.Or(reason, failure.DefaultSkipReason))}
}

// FanOut ends the attempt by giving the job children. The job waits for them, and then its [Finalize] handler runs with
// their results, so its kind needs both a [Work] and a Finalize handler. Returned from Finalize, FanOut starts another
// round.
//
// One transaction inserts the children and makes the job wait. After a crash before the commit, no children exist and
// the attempt is repeated. Each round has its own budget of attempts. A result returned along with the error is
// discarded. The children's args are encoded after the handler has returned. To commit your own writes together with the
// children, use [FanOutTx].
//
// A child with a tree.Key is not created if the job has or had a child with that key, so a handler may return all of
// its children each time, except dead ones. If the existing child is a dead letter, the attempt fails with
// [*DeadChildError], even if the job's policy counts it as settled. A finalizer that runs despite dead children must
// omit the keys listed by [Children.DeadJobs].
//
// Invalid children send the job to the dead-letter queue with tree.ReasonBadFanOut. Without children, the Finalize
// handler can run immediately. From Finalize, a FanOut that creates no new child consumes an attempt, so a job with
// nothing more to do should return its result. Children that tree.Skip leaves out count as new, unless the previous round
// skipped the same ones.
func FanOut(children ...*tree.Node) error { return &controlError{action: actFanOut, nodes: children} }

// FanOutOpen is like [FanOut], for a job with more children than fit in memory or whose children discover others. The
// job accepts more children until it is sealed, as if inserted with [tree.Open]. It must be sealed within d; zero means
// [tree.DefaultSealBy]. A child may add siblings, which run while it adds more, and then seal its parent:
//
//	// Give the children keys, so that a retry continues where it stopped.
//	_, err := job.Client().ContinueStream(ctx, job.ParentID, pages)
//
// This works for a single producing child. With several, the first to finish would seal the job while the others are
// still adding to it. They should use [Client.AddStream] and let a finalizer above them seal the job, as in that method's example.
//
// Do not give the producing child a key from an earlier round: it would not be created, and nothing would seal the job.
func FanOutOpen(d time.Duration, children ...*tree.Node) error {
	return &controlError{action: actFanOut, nodes: children, open: true, delay: d}
}

// Failed reports whether a handler that returns err has failed. It returns false for nil, [Snooze], [Cancel], [Skip] and
// [FanOut], unless they are joined with an error or another outcome. It is intended for [Middleware] that counts or reports failures.
func Failed(err error) bool {
	if err == nil {
		return false
	}
	c := controlOf(err)
	return c == nil || c.action == actFatal || c.action == actRetryAfter
}

// DeadChildError is returned when a fan-out is rejected because a child has the key of a sibling in the dead-letter queue.
type DeadChildError = storetype.DeadChildError
