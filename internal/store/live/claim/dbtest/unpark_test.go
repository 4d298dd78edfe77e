package dbtest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/upkeep/integrity"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func unparkRequests(k *storetest.Fixture) int {
	return k.QueryInt(`SELECT count(*) FROM coppice.marks`)
}

func TestGroupWithoutWaitersWritesNoUnparkRequest(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(storetest.Grouped("a"), storetest.Grouped("b"))
	claims := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, claims, 2)
	later := k.MustInsert(storetest.Grouped("a"), storetest.Grouped("a"))
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10), "the group's running job is flagged as having waiters")
	k.MustSettle(w, storetest.Completed(&claims[1]))
	require.Zero(t, unparkRequests(k))
	k.MustSettle(w, storetest.Completed(&claims[0]))
	require.Equal(t, 1, unparkRequests(k))
	claims = k.MustClaim(w, tree.DefaultQueue, 10)
	require.Equal(t, later[:1], storetest.IDsOf(claims))
	k.MustSettle(w, storetest.Completed(&claims[0]))
	require.Equal(t, 1, unparkRequests(k), "the next was parked when this one began")
	claims = k.MustClaim(w, tree.DefaultQueue, 10)
	require.Equal(t, later[1:], storetest.IDsOf(claims))
	k.MustSettle(w, storetest.Completed(&claims[0]))
	require.Zero(t, unparkRequests(k))
}

// The settle has already seen that the job has no waiters.
func TestNoJobIsParkedBehindOneThatIsBeingSettled(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(storetest.Grouped("a"))
	first := k.MustClaim(w, tree.DefaultQueue, 10)
	second := k.MustInsert(storetest.Grouped("a"))
	commit := k.Lock(`DELETE FROM coppice.jobs WHERE id = $1`, int64(first[0].ID))
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10))
	require.Zero(t, parked(k, second[0]))
	commit()
	require.Equal(t, second, storetest.IDsOf(k.MustClaim(w, tree.DefaultQueue, 10)))
}

// The second job has a limit, whose capacity other jobs might use.
func TestClaimsDoNotSpinWhileAGroupsRunningJobIsLocked(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(storetest.Grouped("a"))
	first := k.MustClaim(w, tree.DefaultQueue, 10)
	second := k.MustInsert(storetest.Grouped("a", tree.Limit("l")))
	commit := k.Lock(`DELETE FROM coppice.jobs WHERE id = $1`, int64(first[0].ID))
	got, err := storetest.Claim(t.Context(), k, storetest.Request{Request: claim.Request{
		WorkerID: w, Queue: tree.DefaultQueue, Limit: 10, WorkKinds: []string{"task"},
	}})
	require.NoError(t, err)
	require.Empty(t, got.Jobs)
	require.False(t, got.More)
	commit()
	require.Equal(t, second, storetest.IDsOf(k.MustClaim(w, tree.DefaultQueue, 10)))
}

func TestFinalizerThatPrecedesParkedJobsUnparksThem(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	// A finalizer has a lower id than its child, and all the jobs share one group.
	ids := k.MustInsert(storetest.Grouped("a").Add(storetest.Grouped("a")), storetest.Grouped("a"), storetest.Grouped("a"))
	var order []tree.ID
	for range ids {
		claims := k.MustClaim(w, tree.DefaultQueue, 10)
		require.Len(t, claims, 1)
		order = append(order, claims[0].ID)
		k.MustSettle(w, storetest.Completed(&claims[0]))
	}
	require.Equal(t, []tree.ID{ids[1], ids[0], ids[2], ids[3]}, order)
}

func TestStrandedJobIsFoundAndRepaired(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(storetest.Grouped("a"))
	first := k.MustClaim(w, tree.DefaultQueue, 10)
	k.MustInsert(storetest.Grouped("a"))
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10))
	k.Exec(`UPDATE coppice.jobs SET followed = false`)
	found, err := k.Check(t.Context(), store.CheckOptions{})
	require.NoError(t, err)
	require.Len(t, found.Findings, 1)
	require.Equal(t, integrity.StrandedJob, found.Findings[0].Invariant)
	_, err = k.Repair(t.Context(), storetest.Actor())
	require.NoError(t, err)
	k.MustSettle(w, storetest.Completed(&first[0]))
	require.Len(t, k.MustClaim(w, tree.DefaultQueue, 10), 1)
}

// A deploy removes a handler while jobs of its kind are parked.
func TestLimitCapacityPassesJobsWithoutAHandler(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	register := func(kinds ...string) tree.WorkerID {
		id, _, err := lease.Register(t.Context(), pgdb.Of(k), lease.WorkerInfo{
			Name: "w", Host: "h", PID: 1, Queues: []string{"a", "b"}, Kinds: kinds, Lease: time.Hour,
		})
		require.NoError(t, err)
		return id
	}
	before := register("task", "rare")
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, storetest.Actor()))
	gone := func(queue string) *tree.Node { return tree.New(storetest.Rare{}, tree.Queue(queue), tree.Limit("l")) }
	ids := k.MustInsert(storetest.Limited("l", tree.Queue("a")), gone("a"), gone("b"), gone("b"), storetest.Limited("l", tree.Queue("b")))
	request := storetest.RandomClaimRequest(before, "a", 10)
	request.WorkKinds = []string{"task", "rare"}
	got, err := storetest.Claim(t.Context(), k, request)
	require.NoError(t, err)
	require.Equal(t, ids[:1], storetest.IDsOf(got.Jobs))
	request.Queue = "b"
	more, err := storetest.Claim(t.Context(), k, request)
	require.NoError(t, err)
	require.Empty(t, more.Jobs)
	require.Equal(t, 4, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE parked`))
	k.MustSettle(before, storetest.Completed(&got.Jobs[0]))
	k.ExpireLease(before)
	after := register("task")
	require.Empty(t, k.MustClaim(after, "a", 10))
	require.Equal(t, ids[4:], storetest.IDsOf(k.MustClaim(after, "b", 10)))
}

// Nearly all jobs of the limit are in one group.
func TestUnparkingForALimitSkipsJobsThatTheirGroupBlocks(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.NewWithoutAutovacuum(t)
	w := k.Worker()
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, storetest.Actor()))
	behind := make([]*tree.Node, 3_000)
	for i := range behind {
		behind[i] = storetest.Limited("l", tree.Group("g"))
	}
	k.MustInsert(append([]*tree.Node{storetest.Limited("l", tree.Group("g"), tree.Delay(time.Hour))}, behind...)...)
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 1_000))
	ids := k.MustInsert(storetest.Limited("l"), storetest.Limited("l"))
	first := k.MustClaim(w, tree.DefaultQueue, 1_000)
	require.Equal(t, ids[:1], storetest.IDsOf(first))
	require.Equal(t, 3_001, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE parked`))
	k.MustSettle(w, storetest.Completed(&first[0]))
	s, r := k.WithRecorder()
	got, err := storetest.Claim(t.Context(), s, storetest.RandomClaimRequest(w, tree.DefaultQueue, 10))
	require.NoError(t, err)
	require.Equal(t, ids[1:], storetest.IDsOf(got.Jobs))
	k.MustSettle(w, storetest.Completed(&got.Jobs[0])) // another unpark request, for the statements to find
	k.MustInsert(storetest.Limited("l"))
	plan := k.MustExplain(r.Sent, "force_generic_plan", true)["unpark"]
	require.Less(t, plan.Buffers(), 500, "checking each blocked job would take five pages")
	rows, err := k.Limits(t.Context(), "", 1)
	require.NoError(t, err)
	require.Zero(t, rows[0].Parked, "jobs that their group blocks do not wait for capacity")
}

// For example, a caller's transaction repositions the job and stays open.
func TestLockedParkedJobBlocksNoClaim(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, storetest.Actor()))
	ids := k.MustInsert(storetest.Limited("l"), storetest.Limited("l"))
	first := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, first, 1)
	commit := k.Lock(`UPDATE coppice.jobs SET priority = priority WHERE id = ANY ($1)`, ids[1:])
	k.MustSettle(w, storetest.Completed(&first[0]))
	more := k.MustInsert(storetest.Tree(), storetest.Grouped("g"), storetest.Limited("other"))
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
	defer cancel()
	got, err := storetest.Claim(ctx, k, storetest.RandomClaimRequest(w, tree.DefaultQueue, 10))
	require.NoError(t, err, "it does not wait for the lock")
	require.Equal(t, more, storetest.IDsOf(got.Jobs))
	require.False(t, got.More, "an immediate retry would find nothing")
	require.Equal(t, 100*time.Millisecond, got.NextDue)
	require.NoError(t, k.SetLimit(ctx, "l", store.Limit{MaxRunning: 2}, storetest.Actor()))
	commit()
	require.Equal(t, ids[1:], storetest.IDsOf(k.MustClaim(w, tree.DefaultQueue, 10)))
}

// A claim can be in flight while its worker begins to stop, or reloads its kinds. No worker can then run the tree's jobs.
func TestLateClaimLeavesALimitedTreeToTheNextWorker(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	for _, change := range []string{`stopping = true`, `kinds = '{}'`} {
		old := k.Worker()
		k.MustInsert(storetest.Tree(storetest.Tasks(2)...).With(tree.MaxRunning(1)))
		k.Exec(`UPDATE coppice.workers SET ` + change)
		require.Empty(t, k.MustClaim(old, tree.DefaultQueue, 10), change)
		require.Len(t, k.MustClaim(k.Worker(), tree.DefaultQueue, 10), 1, change)
	}
}
