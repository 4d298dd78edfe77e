package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// fannedOut writes the fan-out that the attempt ended in, if it did, and returns whether that settled it. It
// works in the handler's slot: a worker makes no more children at once than it runs jobs. What is refused
// becomes the attempt's error.
func (w *Worker) fannedOut(a *attempt) bool {
	c := findControl(a.err)
	if a.panicked || c == nil || c.action != actFanOut {
		return false
	}
	plan, err := tree.NewFanOut(c.nodes...)
	if c.open {
		plan, err = tree.NewOpenFanOut(c.delay, c.nodes...)
	}
	if err != nil {
		a.err = &badFanOutError{err}
		return false
	}
	if err := w.writeFanOut(a.claim, plan); err != nil {
		a.err = err
		return false
	}
	return true
}

// badFanOutError says that the children cannot be inserted: asking for them again would not help.
type badFanOutError struct{ err error }

func (e *badFanOutError) Error() string { return "fan-out refused: " + e.err.Error() }
func (e *badFanOutError) Unwrap() error { return e.err }

// fanOutEach is how long a fan-out may take for each of its jobs, beside the worker's patience: many times
// what it does take. With less, one of a million would never be made where the database is slow, and be
// tried for ever.
const fanOutEach = time.Millisecond

// writeFanOut tries for as long as the database does not answer, or a lease long if the worker stops, like a
// settle: the fence makes a fan-out that was made, and whose answer was lost, come back as lost.
func (w *Worker) writeFanOut(claim *store.Claim, plan *tree.Plan) error {
	deadline := w.sinceStart() + w.config.Lease
	for try := 0; ; try++ {
		ctx, cancel := context.WithTimeout(w.fanOuts, w.config.patience(try)+time.Duration(len(plan.Specs))*fanOutEach)
		got, err := w.client.store.FanOut(ctx, w.ID(), claim.Fence, plan)
		cancel()
		var dead *DeadChildError
		var duplicate *DuplicateError
		switch {
		case err == nil:
			if got.Stopped {
				w.settler.add(w.ending(claim, store.EndStopped))
				return nil
			}
			w.held.forget(claim.Fence)
			switch {
			case !got.Lost:
				w.log(slog.LevelDebug, "coppice: job fanned out", claim, slog.Int("round", claim.Round), slog.Int("children", got.Made))
				w.missFinalizer(claim)
				if plan.SealBy > 0 && got.Made == 0 && plan.Roots > 0 { // as when each round asks for the child that lists the others by one key, or a live job holds its dedup key
					w.log(slog.LevelWarn, "coppice: a job waits for more children, and none of those that it asked for was made, for their keys are taken: if nobody else seals it, it is given up", claim)
				}
			case try == 0:
				w.log(slog.LevelWarn, "coppice: the claim was lost; its fan-out is not made", claim)
			}
			if w.lanes[claim.Queue].makesRoom() {
				got.Woken = append(got.Woken, claim.Queue)
			}
			w.client.Wake(got.Woken...)
			if try > 0 {
				w.fanOutFailures.Recovered()
			}
			return nil
		case errors.As(err, &dead):
			return dead
		case errors.As(err, &duplicate) && (duplicate.Waits || duplicate.Behind):
			holder := "the job's own"
			switch {
			case duplicate.Behind:
				holder = fmt.Sprintf("that of job %d behind it in its group", duplicate.ID)
			case duplicate.ID != claim.ID:
				holder = fmt.Sprintf("that of job %d above it", duplicate.ID)
			}
			return &badFanOutError{fmt.Errorf("dedup key %q of %s is %s, which holds it for as long as it waits; name children with tree.Key, or use another key",
				duplicate.Key, duplicate.Path, holder)}
		case errors.As(err, &duplicate):
			return duplicate
		case store.IsRefused(err), errors.Is(err, store.ErrNoNewChild):
			return err // nothing was written, nor would be
		case w.sinceStart() > deadline && store.IsStatementCancelled(err):
			return err // it was not made, and takes longer than the server allows (statement_timeout): somebody must hear of that
		case (w.sinceStart() > deadline || w.fanOuts.Err() != nil || store.IsPoolClosed(err)) && w.releasing.Load():
			// Whether it was made is unknown. The job comes back to its queue if it was not: the next beat finds
			// that nobody holds it, or its lease runs out.
			w.held.forget(claim.Fence)
			w.fanOutsLeft.Add(1)
			w.log(slog.LevelWarn, "coppice: fan-out given up", claim, slog.String("error", err.Error()))
			return nil
		}
		w.client.unanswered(err)
		w.fanOutFailures.Failed(err, "job_id", int64(claim.ID), "kind", claim.Kind)
		<-time.After(retryIn(try))
	}
}

// retryIn is how long to wait before trying once more to write an outcome.
func retryIn(try int) time.Duration {
	return min(50*time.Millisecond<<min(try, 10), 5*time.Second)
}
