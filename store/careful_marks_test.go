package store_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (k *kit) marks() int { return k.number(`SELECT count(*) FROM coppice.marks`) }

func TestAGroupThatKeepsNobodyWaitingLeavesNoMark(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	k.insert(grouped("a"), grouped("b"))
	claims := k.claim(w, tree.DefaultQueue, 10)
	require.Len(t, claims, 2)
	later := k.insert(grouped("a"), grouped("a"))
	require.Empty(t, k.claim(w, tree.DefaultQueue, 10), "one of them runs, and is told that others wait")
	k.settle(w, completed(&claims[1]))
	require.Zero(t, k.marks())
	k.settle(w, completed(&claims[0]))
	require.Equal(t, 1, k.marks())
	claims = k.claim(w, tree.DefaultQueue, 10)
	require.Equal(t, later[:1], idsOf(claims))
	k.settle(w, completed(&claims[0]))
	require.Equal(t, 1, k.marks(), "the next was parked when this one began")
	claims = k.claim(w, tree.DefaultQueue, 10)
	require.Equal(t, later[1:], idsOf(claims))
	k.settle(w, completed(&claims[0]))
	require.Zero(t, k.marks())
}

// TestNobodyIsParkedBehindAJobThatIsBeingSettled has a claim look at a group while the outcome of the one that runs is
// written: that has seen already that nobody was parked.
func TestNobodyIsParkedBehindAJobThatIsBeingSettled(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	k.insert(grouped("a"))
	first := k.claim(w, tree.DefaultQueue, 10)
	second := k.insert(grouped("a"))
	commit := k.lock(`DELETE FROM coppice.jobs WHERE id = $1`, int64(first[0].ID))
	require.Empty(t, k.claim(w, tree.DefaultQueue, 10))
	require.Zero(t, k.parked(second[0]))
	commit()
	require.Equal(t, second, idsOf(k.claim(w, tree.DefaultQueue, 10)))
}

// TestClaimsRestWhileTheHeadOfAGroupIsLocked though the job behind it has a limit, whose room others might use.
func TestClaimsRestWhileTheHeadOfAGroupIsLocked(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	k.insert(grouped("a"))
	first := k.claim(w, tree.DefaultQueue, 10)
	second := k.insert(grouped("a", tree.Limit("l")))
	commit := k.lock(`DELETE FROM coppice.jobs WHERE id = $1`, int64(first[0].ID))
	got, err := k.Claim(t.Context(), store.ClaimRequest{WorkerID: w, Queue: tree.DefaultQueue, Limit: 10, WorkKinds: []string{"task"}})
	require.NoError(t, err)
	require.Empty(t, got.Jobs)
	require.False(t, got.More)
	commit()
	require.Equal(t, second, idsOf(k.claim(w, tree.DefaultQueue, 10)))
}

func TestWhoComesInBetweenLetsTheParkedGoOn(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	// A finalizer has a lower id than its child, which is in its group too, as are those that come later.
	ids := k.insert(grouped("a").Add(grouped("a")), grouped("a"), grouped("a"))
	var order []tree.ID
	for range ids {
		claims := k.claim(w, tree.DefaultQueue, 10)
		require.Len(t, claims, 1)
		order = append(order, claims[0].ID)
		k.settle(w, completed(&claims[0]))
	}
	require.Equal(t, []tree.ID{ids[1], ids[0], ids[2], ids[3]}, order)
}

func TestAParkedJobThatNobodyWouldWakeIsFoundAndMended(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	k.insert(grouped("a"))
	first := k.claim(w, tree.DefaultQueue, 10)
	k.insert(grouped("a"))
	require.Empty(t, k.claim(w, tree.DefaultQueue, 10))
	k.exec(`UPDATE coppice.jobs SET followed = false`)
	found, err := k.Check(t.Context(), store.CheckOptions{})
	require.NoError(t, err)
	require.Len(t, found.Findings, 1)
	require.Equal(t, store.StrandedJob, found.Findings[0].Invariant)
	_, err = k.Repair(t.Context(), me())
	require.NoError(t, err)
	k.settle(w, completed(&first[0]))
	require.Len(t, k.claim(w, tree.DefaultQueue, 10), 1)
}

// TestRoomGoesPastAKindThatNobodyHandlesAnyMore is a deploy that takes a handler away while jobs of its kind are parked.
func TestRoomGoesPastAKindThatNobodyHandlesAnyMore(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	both := func(kinds ...string) tree.WorkerID {
		id, _, err := k.Register(t.Context(), store.WorkerInfo{Name: "w", Host: "h", PID: 1, Queues: []string{"a", "b"}, Kinds: kinds, Lease: time.Hour})
		require.NoError(t, err)
		return id
	}
	before := both("task", "rare")
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, me()))
	gone := func(queue string) *tree.Node { return tree.New(rare{}, tree.Queue(queue), tree.Limit("l")) }
	ids := k.insert(limited("l", tree.Queue("a")), gone("a"), gone("b"), gone("b"), limited("l", tree.Queue("b")))
	ask := anyRequest(before, "a", 10)
	ask.WorkKinds = []string{"task", "rare"}
	got, err := k.Claim(t.Context(), ask)
	require.NoError(t, err)
	require.Equal(t, ids[:1], idsOf(got.Jobs))
	ask.Queue = "b"
	more, err := k.Claim(t.Context(), ask)
	require.NoError(t, err)
	require.Empty(t, more.Jobs)
	require.Equal(t, 4, k.number(`SELECT count(*) FROM coppice.jobs WHERE parked`))
	k.settle(before, completed(&got.Jobs[0]))
	k.expire(before)
	after := both("task")
	require.Empty(t, k.claim(after, "a", 10))
	require.Equal(t, ids[4:], idsOf(k.claim(after, "b", 10)))
}

// TestALimitsRoomIsNotLookedForAmongThoseBehindTheirGroup has a limit that a group shares of which nearly all jobs are.
func TestALimitsRoomIsNotLookedForAmongThoseBehindTheirGroup(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newCrowd(t)
	w := k.worker()
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, me()))
	behind := make([]*tree.Node, 3_000)
	for i := range behind {
		behind[i] = limited("l", tree.Group("g"))
	}
	k.insert(append([]*tree.Node{limited("l", tree.Group("g"), tree.Delay(time.Hour))}, behind...)...)
	require.Empty(t, k.claim(w, tree.DefaultQueue, 1_000))
	ids := k.insert(limited("l"), limited("l"))
	first := k.claim(w, tree.DefaultQueue, 1_000)
	require.Equal(t, ids[:1], idsOf(first))
	require.Equal(t, 3_001, k.number(`SELECT count(*) FROM coppice.jobs WHERE parked`))
	k.settle(w, completed(&first[0]))
	s, r := k.recorded()
	got, err := s.Claim(t.Context(), anyRequest(w, tree.DefaultQueue, 10))
	require.NoError(t, err)
	require.Equal(t, ids[1:], idsOf(got.Jobs))
	k.settle(w, completed(&got.Jobs[0])) // another mark, for the statements to find
	k.insert(limited("l"))
	plan := k.explain(r.sent, "force_generic_plan", true)["unpark"]
	require.Less(t, plan.buffers(), 500, "pages: looking at each of those behind takes five a job")
	rows, err := k.Limits(t.Context(), "", 1)
	require.NoError(t, err)
	require.Zero(t, rows[0].Parked, "those behind their group do not wait for room")
}

// TestATransactionThatKeepsAParkedJobLockedStopsNoClaim is a request that replaces a job, and goes on for a while before it commits.
func TestATransactionThatKeepsAParkedJobLockedStopsNoClaim(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, me()))
	ids := k.insert(limited("l"), limited("l"))
	first := k.claim(w, tree.DefaultQueue, 10)
	require.Len(t, first, 1)
	commit := k.lock(`UPDATE coppice.jobs SET priority = priority WHERE id = ANY ($1)`, ids[1:])
	k.settle(w, completed(&first[0]))
	more := k.insert(wood(), grouped("g"), limited("other"))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	got, err := k.Claim(ctx, anyRequest(w, tree.DefaultQueue, 10))
	require.NoError(t, err, "it waits for nobody")
	require.Equal(t, more, idsOf(got.Jobs))
	require.False(t, got.More, "there is nothing to be had by asking again at once")
	require.Equal(t, 100*time.Millisecond, got.NextDue)
	require.NoError(t, k.SetLimit(ctx, "l", store.Limit{MaxRunning: 2}, me()))
	commit()
	require.Equal(t, ids[1:], idsOf(k.claim(w, tree.DefaultQueue, 10)))
}
