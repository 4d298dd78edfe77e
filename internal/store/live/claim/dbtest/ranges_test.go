package dbtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// claimWithin claims up to n jobs from ranges of a queue.
func claimWithin(k *storetest.Fixture, w tree.WorkerID, queue string, n int, ranges ...claim.Range) *storetest.Claimed {
	k.T.Helper()
	r := storetest.ClaimRequest(w, queue, n)
	r.Ranges, r.UnparkedWithin = ranges, time.Hour
	got, err := storetest.Claim(k.T.Context(), k, r)
	require.NoError(k.T, err)
	return got
}

func TestKeyedClaimWithRangesReadsNoFinishedJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const finished, maxPages = 4_000, 400
	k := storetest.NewSparse(t)
	w := k.Worker()
	k.HoldSnapshot()
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, group_key, unparked_at)
		SELECT i, i, 'ready', 'task', 'large', '{}', CASE WHEN i % 2 = 0 THEN 'g' || i END, CASE WHEN i % 2 = 0
			THEN now() - interval '1 hour' END
		FROM (SELECT nextval('coppice.job_ids') AS i FROM generate_series(1, $1::integer)) ids`, finished)
	positions := k.Positions(`true`)
	k.Exec(`DELETE FROM coppice.jobs WHERE id <> 2`)
	k.MustInsert(storetest.Grouped("new", tree.Queue("large")))

	s, r := k.WithRecorder()
	request := storetest.ClaimRequest(w, "large", 10)
	request.Saturated, request.UnparkedWithin = true, time.Minute
	for _, request.Ranges = range [][]claim.Range{{{Only: positions[1]}, {After: positions[finished-1]}}, nil} {
		got, err := storetest.Claim(t.Context(), s, request)
		require.NoError(t, err)
		require.Len(t, got.Jobs, 2)
		k.Exec(`UPDATE coppice.jobs SET state = 'ready', worker_id = NULL`)
	}
	pages := map[string]int{}
	for _, st := range r.Sent { // each on its own, so that all find the jobs ready
		for name, p := range k.MustExplain([]storetest.Statement{{SQL: storetest.FixedPlan()}, st}, "force_generic_plan", true) {
			pages[name] = p.Buffers()
		}
	}
	t.Log(pages)
	for _, name := range []string{"probe within", "saturated within", "admit within", "left within", "unparked"} {
		require.Contains(t, pages, name)
		require.Less(t, pages[name], maxPages, name)
	}
	require.Greater(t, pages["admit"], 5*maxPages, "a search from the front does not read the finished jobs either")
}

func TestClaimTakesJobsBeforeItsRangesThatAnotherQueueHasUnparked(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Grouped("g", tree.Queue("a")), storetest.Grouped("h", tree.Queue("a")),
		storetest.Grouped("g", tree.Queue("b")), storetest.Grouped("h", tree.Queue("b")))
	first := k.MustClaim(w, "a", 2)
	require.Empty(t, k.MustClaim(w, "b", 1))
	tail := claim.Range{After: k.Positions(`parked`)[1]}
	k.MustSettle(w, storetest.Completed(&first[0]), storetest.Completed(&first[1]))
	require.Empty(t, k.MustClaim(w, "a", 1))
	k.Exec(`UPDATE coppice.jobs SET unparked_at = unparked_at - interval '2 hours' + id * interval '1 second'`)
	require.Empty(t, claimWithin(k, w, "b", 1, tail).Jobs, "unparked too long ago")

	k.Exec(`UPDATE coppice.jobs SET unparked_at = unparked_at + interval '90 minutes'`)
	got := claimWithin(k, w, "b", 1, tail)
	require.Equal(t, ids[2:3], storetest.IDsOf(got.Jobs))
	require.InDelta(t, 30, got.UnparkedAgo.Minutes(), storetest.Timeout.Minutes()+1, "the other one is left")
	got = claimWithin(k, w, "b", 1, tail)
	require.Equal(t, ids[3:], storetest.IDsOf(got.Jobs))
	require.Zero(t, got.UnparkedAgo)
}

func TestNewJobDoesNotTakeTheCapacityOfAnUnparkedOneBeforeTheRanges(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, storetest.Actor()))
	ids := k.MustInsert(storetest.Limited("l"), storetest.Limited("l"))
	first := k.MustClaim(w, tree.DefaultQueue, 2)
	tail := claim.Range{After: k.Positions(`parked`)[0]}
	k.MustInsert(storetest.Limited("l"))
	k.MustSettle(w, storetest.Completed(&first[0]))
	require.Equal(t, ids[1:], storetest.IDsOf(claimWithin(k, w, tree.DefaultQueue, 2, tail).Jobs))
}

// A job that has moved since it became known, or was unparked inside a range, could count twice against its limit.
func TestJobThatAClaimCouldFindInSeveralWaysIsExaminedOnce(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 2}, storetest.Actor()))
	k.MustInsert(storetest.Limited("l"))
	was := k.Positions(`true`)[0]
	k.Exec(`UPDATE coppice.jobs SET run_at = now(), unparked_at = now()`)
	k.MustInsert(storetest.Limited("l"))
	require.Len(t, claimWithin(k, w, tree.DefaultQueue, 10, claim.Range{Only: was}, claim.Range{After: was}).Jobs, 2)
}

func TestUnparkedJobThatHasLostItsKeysIsPickedOnce(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(append(storetest.Tasks(2), storetest.Grouped("g"))...)
	k.Exec(`UPDATE coppice.jobs SET unparked_at = now()`)
	require.Equal(t, ids[:2], storetest.IDsOf(claimWithin(k, k.Worker(), tree.DefaultQueue, 2, claim.Range{}).Jobs))
}

func TestKeyedClaimReportsAJobThatItHasOvertaken(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	require.NoError(t, claim.SetLimit(t.Context(), pgdb.Of(k), "l", claim.Limit{Rate: 1, Burst: 10}, storetest.Actor()))
	ids := k.MustInsert(storetest.Grouped("a"), storetest.Limited("l"), storetest.Grouped("b"))
	r := storetest.ClaimRequest(k.Worker(), tree.DefaultQueue, 10)
	r.FreeSlots = 1
	got, err := storetest.Claim(t.Context(), k, r)
	require.NoError(t, err)
	require.Equal(t, []tree.ID{ids[0], ids[2]}, storetest.IDsOf(got.Jobs), "a job with a rate is not prefetched")
	require.Equal(t, k.Positions(`state = 'ready'`)[0], got.Left)
}

func TestKeyedClaimReportsHowLongItWaitedForOthers(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(storetest.Grouped("a"))
	done := k.AdvisoryLock("coppice claim coppice")
	claimed := make(chan *storetest.Claimed, 1)
	go func() {
		got, _ := storetest.Claim(t.Context(), k, storetest.ClaimRequest(w, tree.DefaultQueue, 1))
		claimed <- got
	}()
	k.WaitBlocked(1)
	waited := k.QueryInt(`SELECT (extract(epoch FROM clock_timestamp() - query_start) * 1e6)::bigint FROM pg_stat_activity
		WHERE datname = current_database() AND pg_blocking_pids(pid) <> '{}'`)
	done()
	got := <-claimed
	require.NotNil(t, got)
	require.GreaterOrEqual(t, got.Waited, time.Duration(waited)*time.Microsecond)
}

func TestLaterRoundLooksBackForUnparkedJobsAsFarAsTheFirst(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	r := storetest.ClaimRequest(k.Worker(), tree.DefaultQueue, 2)
	r.Keyed, r.Saturated, r.Ranges, r.UnparkedWithin = true, true, []claim.Range{{}}, time.Second
	s, recorded := k.WithRecorder()
	done := k.AdvisoryLock("coppice claim coppice")
	claimed := make(chan error, 1)
	go func() {
		_, err := storetest.Claim(t.Context(), s, r)
		claimed <- err
	}()
	k.WaitBlocked(1)
	k.Exec(`SELECT pg_sleep(0.01)`) // the window is in whole milliseconds
	done()
	require.NoError(t, <-claimed)
	var windows []int64
	for _, st := range recorded.Sent {
		if storetest.StatementName(st.SQL) == "unparked" {
			window, _ := st.Args[3].(int64)
			windows = append(windows, window)
		}
	}
	require.Len(t, windows, 2)
	require.GreaterOrEqual(t, windows[1], windows[0]+10)
}

// More jobs than a claim parks follow the blocked ones, so it has to detect its progress.
func TestKeyedClaimLooksPastJobsThatAnotherTransactionBlocks(t *testing.T) {
	t.Parallel()
	for name, within := range map[string][]claim.Range{"from the front": nil, "with ranges": {{}}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			w := k.Worker()
			running := k.MustInsert(storetest.Grouped("locked while it runs"), storetest.Grouped("large"))
			require.Len(t, claimWithin(k, w, tree.DefaultQueue, 2).Jobs, 2)
			blocked := k.MustInsert(storetest.Grouped("locked"), storetest.Grouped("locked while it runs"))
			insertGroup(k, "large", 300)
			last := k.MustInsert(storetest.Grouped("last"))
			defer k.Lock(`SELECT FROM coppice.jobs WHERE id IN ($1, $2) FOR UPDATE`, int64(running[0]), int64(blocked[0]))()

			r := storetest.ClaimRequest(w, tree.DefaultQueue, 1)
			r.Ranges, r.SkipBlocked, r.MaxRows = within, true, 40
			got, err := storetest.Claim(t.Context(), k, r)
			require.NoError(t, err)
			require.Empty(t, got.Jobs)
			require.True(t, got.More)
			unparked := k.Positions(`state = 'ready' AND NOT parked`) // the two blocked jobs, and then those not examined yet
			require.Equal(t, unparked[0], got.Blocked)
			require.Equal(t, unparked[2], got.Left)

			got, err = storetest.Claim(t.Context(), k, r)
			require.NoError(t, err)
			require.Equal(t, last, storetest.IDsOf(got.Jobs))
			require.Equal(t, blocked[0], got.Blocked.ID)
			require.Zero(t, got.Left.ID)

			got, err = storetest.Claim(t.Context(), k, r)
			require.NoError(t, err)
			require.Empty(t, got.Jobs)
			require.True(t, got.Keyed)
			require.False(t, got.More, "only blocked jobs are left")
		})
	}
}

func TestKeyedClaimExaminesMoreJobsWhileAllAreBlocked(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	running := k.MustInsert(storetest.Grouped("large"))
	require.Len(t, claimWithin(k, w, tree.DefaultQueue, 1).Jobs, 1)
	insertGroup(k, "large", 900)
	last := k.MustInsert(storetest.Grouped("last"))
	defer k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(running[0]))()
	r := storetest.ClaimRequest(w, tree.DefaultQueue, 1)
	r.SkipBlocked = true
	got, err := storetest.Claim(t.Context(), k, r)
	require.NoError(t, err)
	require.Equal(t, last, storetest.IDsOf(got.Jobs))
}

func insertGroup(k *storetest.Fixture, group string, n int) {
	k.T.Helper()
	jobs := make([]*tree.Node, n)
	for i := range jobs {
		jobs[i] = storetest.Grouped(group)
	}
	k.MustInsert(jobs...)
}
