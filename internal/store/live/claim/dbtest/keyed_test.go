package dbtest_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestGroupRunsOneJobAtATimeInOrderAcrossRetries(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Grouped("a"), storetest.Grouped("b", tree.Priority(5)),
		storetest.Grouped("a", tree.Priority(-5)), storetest.Tree(), storetest.Grouped("b", tree.Delay(time.Hour)), storetest.Grouped("b"))
	claims := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Equal(t, []tree.ID{ids[0], ids[3], ids[1]}, storetest.IDsOf(claims), "the first job of each group, and the job without one")
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10))
	k.MustSettle(w, storetest.Failed(&claims[0]))
	again := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Equal(t, []tree.ID{ids[0]}, storetest.IDsOf(again))
	back := storetest.Failed(&again[0])
	back.Delay = time.Hour
	k.MustSettle(w, back)
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10), "a job in backoff keeps its place")
	_, err := k.RunNow(t.Context(), ids[0], store.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	again = k.MustClaim(w, tree.DefaultQueue, 10)
	require.Equal(t, []string{tree.DefaultQueue}, k.MustSettle(w, storetest.Dead(&again[0])).Woken, "a claim must unpark the next job")
	require.Equal(t, []tree.ID{ids[2]}, storetest.IDsOf(k.MustClaim(w, tree.DefaultQueue, 10)))
	k.MustSettle(w, storetest.Completed(&claims[2]))
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10), "a job that is due later blocks its successors")
	require.Equal(t, 1, k.MustCancel(ids[4], store.ScopeJob).Cancelled)
	require.Equal(t, []tree.ID{ids[5]}, storetest.IDsOf(k.MustClaim(w, tree.DefaultQueue, 10)), "unless it is cancelled")
}

func TestParentAndChildrenInOneGroupDoNotBlockEachOther(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	deep := storetest.Grouped("g").Add(storetest.Grouped("g").Add(storetest.Grouped("g"), storetest.Grouped("g")), storetest.Grouped("g"))
	ids := k.MustInsert(deep)
	var order []tree.ID
	for range len(ids) {
		claims := k.MustClaim(w, tree.DefaultQueue, 10)
		require.Len(t, claims, 1)
		order = append(order, claims[0].ID)
		if claims[0].ID == ids[4] { // a leaf that fans out into its own group
			got, err := enqueue.FanOut(t.Context(), pgdb.Of(k), w, claims[0].Fence, k.MustFanOut(storetest.Grouped("g")))
			require.NoError(t, err)
			require.Equal(t, []string{tree.DefaultQueue, tree.DefaultQueue}, got.Woken)
			claims = k.MustClaim(w, tree.DefaultQueue, 10)
			require.Len(t, claims, 1)
			require.Equal(t, ids[4], claims[0].ParentID)
			k.MustSettle(w, storetest.Completed(&claims[0]))
			claims = k.MustClaim(w, tree.DefaultQueue, 10)
			require.Equal(t, []tree.ID{ids[4]}, storetest.IDsOf(claims))
		}
		k.MustSettle(w, storetest.Completed(&claims[0]))
	}
	require.Equal(t, []tree.ID{ids[2], ids[3], ids[1], ids[4], ids[0]}, order)
}

func TestHeldJobBlocksItsGroupUntilReleased(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Grouped("g"), storetest.Grouped("g"), storetest.Limited("l"), storetest.Limited("l"))
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, storetest.Actor()))
	_, err := k.Hold(t.Context(), ids[0], store.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	claims := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Equal(t, []tree.ID{ids[2]}, storetest.IDsOf(claims))
	_, err = k.Hold(t.Context(), ids[3], store.ScopeJob, storetest.Actor()) // parked, and held now
	require.NoError(t, err)
	k.MustSettle(w, storetest.Completed(&claims[0]))
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10))
	for _, id := range []tree.ID{ids[0], ids[3]} {
		_, err = k.Release(t.Context(), id, store.ScopeJob, storetest.Actor())
		require.NoError(t, err)
	}
	claims = k.MustClaim(w, tree.DefaultQueue, 10)
	require.Equal(t, []tree.ID{ids[0], ids[3]}, storetest.IDsOf(claims))
	k.MustSettle(w, storetest.Completed(&claims[0]), storetest.Completed(&claims[1]))
	require.Equal(t, []tree.ID{ids[1]}, storetest.IDsOf(k.MustClaim(w, tree.DefaultQueue, 10)))
}

func TestLimitCapacityPassesAJobThatItsGroupBlocks(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, storetest.Actor()))
	ids := k.MustInsert(storetest.Grouped("g", tree.Queue("else")).Add(tree.New(storetest.Task{}, tree.Queue("else"))),
		storetest.Limited("l", tree.Priority(-9)),
		storetest.Limited("l", tree.Priority(-5), tree.Group("g")), storetest.Limited("l"))
	child := k.MustClaim(w, "else", 1)
	first := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Equal(t, ids[2:3], storetest.IDsOf(first))
	k.MustSettle(w, storetest.Completed(&first[0]))
	noHandlers := storetest.Request{Request: claim.Request{WorkerID: w, Queue: tree.DefaultQueue, Limit: 1}} // it claims nothing
	_, err := storetest.Claim(t.Context(), k, noHandlers)
	require.NoError(t, err)
	require.Equal(t, []int{0, 1}, []int{parked(k, ids[3]), parked(k, ids[4])}, "there is capacity for the first job only")
	k.MustSettle(w, storetest.Completed(&child[0])) // now the first is behind its group's finalizer
	require.Equal(t, ids[4:], storetest.IDsOf(k.MustClaim(w, tree.DefaultQueue, 10)))
	require.Equal(t, 1, parked(k, ids[3]))
}

func TestLimitCapacityPassesAHeldJob(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, storetest.Actor()))
	ids := k.MustInsert(storetest.Limited("l"), storetest.Limited("l"), storetest.Limited("l"))
	first := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Equal(t, ids[:1], storetest.IDsOf(first))
	k.MustSettle(w, storetest.Completed(&first[0]))
	_, err := storetest.Claim(t.Context(), k, storetest.Request{Request: claim.Request{
		WorkerID: w, Queue: tree.DefaultQueue, Limit: 1,
	}}) // no handlers
	require.NoError(t, err)
	require.Equal(t, []int{0, 1}, []int{parked(k, ids[1]), parked(k, ids[2])}, "there is capacity for the first job only")
	_, err = k.Hold(t.Context(), ids[1], store.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, ids[2:], storetest.IDsOf(k.MustClaim(w, tree.DefaultQueue, 10)))
}

// parked returns 1 for a parked job, and otherwise 0.
func parked(k *storetest.Fixture, id tree.ID) int {
	return k.QueryInt(`SELECT parked::integer FROM coppice.jobs WHERE id = $1`, int64(id))
}

func TestLowerIDThatCommitsLateIsNextInItsGroup(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	tx, err := k.DB.Pool.Begin(t.Context())
	require.NoError(t, err)
	plan, err := tree.NewPlan(storetest.Grouped("g"))
	require.NoError(t, err)
	late, err := k.InsertTx(t.Context(), store.PgxTx(tx), plan)
	require.NoError(t, err)
	ids := k.MustInsert(storetest.Grouped("g"), storetest.Grouped("g"))
	claims := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Equal(t, ids[:1], storetest.IDsOf(claims))
	require.NoError(t, tx.Commit(t.Context()))
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10))
	k.MustSettle(w, storetest.Completed(&claims[0]))
	claims = k.MustClaim(w, tree.DefaultQueue, 10)
	require.Equal(t, []tree.ID{late[0].ID}, storetest.IDsOf(claims))
	k.MustSettle(w, storetest.Failed(&claims[0]))
	claims = k.MustClaim(w, tree.DefaultQueue, 10)
	require.Equal(t, []tree.ID{late[0].ID}, storetest.IDsOf(claims))
}

func TestClaimDoesNotSpinOnLockedJobs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Grouped("a"), storetest.Grouped("b"))
	commit := k.Lock(`UPDATE coppice.jobs SET priority = priority WHERE id = ANY ($1)`, ids)
	got, err := storetest.Claim(t.Context(), k, storetest.RandomClaimRequest(w, tree.DefaultQueue, 10))
	require.NoError(t, err)
	require.Empty(t, got.Jobs)
	require.True(t, got.Contended)
	require.False(t, got.More, "an immediate retry would find nothing")
	commit()
	require.Len(t, k.MustClaim(w, tree.DefaultQueue, 10), 2)
}

func TestGroupedJobsArePrefetchedButThoseWithARateAreNot(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{Rate: 1, Burst: 10}, storetest.Actor()))
	ids := k.MustInsert(storetest.Grouped("a"), storetest.Limited("l"), storetest.Grouped("b"), storetest.Limited("l"),
		storetest.Tree(), storetest.Grouped("c"), storetest.Grouped("d"), storetest.Grouped("a"))
	claim := func(limit, free int) *storetest.Claimed {
		r := storetest.RandomClaimRequest(w, tree.DefaultQueue, limit)
		r.FreeSlots, r.Keyed = free, true
		got, err := storetest.Claim(t.Context(), k, r)
		require.NoError(t, err)
		return got
	}
	got := claim(4, 3)
	require.Equal(t, []tree.ID{ids[0], ids[1], ids[2], ids[4]}, storetest.IDsOf(got.Jobs),
		"the second with a limit would have to wait for a slot")
	require.True(t, got.Keyed && got.Contended, "it gets one if nothing is prefetched")
	require.Equal(t, 3, got.Asked)
	got = claim(1, -1)
	require.Equal(t, ids[5:6], storetest.IDsOf(got.Jobs))
	require.Zero(t, got.Asked)
	require.Equal(t, ids[3:4], storetest.IDsOf(claim(1, 1).Jobs))
	got = claim(1, -1)
	require.Equal(t, ids[6:7], storetest.IDsOf(got.Jobs))
	require.True(t, got.Keyed && !got.Contended, "there are as many groups as are asked for")
	got = claim(1, -1)
	require.Empty(t, got.Jobs)
	require.True(t, got.Contended, "the next job goes to a worker with a free slot")
}

func TestQueueLimitSpansWorkersAndRescuesFreeCapacity(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	a, b := k.Worker(), k.Worker()
	changed, err := k.LimitQueue(t.Context(), tree.DefaultQueue, 3, storetest.Actor())
	require.NoError(t, err)
	require.True(t, changed)
	k.MustInsert(storetest.Tasks(20)...)
	k.MustInsert(storetest.Grouped("g"), storetest.Limited("l"))
	require.Len(t, k.MustClaim(a, tree.DefaultQueue, 2), 2)
	claims := k.MustClaim(b, tree.DefaultQueue, 10)
	require.Len(t, claims, 1)
	require.Empty(t, k.MustClaim(a, tree.DefaultQueue, 10))
	k.MustSettle(b, storetest.Completed(&claims[0]))
	require.Len(t, k.MustClaim(b, tree.DefaultQueue, 10), 1)
	k.ExpireLease(a)
	require.Equal(t, 2, k.MustRescue(10).Retried)
	require.Len(t, k.MustClaim(b, tree.DefaultQueue, 10), 2)
	_, err = k.LimitQueue(t.Context(), tree.DefaultQueue, 5, storetest.Actor())
	require.NoError(t, err)
	require.Len(t, k.MustClaim(b, tree.DefaultQueue, 10), 2)
	changed, err = k.LimitQueue(t.Context(), tree.DefaultQueue, 0, storetest.Actor())
	require.NoError(t, err)
	require.True(t, changed)
	require.Len(t, k.MustClaim(b, tree.DefaultQueue, 100), 16)
	_, err = k.LimitQueue(t.Context(), tree.DefaultQueue, -1, storetest.Actor())
	require.ErrorContains(t, err, "outside 0 to 1000000")
}

func TestKeyLimitSpansQueuesChangesImmediatelyAndBlocksNoOtherJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	require.NoError(t, k.SetLimit(t.Context(), "api", store.Limit{MaxRunning: 2}, storetest.Actor()))
	var nodes []*tree.Node
	for i := range 1_500 {
		nodes = append(nodes, storetest.Limited("api", tree.Queue([]string{"a", "b"}[i%2])))
	}
	k.MustInsert(append(nodes, tree.New(storetest.Task{}, tree.Queue("a")), storetest.Limited("other", tree.Queue("a")))...)
	claims := k.MustClaim(w, "a", 10)
	require.Len(t, claims, 4, "two jobs of the key, one without a key, and one whose key has no limit")
	require.Empty(t, k.MustClaim(w, "b", 10))
	require.Positive(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE parked`))
	settled := k.MustSettle(w, storetest.Completed(&claims[0]))
	require.Equal(t, []string{"a"}, settled.Woken)
	require.Len(t, k.MustClaim(w, "a", 10), 1)
	require.NoError(t, k.SetLimit(t.Context(), "api", store.Limit{MaxRunning: 7}, storetest.Actor()))
	require.Len(t, k.MustClaim(w, "b", 10), 5)
	rows, err := k.Limits(t.Context(), "", 10)
	require.NoError(t, err)
	require.Len(t, rows, 1)
	require.Equal(t, 7, rows[0].Running)
	require.Equal(t, 7, rows[0].MaxRunning)
	changed, err := k.DeleteLimit(t.Context(), "api", storetest.Actor())
	require.NoError(t, err)
	require.True(t, changed)
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE parked`))
	require.Len(t, k.MustClaim(w, "a", 1_000)[:500], 500)
	changed, err = k.DeleteLimit(t.Context(), "api", storetest.Actor())
	require.NoError(t, err)
	require.False(t, changed)
	require.ErrorContains(t, k.SetLimit(t.Context(), "api", store.Limit{}, storetest.Actor()), "to lift one, delete it")
	require.ErrorContains(t, k.SetLimit(t.Context(), "api", store.Limit{Rate: -1}, storetest.Actor()), "outside one a day")
	require.ErrorContains(t, k.SetLimit(t.Context(), "", store.Limit{Rate: 1}, storetest.Actor()), "is empty")
}

func TestRateLimitAllowsItsBurstThenOneJobPerToken(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	require.NoError(t, k.SetLimit(t.Context(), "api", store.Limit{Rate: 0.01, Burst: 3}, storetest.Actor()))
	nodes := make([]*tree.Node, 10)
	for i := range nodes {
		nodes[i] = storetest.Limited("api")
	}
	k.MustInsert(nodes...)
	got, err := storetest.Claim(t.Context(), k, storetest.RandomClaimRequest(w, tree.DefaultQueue, 10))
	require.NoError(t, err)
	require.Len(t, got.Jobs, 3)
	require.True(t, got.Contended)
	require.InDelta(t, 100*time.Second, got.NextDue, float64(50*time.Second))
	for i := range got.Jobs {
		k.MustSettle(w, storetest.Completed(&got.Jobs[i]))
	}
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10), "a finished job returns no token")
	k.Exec(`UPDATE coppice.limits SET refilled_at = refilled_at - interval '200 seconds', retry_at = retry_at - interval '200 seconds'`)
	require.Len(t, k.MustClaim(w, tree.DefaultQueue, 10), 2)
	k.Exec(`UPDATE coppice.limits SET refilled_at = refilled_at - interval '1 year', retry_at = retry_at - interval '1 year'`)
	require.Len(t, k.MustClaim(w, tree.DefaultQueue, 10), 3, "tokens accumulate only up to the burst")
}

// The reaper searches between the end of a group's job and the next claim.
func TestParkedJobWithAnUnparkRequestIsNotStuck(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(tree.New(storetest.Task{}, tree.Group("g")), tree.New(storetest.Task{}, tree.Group("g")))
	first := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, first, 1)
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10))
	k.MustSettle(w, storetest.Completed(&first[0]))
	stuck, err := claim.Unpark(t.Context(), pgdb.Of(k), 10)
	require.NoError(t, err)
	require.Empty(t, stuck)
	k.Exec(`DELETE FROM coppice.marks`)
	searched := k.AdvisoryLock("coppice unpark coppice")
	stuck, err = claim.Unpark(t.Context(), pgdb.Of(k), 10)
	require.NoError(t, err)
	require.Empty(t, stuck, "another reaper searches")
	searched()
	stuck, err = claim.Unpark(t.Context(), pgdb.Of(k), 10)
	require.NoError(t, err)
	require.Equal(t, []string{tree.DefaultQueue}, stuck)
	require.Len(t, k.MustClaim(w, tree.DefaultQueue, 10), 1)
}

func TestRateLimitSurvivesTheClockBeingSetBack(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	require.NoError(t, k.SetLimit(t.Context(), "api", store.Limit{Rate: 20, Burst: 1}, storetest.Actor()))
	k.MustInsert(storetest.Limited("api"), storetest.Limited("api"), storetest.Limited("api"))
	require.Len(t, k.MustClaim(w, tree.DefaultQueue, 10), 1)
	k.Exec(`UPDATE coppice.limits SET refilled_at = refilled_at + interval '1 hour', retry_at = retry_at + interval '1 hour'`)
	k.MustInsert(storetest.Limited("api"))
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10))
	rows, err := k.Limits(t.Context(), "", 1)
	require.NoError(t, err)
	require.GreaterOrEqual(t, rows[0].Tokens, 0.0, "the bucket does not go negative")
	k.Exec(`UPDATE coppice.limits SET refilled_at = refilled_at + interval '1 hour', retry_at = retry_at + interval '1 hour'`)
	_, err = claim.Unpark(t.Context(), pgdb.Of(k), 100)
	require.NoError(t, err)
	require.Eventually(t, func() bool { return len(k.MustClaim(w, tree.DefaultQueue, 10)) > 0 }, storetest.Timeout, 20*time.Millisecond)
}

func TestSettingTheSameLimitAgainChangesNothing(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	set := func(limit store.Limit) { require.NoError(t, k.SetLimit(t.Context(), "api", limit, storetest.Actor())) }
	set(store.Limit{MaxRunning: 1})
	nodes := make([]*tree.Node, 100)
	for i := range nodes {
		nodes[i] = storetest.Limited("api", tree.Queue([]string{"a", "b"}[i%2]))
	}
	k.MustInsert(nodes...)
	require.Len(t, k.MustClaim(w, "a", 100), 1)
	require.Empty(t, k.MustClaim(w, "b", 100))
	parked := func() int { return k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE parked`) }
	require.Equal(t, 99, parked())
	for range 3 { // as each process of a service does at startup
		set(store.Limit{MaxRunning: 1})
	}
	require.Equal(t, 99, parked())
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'limit_set'`))
	set(store.Limit{MaxRunning: 4})
	require.Equal(t, 91, parked(), "each queue unparks as many jobs as could start")
	require.Len(t, k.MustClaim(w, "b", 100), 3)
	set(store.Limit{Rate: 0.001, Burst: 2})
	require.Len(t, k.MustClaim(w, "a", 100), 2)
}

func TestKeyedClaimPlansDoNotDependOnStatistics(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	analyze := `ANALYZE coppice.jobs, coppice.limits, coppice.marks, coppice.queues, coppice.workers`
	for name, when := range map[string][2]string{
		"never analyzed":      {`SELECT 1`, `SELECT 1`},
		"analyzed when empty": {analyze, `SELECT 1`},
		"analyzed when full":  {`SELECT 1`, analyze},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.NewWithoutAutovacuum(t)
			w := k.Worker()
			k.Exec(when[0])
			k.Exec(`INSERT INTO coppice.limits (key, max_running, rate, burst, tokens) SELECT 'l' || i, 5, 1, 5, 5
				FROM generate_series(0, 1000) i`)
			k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, group_key, limit_key, parked)
				SELECT i, i, 'ready', 'task', 'large', '{}', 'g' || i % 2000, 'l' || i % 1000, i >= 102000
					FROM generate_series(100000, 107000) i`)
			k.Exec(`SELECT setval('coppice.job_ids', 9000000)`)
			k.Exec(`INSERT INTO coppice.marks (queue, group_keys, limit_keys)
				SELECT 'large', ARRAY['g' || i, NULL], ARRAY['l' || i, 'l0'] FROM generate_series(1, 50) i`)
			k.Exec(when[1])
			s, r := k.WithRecorder()
			request := storetest.ClaimRequest(w, "large", 20)
			request.Keyed, request.Saturated, request.SkipBlocked = false, true, true
			got, err := storetest.Claim(t.Context(), s, request)
			require.NoError(t, err)
			require.Len(t, got.Jobs, 20)
			for i := range got.Jobs {
				_, err = settle.Settle(t.Context(), pgdb.Of(s), w, []settle.Outcome{storetest.Completed(&got.Jobs[i])})
				require.NoError(t, err)
			}
			request.Ranges, request.UnparkedWithin = append(storetest.PointRanges(got.Jobs[0].Position),
				claim.Range{After: got.Jobs[0].Position}), time.Second
			_, err = storetest.Claim(t.Context(), s, request)
			require.NoError(t, err)
			seen := map[string]bool{}
			for _, mode := range []string{"force_generic_plan", "force_custom_plan"} {
				for of, p := range k.MustExplain(r.Sent, mode, false) {
					seen[of] = true
					p.Walk(func(n *storetest.Node) {
						switch {
						case strings.HasPrefix(n.Type, "Hash") || strings.HasPrefix(n.Type, "Merge"):
							if strings.Contains(n.Type, "Join") {
								t.Errorf("%s: a %s", of, n.Type)
							}
						case n.Type == "ModifyTable" || n.Type == "LockRows" || n.Table == "" || n.Table == "workers" || n.TIDCond != "":
						case n.Index == "" || n.Cond == "":
							t.Errorf("%s: a %s of %s by %s without a condition", of, n.Type, n.Table, n.Index)
						}
					})
				}
			}
			for _, of := range []string{
				"probe", "unpark", "saturated", "admit", "left", "complete keyed",
				"probe within", "saturated within", "admit within", "left within", "unparked", "unblocked", "unblocked within",
			} {
				require.True(t, seen[of], of)
			}
		})
	}
}

// A trigger records every violation.
func TestGroupsAndLimitsHoldUnderTenRacingWorkers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`CREATE TABLE over (what text NOT NULL);
		CREATE FUNCTION watch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO over SELECT 'limit' WHERE (SELECT count(*) FROM coppice.jobs WHERE limit_key = 'l' AND state = 'running') > 4;
			INSERT INTO over SELECT 'queue' WHERE (SELECT count(*) FROM coppice.jobs WHERE queue = 'q' AND state = 'running') > 6;
			INSERT INTO over SELECT 'group' FROM coppice.jobs WHERE state = 'running' AND group_key IS NOT NULL
				GROUP BY group_key HAVING count(*) > 1;
			RETURN NULL;
		END $$;
		CREATE TRIGGER watch AFTER UPDATE ON coppice.jobs FOR EACH STATEMENT EXECUTE FUNCTION watch()`)
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 4}, storetest.Actor()))
	_, err := k.LimitQueue(t.Context(), "q", 6, storetest.Actor())
	require.NoError(t, err)
	const tokens, beyond = 20, 10 // the bucket gets its next token tomorrow
	require.NoError(t, k.SetLimit(t.Context(), "bucket", store.Limit{Rate: 1. / 86_400, Burst: tokens}, storetest.Actor()))
	var nodes []*tree.Node
	for i := range tokens + beyond {
		nodes = append(nodes, tree.New(storetest.Task{}, tree.Queue([]string{"q", "r"}[i%2]), tree.Limit("bucket")))
	}
	for i := range 120 {
		nodes = append(nodes, tree.New(storetest.Task{}, tree.Queue([]string{"q", "r"}[i%2]), tree.Group(fmt.Sprint(i%7)), tree.Limit("l")),
			tree.New(storetest.Task{}, tree.Queue("q"), tree.Limit("l")), tree.New(storetest.Task{}, tree.Queue("r"),
				tree.Group(fmt.Sprint(i%7))))
	}
	k.MustInsert(nodes...)
	var workers sync.WaitGroup
	var mu sync.Mutex
	last := map[string]tree.ID{} // the last completed job of each group
	for n := range 10 {
		workers.Go(func() {
			w, random := k.Worker(), rand.New(rand.NewPCG(uint64(n), 1))
			idle := 0
			for idle < 200 {
				queue := []string{"q", "r"}[random.IntN(2)]
				got, err := storetest.Claim(t.Context(), k, storetest.RandomClaimRequest(w, queue, 1+random.IntN(4)))
				if err != nil {
					t.Error(err)
					return
				}
				if len(got.Jobs) == 0 {
					idle++
					if k.QueryInt(`SELECT count(*) FROM coppice.jobs`) <= beyond {
						return
					}
					continue
				}
				idle = 0
				for i := range got.Jobs {
					c := &got.Jobs[i]
					e := storetest.Outcome(c, []settle.Kind{
						settle.Completed, settle.Completed, settle.Released,
						settle.Retry,
					}[random.IntN(4)])
					if e.End == settle.Retry {
						e = storetest.Failed(c)
					}
					if c.Keys.Limit == "bucket" { // so that each job takes one token
						e = storetest.Completed(c)
					}
					e.Keys = c.Keys
					mu.Lock()
					if e.End == settle.Completed && c.Keys.Group != "" {
						if last[c.Keys.Group] > c.ID {
							t.Errorf("group %s: %d ended after %d", c.Keys.Group, c.ID, last[c.Keys.Group])
						}
						last[c.Keys.Group] = c.ID
					}
					mu.Unlock()
					if _, err := k.Settle(t.Context(), w, []settle.Outcome{e}); err != nil {
						t.Error(err)
						return
					}
				}
			}
		})
	}
	workers.Wait()
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM over`), "limits that did not hold")
	require.Equal(t, tokens, k.QueryInt(`SELECT count(*) FROM coppice.history WHERE limit_key = 'bucket'`), "starts from the bucket")
	require.Equal(t, beyond, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE state <> 'running' AND attempt < max_attempts`),
		"jobs left unclaimed")
}

func TestSaturatedClaimDoesNotOvertakeALimitedJob(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	require.NoError(t, k.SetLimit(t.Context(), "api", store.Limit{MaxRunning: 1, Rate: 1. / 86_400, Burst: 4}, storetest.Actor()))
	ids := k.MustInsert(storetest.Limited("api"), tree.New(storetest.Task{}, tree.Group("g")))
	r := storetest.RandomClaimRequest(w, tree.DefaultQueue, 11)
	r.Keyed, r.Saturated, r.FreeSlots = true, true, 1
	got, err := storetest.Claim(t.Context(), k, r)
	require.NoError(t, err)
	require.Equal(t, ids, storetest.IDsOf(got.Jobs))
}
