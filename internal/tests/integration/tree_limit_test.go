package integration_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// limitedTrees is a database with a worker of the queues default and other.
type limitedTrees struct {
	*storetest.Fixture
	w tree.WorkerID
}

func newLimitedTrees(t *testing.T) limitedTrees {
	t.Helper()
	k := storetest.New(t)
	w, _, err := lease.Register(t.Context(), pgdb.Of(k), lease.WorkerInfo{
		Name: "test", Host: "test", PID: 1, Lease: time.Hour,
		Queues: []string{"default", "other"}, Kinds: []string{"task"}, Finalizes: []string{"task"},
	})
	require.NoError(t, err)
	return limitedTrees{k, w}
}

// claim claims all that may start in both queues, and checks that exactly n jobs did.
func (k limitedTrees) claim(n int) (claims []claim.Claim) {
	k.T.Helper()
	for range 2 { // a claim in one queue may unpark jobs in the other
		claims = slices.Concat(claims, k.MustClaim(k.w, "default", 100), k.MustClaim(k.w, "other", 100))
	}
	require.Len(k.T, claims, n)
	testcheck.AssertInvariants(k.T, k.Store)
	return claims
}

func (k limitedTrees) complete(claims ...claim.Claim) {
	k.T.Helper()
	for i := range claims {
		k.MustSettle(k.w, storetest.Completed(&claims[i]))
	}
}

func (k limitedTrees) fanOut(c *claim.Claim, children ...*tree.Node) {
	k.T.Helper()
	_, err := enqueue.FanOut(k.T.Context(), pgdb.Of(k), k.w, c.Fence, storetest.FanOutOf(k.T, children...))
	require.NoError(k.T, err)
}

func (k limitedTrees) limit(id tree.ID, n int) {
	k.T.Helper()
	changed, err := k.LimitTree(k.T.Context(), id, n, storetest.Actor())
	require.NoError(k.T, err)
	require.True(k.T, changed)
}

func (k limitedTrees) cascade(root tree.ID) {
	k.T.Helper()
	_, err := control.Cascade(k.T.Context(), pgdb.Of(k), root)
	require.NoError(k.T, err)
}

func limitedRoot(n int, children ...*tree.Node) *tree.Node {
	return tree.New(storetest.Task{}, tree.MaxRunning(n)).Add(children...)
}

func TestTreeLimitCoversAllChildrenAndLeavesNoRows(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newLimitedTrees(t)
	root := k.MustInsert(limitedRoot(2, storetest.Tasks(1)...).With(tree.Open(time.Hour)))[0]
	k.MustAddChildren(root, storetest.Tasks(2, tree.Queue("other"))...)
	running := k.claim(2)
	require.Equal(t, []tree.ID{root + 1, root + 2}, storetest.IDsOf(running))
	full := k.Obstacle(root+3, store.BecauseTreeFull)
	require.Equal(t, [2]int{2, 2}, [2]int{full.Count, full.Most})
	require.Empty(t, k.MustJob(root+3).LimitKey)

	k.fanOut(&running[0], storetest.Tasks(400)...) // by COPY
	deeper := k.claim(1)
	require.Equal(t, root+1, deeper[0].ParentID, "the deepest job starts first")
	k.MustSettle(k.w, storetest.Dead(&deeper[0]))
	running[0] = k.claim(1)[0]
	k.MustRestore(deadletter.RestoreOptions{}, deeper[0].ID)
	k.claim(0)
	k.complete(running[0])
	running[0] = k.claim(1)[0]
	require.Equal(t, deeper[0].ID, running[0].ID)

	// The limit survives the death of the root.
	_, err := k.DeadLetter(t.Context(), root, store.ScopeTree, storetest.Actor(), nil)
	require.NoError(t, err)
	k.complete(running...)
	k.cascade(root)
	k.RequireState(tree.Dead, root)
	k.limit(root, 3)
	k.MustRestore(deadletter.RestoreOptions{}, root)
	running = k.claim(3)

	k.MustCancel(root, store.ScopeTree)
	k.complete(running...)
	k.cascade(root)
	k.claim(0)
	require.Zero(t, k.QueryInt(`SELECT (SELECT count(*) FROM coppice.jobs) + (SELECT count(*) FROM coppice.marks)
		+ (SELECT count(*) FROM coppice.limits)`))
	_, err = k.LimitTree(t.Context(), root, 1, storetest.Actor())
	require.ErrorAs(t, err, new(*store.NotLiveError))
}

func TestTreeLimitChangesWhileTheTreeRuns(t *testing.T) {
	t.Parallel()
	k := newLimitedTrees(t)
	root := k.MustInsert(storetest.Tree(storetest.Tasks(20)...))[0]
	running := k.MustClaim(k.w, "default", 3)
	k.limit(running[0].ID, 2)
	k.claim(0)
	k.fanOut(&running[0], storetest.Tasks(5)...)
	k.claim(0)
	k.MustSettle(k.w, storetest.Dead(&running[1])) // it was claimed without keys
	k.claim(1)
	k.limit(root, 5)
	k.claim(3)
	k.limit(root, 0)
	k.claim(18)
	require.Equal(t, 3, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'tree_limit'`))
}

func TestTreeLimitPassesOverJobsThatCannotStart(t *testing.T) {
	t.Parallel()
	k := newLimitedTrees(t)
	require.NoError(t, k.SetLimit(t.Context(), "api", store.Limit{MaxRunning: 1}, storetest.Actor()))
	k.MustInsert(storetest.Grouped("g"), storetest.Limited("api"))
	outside := k.claim(2)
	_, err := k.PauseQueue(t.Context(), "other", storetest.Actor())
	require.NoError(t, err)
	root := k.MustInsert(limitedRoot(1,
		storetest.Grouped("g"), storetest.Limited("api"), tree.New(storetest.Task{}, tree.Queue("other")),
		tree.New(storetest.Task{}, tree.Queue("unserved")), tree.New(storetest.Rare{}), tree.New(storetest.Task{})))[0]
	running := k.claim(1)
	require.Equal(t, root+6, running[0].ID)

	// Capacity that the tree cannot use goes to other jobs of the limit.
	k.MustInsert(storetest.Limited("api"))
	k.claim(0)
	k.complete(outside...)
	k.complete(k.claim(1)...)
	for _, want := range []tree.ID{root + 1, root + 2} {
		k.complete(running...)
		running = k.claim(1)
		require.Equal(t, want, running[0].ID)
	}
	k.complete(running...)
	k.claim(0)
	_, err = k.ResumeQueue(t.Context(), "other", storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, root+3, k.claim(1)[0].ID)
}

func TestStrandedTreeIsFoundAndUnparked(t *testing.T) {
	t.Parallel()
	k := newLimitedTrees(t)
	k.MustInsert(limitedRoot(1, storetest.Tasks(3)...))
	k.complete(k.claim(1)...)
	k.Exec(`DELETE FROM coppice.marks`)
	stranded := `SELECT count(*) FROM coppice.jobs j WHERE ` + pgdb.Of(k.Store).SQL(claim.StrandedJob)
	require.Equal(t, 2, k.QueryInt(stranded))
	woken, err := claim.Unpark(t.Context(), pgdb.Of(k), 100)
	require.NoError(t, err)
	require.Equal(t, []string{"default"}, woken)
	k.claim(1)
}

// The whole tree has 111,111 jobs. Breadth first, every job that ran would add ten live ones.
func TestTreeLimitBoundsTheLiveJobsOfADeepFanOut(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const limit, width, depth, steps = 4, 10, 5, 600
	k := newLimitedTrees(t)
	random := rand.New(rand.NewPCG(1, 2))
	queues := []string{"default", "other"}
	root := k.MustInsert(tree.New(storetest.Task{}, tree.MaxRunning(limit)))[0]
	level := map[tree.ID]int{0: -1}
	var running []claim.Claim
	peak, finalized := 0, 0
	for range steps {
		for len(running) == 0 || random.IntN(3) > 0 {
			running = append(running, k.MustClaim(k.w, queues[random.IntN(2)], 10)...)
		}
		require.LessOrEqual(t, len(running), limit)
		i := random.IntN(len(running))
		c := running[i]
		running = slices.Delete(running, i, i+1)
		if level[c.ID] = level[c.ParentID] + 1; c.Round == 0 && level[c.ID] < depth {
			k.fanOut(&c, storetest.Tasks(width, tree.Queue(queues[level[c.ID]%2]))...)
			peak = max(peak, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE root_id = $1`, int64(root)))
			continue
		}
		k.complete(c)
		finalized += c.Round
	}
	t.Logf("at most %d live jobs; %d branches finished", peak, finalized)
	require.LessOrEqual(t, peak, limit*width*depth)
	require.Greater(t, finalized, steps/20)
}

func TestClaimInALimitedTreeReadsNoParkedJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, analyzed := range []string{"never", "empty", "full"} {
		k := newLimitedTrees(t)
		k.DisableAutovacuum()
		if analyzed == "empty" {
			k.Exec(`ANALYZE coppice.jobs`)
		}
		k.MustInsert(limitedRoot(2, storetest.Tasks(5_000)...))
		running := k.MustClaim(k.w, "default", 100)
		k.Exec(`UPDATE coppice.jobs SET parked = true, followed = true, tree_parked = true WHERE state = 'ready'`)
		k.Vacuum(`coppice.jobs`)
		if analyzed == "full" {
			k.Exec(`ANALYZE coppice.jobs`)
		}
		k.complete(running[0])
		recorded, recorder := k.WithRecorder()
		got, err := storetest.Claim(t.Context(), recorded, storetest.ClaimRequest(k.w, "default", 10))
		require.NoError(t, err)
		require.Len(t, got.Jobs, 1)
		k.complete(running[1])
		for name, plan := range k.MustExplain(recorder.Sent, "force_generic_plan", true) {
			require.Less(t, plan.RowsRead(), 100, "%s, analyzed %s", name, analyzed)
		}
	}
}
