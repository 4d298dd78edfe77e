package engine

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/claim"
	"github.com/coppicehq/coppice/internal/store/control"
	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

func claimOf(id tree.ID, seq int64) claim.Claim {
	return claim.Claim{Fence: jobsql.Fence{ID: id, Seq: seq}}
}

// startOn starts a claim and returns its handler's context.
func startOn(t *testing.T, c *heldClaims, f jobsql.Fence) context.Context {
	t.Helper()
	ctx, cancel := context.WithCancelCause(t.Context())
	t.Cleanup(func() { cancel(nil) })
	require.Equal(t, claimRun, c.start(ctx, f, cancel))
	return ctx
}

func TestClaimRepeatedAfterACrashKeepsItsHandler(t *testing.T) {
	t.Parallel()
	c := newHeldClaims()
	first := c.take([]claim.Claim{claimOf(1, 1), claimOf(2, 1)})
	require.Len(t, first, 2)
	ctx := startOn(t, c, first[0].Fence)
	again := c.take([]claim.Claim{claimOf(1, 1), claimOf(2, 1), claimOf(3, 1)})
	require.Equal(t, []claim.Claim{claimOf(3, 1)}, again, "only what the worker does not hold yet runs")
	require.NoError(t, ctx.Err(), "the handler keeps running")
	require.True(t, c.holds(first[0].Fence))
	require.Len(t, c.jobs, 3)
}

func TestClaimWithAHigherNumberCancelsTheOldHandler(t *testing.T) {
	t.Parallel()
	c := newHeldClaims()
	old := c.take([]claim.Claim{claimOf(1, 1)})[0]
	ctx := startOn(t, c, old.Fence)
	now := c.take([]claim.Claim{claimOf(1, 3)})
	require.Len(t, now, 1)
	require.ErrorIs(t, context.Cause(ctx), ErrClaimLost)
	require.False(t, c.holds(old.Fence))
	require.Equal(t, []tree.ID{1}, c.running(), "the old handler is still running")
	require.Empty(t, c.ignoringCancellation())
	require.Equal(t, []context.Context{ctx}, c.ignoringCancellation())
	c.finish(old.Fence) // the old handler returns after the new claim
	require.Empty(t, c.running())
	newCtx := startOn(t, c, now[0].Fence)
	c.finish(old.Fence)
	c.drop([]settle.Outcome{{Fence: old.Fence}})
	require.True(t, c.holds(now[0].Fence), "what is written for the old claim does not end the new one")
	require.NoError(t, newCtx.Err())
	require.Equal(t, []tree.ID{1}, c.running())
}

func TestClaimThatWasLostBeforeItsHandlerRanNeverStarts(t *testing.T) {
	t.Parallel()
	c := newHeldClaims()
	old := c.take([]claim.Claim{claimOf(1, 1)})[0]
	c.take([]claim.Claim{claimOf(1, 2)})
	require.Equal(t, claimIgnore, c.start(t.Context(), old.Fence, func(error) {}))
	c.loseAll(ErrClaimLost)
	require.Equal(t, claimIgnore, c.start(t.Context(), jobsql.Fence{ID: 1, Seq: 2}, func(error) {}))
	require.Empty(t, c.jobs)
}

func TestLosingAllClaimsCancelsEveryHandlerAndHoldsItsJobUntilItEnds(t *testing.T) {
	t.Parallel()
	c := newHeldClaims()
	var running []context.Context
	for id := range tree.ID(5) {
		running = append(running, startOn(t, c, c.take([]claim.Claim{claimOf(id, 1)})[0].Fence))
	}
	c.finish(jobsql.Fence{ID: 3, Seq: 1})
	c.loseAll(ErrClaimLost)
	for id, ctx := range running {
		require.Equal(t, id != 3, errors.Is(context.Cause(ctx), ErrClaimLost), "handler %d", id)
		require.True(t, c.holds(jobsql.Fence{ID: tree.ID(id), Seq: 1}))
	}
	require.Equal(t, []tree.ID{0, 1, 2, 4}, c.running())
	for id := range tree.ID(3) {
		c.finish(jobsql.Fence{ID: id, Seq: 1})
		c.forget(jobsql.Fence{ID: id, Seq: 1})
	}
	require.Equal(t, []tree.ID{4}, c.running())
	require.Len(t, c.jobs, 2, "the running job, and the one with an unwritten outcome")
}

// TestJobMayBeClaimedAgainBeforeItsLastOutcomeIsDropped makes the settle's commit visible to a claim before the settler
// reports it.
func TestJobMayBeClaimedAgainBeforeItsLastOutcomeIsDropped(t *testing.T) {
	t.Parallel()
	c := newHeldClaims()
	old := c.take([]claim.Claim{claimOf(1, 1)})[0]
	startOn(t, c, old.Fence)
	c.finish(old.Fence)
	require.Len(t, c.take([]claim.Claim{claimOf(1, 2)}), 1)
	c.drop([]settle.Outcome{{Fence: old.Fence}})
	require.True(t, c.holds(jobsql.Fence{ID: 1, Seq: 2}))
}

func TestClaimThatWasHandedOutTwiceStartsOnce(t *testing.T) {
	t.Parallel()
	c := newHeldClaims()
	claim := []claim.Claim{{Fence: jobsql.Fence{ID: 1, Seq: 5}}}
	require.Len(t, c.take(claim), 1)
	c.loseAll(ErrClaimLost) // before it started; the server crashed and lost the claim
	require.Len(t, c.take(claim), 1, "claimed again under the same number")
	cancel := func(error) {}
	require.Equal(t, claimRun, c.start(t.Context(), claim[0].Fence, cancel), "the first of the two copies")
	require.Equal(t, claimIgnore, c.start(t.Context(), claim[0].Fence, cancel), "the second, while the first runs")
	c.finish(claim[0].Fence)
	require.Equal(t, claimIgnore, c.start(t.Context(), claim[0].Fence, cancel), "the second, after it")
}

func TestJobHeldWhileItsStartIsRecordedIsReleased(t *testing.T) {
	t.Parallel()
	c := newHeldClaims()
	jobs := c.take([]claim.Claim{claimOf(1, 1), claimOf(2, 1), claimOf(3, 1)})
	for _, claim := range jobs {
		startOn(t, c, claim.Fence)
	}
	c.apply([]control.Directive{{Fence: jobs[0].Fence, Held: true}})
	c.take([]claim.Claim{claimOf(2, 2)})
	var begun []bool
	for _, claim := range jobs {
		begun = append(begun, c.begin(t.Context(), claim.Fence))
	}
	require.Equal(t, []bool{false, false, true}, begun)
}
