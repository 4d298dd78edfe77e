package storetest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Outcome returns an outcome of the given kind for a claim.
func Outcome(c *claim.Claim, end settle.Kind) settle.Outcome {
	return settle.Outcome{
		Fence: c.Fence, Location: c.Location, ParentID: c.ParentID, Round: c.Round, Queue: c.Queue, Keys: c.Keys, End: end, Keep: true,
	}
}

// Completed returns a successful outcome, with a result if the job has a parent.
func Completed(c *claim.Claim) settle.Outcome {
	e := Outcome(c, settle.Completed)
	if c.ParentID != 0 {
		e.Result = fmt.Appendf(nil, `{"id": %d}`, c.ID)
	}
	return e
}

// Dead returns an outcome that moves the job to the dead-letter queue.
func Dead(c *claim.Claim) settle.Outcome {
	e := Outcome(c, settle.Dead)
	e.Reason, e.Outcome, e.Error = tree.ReasonFatal, tree.OutcomeError, "no such file"
	return e
}

// Failed returns a failure that is retried at once.
func Failed(c *claim.Claim) settle.Outcome {
	e := Outcome(c, settle.Retry)
	e.Outcome, e.Error = tree.OutcomeError, "try again"
	return e
}

// AllOutcomes returns outcomes of every kind for a claim, by name.
func AllOutcomes(c *claim.Claim) map[string]settle.Outcome {
	later := Failed(c)
	later.Delay = Timeout
	snoozed := Outcome(c, settle.Snoozed)
	snoozed.Delay = Timeout
	return map[string]settle.Outcome{
		"completed": Completed(c), "dead": Dead(c), "failed": Failed(c), "failed, later": later, "snoozed": snoozed,
		"released": Outcome(c, settle.Released), "cancelled": Outcome(c, settle.Cancelled),
	}
}

// RetryOnLockTimeout retries op after each lock timeout, as workers and reapers do: on a busy machine a lock holder may take more
// than the store's two seconds to commit. It gives up after about Timeout, so that a lock that is never released fails one test and
// not the package.
func RetryOnLockTimeout(op func() error) (err error) {
	const tries = int(Timeout / (2 * time.Second))
	for range tries {
		if err = op(); !store.IsLockedOut(err) {
			return err
		}
	}
	return err
}

// RetryingStore is a store whose Settle retries after lock timeouts.
type RetryingStore struct{ *store.Store }

// Settle settles the outcomes, and merges the results of its attempts.
func (s RetryingStore) Settle(ctx context.Context, w tree.WorkerID, endings []settle.Outcome) (got *settle.Result, err error) {
	err = RetryOnLockTimeout(func() error {
		more, err := settle.Settle(ctx, pgdb.Of(s.Store), w, endings)
		if more != nil {
			if got != nil {
				mergeSettled(more, got)
			}
			got = more
			endings = slices.DeleteFunc(slices.Clone(endings), func(e settle.Outcome) bool {
				return err != nil && !slices.Contains(more.Lost, e.Fence)
			})
		}
		return err
	})
	return got, err
}

// Settle is the store's Settle, retried after lock timeouts.
func (k *Fixture) Settle(ctx context.Context, w tree.WorkerID, endings []settle.Outcome) (*settle.Result, error) {
	return RetryingStore{k.Store}.Settle(ctx, w, endings)
}

// MustSettle settles the outcomes and requires that no claim was lost.
func (k *Fixture) MustSettle(w tree.WorkerID, endings ...settle.Outcome) *settle.Result {
	k.T.Helper()
	got, err := k.Settle(k.T.Context(), w, endings)
	require.NoError(k.T, err)
	require.Empty(k.T, got.Lost)
	return got
}

// CompleteNext claims n jobs of a queue and completes them.
func (k *Fixture) CompleteNext(w tree.WorkerID, queue string, n int) {
	k.T.Helper()
	k.settleNext(w, queue, n, Completed)
}

// Kill claims n jobs of a queue and dead-letters them.
func (k *Fixture) Kill(w tree.WorkerID, queue string, n int) {
	k.T.Helper()
	k.settleNext(w, queue, n, Dead)
}

func (k *Fixture) settleNext(w tree.WorkerID, queue string, n int, outcome func(*claim.Claim) settle.Outcome) {
	k.T.Helper()
	claims := k.MustClaim(w, queue, n)
	require.Len(k.T, claims, n)
	var outcomes []settle.Outcome
	for i := range claims {
		outcomes = append(outcomes, outcome(&claims[i]))
	}
	k.MustSettle(w, outcomes...)
}

// KillWithError dead-letters the next job of a queue with the given error text.
func (k *Fixture) KillWithError(w tree.WorkerID, queue, text string) tree.ID {
	k.T.Helper()
	e := Dead(&k.MustClaim(w, queue, 1)[0])
	e.Error = text
	k.MustSettle(w, e)
	return e.ID
}

// mergeSettled adds the result of another settle to r, except for Lost.
func mergeSettled(r, other *settle.Result) {
	r.Woken = pgdb.Union(r.Woken, other.Woken)
	for queue, ready := range other.Ready {
		r.Ready[queue] = slices.Concat(r.Ready[queue], ready)
	}
	r.Closing = pgdb.Union(r.Closing, other.Closing)
	r.Ended = pgdb.Union(r.Ended, other.Ended)
}
