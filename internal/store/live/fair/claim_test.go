package fair_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/remote"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestSlotsAreDividedAmongTreesKeysAndStandaloneJobs(t *testing.T) {
	t.Parallel()
	inBothStates(t, func(r *require.Assertions, w *worker) {
		large, small := w.tree(100), w.tree(1)
		w.MustInsert(storetest.Tasks(100)...)
		w.tree(50, tree.Share("a"))
		w.MustInsert(jobsOf("a", 50)...)
		r.Equal(counts{large: 10, small: 1, "": 10, "a": 10}, count(w.fill(31)))
		r.Len(w.fill(1000), 270)
	})
}

func TestLoneShareGetsEverySlotUntilAnotherArrives(t *testing.T) {
	t.Parallel()
	inBothStates(t, func(r *require.Assertions, w *worker) {
		large := w.tree(200)
		first := w.fill(40)
		r.Equal(counts{large: 40}, count(first))
		small := w.tree(10)
		w.complete(first[:12]...)
		second := w.fill(12)
		r.Equal(counts{small: 10, large: 2}, count(second))
		w.Exec(`UPDATE coppice.jobs SET run_at = run_at - interval '1 hour' WHERE state = 'waiting'`)
		w.complete(second...)
		r.Equal(counts{small: 1, large: 11}, count(w.fill(12)), "the finalizer")
	})
}

func TestBacklogOfAnyQueueBecomesFair(t *testing.T) {
	t.Parallel()
	inBothStates(t, func(r *require.Assertions, w *worker) {
		w.queue = `é'\ {s} {fair} NOT j.held $9::`
		a, b := w.tree(20), w.tree(20)
		first := w.fill(4)
		r.Equal(counts{a: 4}, count(first), "without the index")
		w.complete(first...)
		w.use(w.queue)
		w.scheduler.ScanNext()
		r.Equal(counts{a: 2, b: 2}, count(w.fill(4)))
		w.Exec(`DROP INDEX coppice.` + jobsql.FairIndex(w.queue))
		r.Equal(counts{a: 4}, count(w.fill(4)))
	})
}

func TestPriorityComesBeforeShares(t *testing.T) {
	t.Parallel()
	inBothStates(t, func(r *require.Assertions, w *worker) {
		w.MustInsert(slices.Concat(jobsOf("late", 20, tree.Priority(1)), jobsOf("a", 20), jobsOf("b", 20),
			jobsOf("urgent", 9, tree.Priority(-1)), jobsOf("urgent", 9, tree.Priority(-2)))...)
		r.Equal(counts{"urgent": 18, "a": 3, "b": 3}, count(w.fill(24)))
		r.Equal(counts{"a": 17, "b": 17, "late": 2}, count(w.fill(36)))
		w.MustInsert(jobsOf("new", 5, tree.Priority(-9))...)
		r.Equal(counts{"new": 5}, count(w.fill(5)))
	})
}

func TestQuickJobsKeepTheirSlotsBesideSlowOnes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	inBothStates(t, func(r *require.Assertions, w *worker) {
		w.scheduler.Slots = 10
		w.MustInsert(slices.Concat(jobsOf("slow", 100), jobsOf("quick", 200))...)
		quick := only("quick", w.fill(10))
		for range 20 {
			w.complete(quick...)
			quick = w.fill(5)
			r.Equal(counts{"quick": 5}, count(quick))
		}
		prefetch := w.request(50)
		prefetch.FreeSlots = -1
		r.Equal(counts{"quick": 50}, count(pgdb.Pointers(w.claim(prefetch).Jobs)))
	})
}

func TestPrefetchedJobsAreOvertakenAndTakenBack(t *testing.T) {
	t.Parallel()
	w := newWorker(t, false)
	w.MustInsert(jobsOf("a", 20)...)
	w.claim(w.request(20))
	w.start(4)
	w.MustInsert(jobsOf("b", 20)...)
	for _, job := range pgdb.Pointers(w.claim(w.request(20)).Jobs) {
		job.TakenAt = time.Now()
	}
	require.Equal(t, counts{"a": 1, "b": 5}, count(w.start(6)))
	require.Equal(t, counts{"a": 15}, count(w.scheduler.Take(100, time.Time{})))
	require.Len(t, w.scheduler.Take(10, time.Now()), 10)
	require.Equal(t, counts{"b": 5}, count(w.start(5)))
}

func TestOneSlotIsDividedByTime(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	inBothStates(t, func(r *require.Assertions, w *worker) {
		w.MustInsert(slices.Concat(jobsOf("slow", 50), jobsOf("quick", 50))...)
		seconds, used := counts{"slow": 10, "quick": 1}, counts{}
		for range 44 {
			job := w.fill(1)[0]
			used[nameOf(job)] += seconds[nameOf(job)]
			w.now += time.Duration(seconds[nameOf(job)]) * time.Second
			w.complete(job)
		}
		r.InDelta(used["slow"], used["quick"], 11)
	})
}

func TestEveryOneOfManySharesGetsATurn(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := newWorker(t, false)
	for i := range 100 {
		w.tree(30)
		w.MustInsert(slices.Concat(jobsOf(fmt.Sprint("a", i), 10), jobsOf(fmt.Sprint("b", i), 10))...)
	}
	var all []*claim.Claim
	for range 250 {
		jobs := w.fill(4)
		w.complete(jobs...)
		all = append(all, jobs...)
	}
	require.Len(t, count(all), 300)
	require.Less(t, w.scheduler.Known(), 200)
}

func TestNewTreeStartsBehindManyOlderOnes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	inBothStates(t, func(r *require.Assertions, w *worker) {
		for range 90 {
			w.tree(20)
		}
		w.complete(w.fill(100)...)
		small := w.tree(1)
		r.Contains(count(w.fill(100)), small)
	})
}

func TestBulkRetryIsOneShare(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	inBothStates(t, func(r *require.Assertions, w *worker) {
		w.MustInsert(slices.Concat(storetest.ParentsOfTwo(100), storetest.Tasks(50), jobsOf("a", 50))...)
		w.Kill(w.id, w.queue, 300)
		w.RunBulk(w.MustStartBulk(storetest.RetryAll()).ID)
		w.tree(50)
		w.MustInsert(slices.Concat(storetest.Tasks(50), jobsOf("a", 50))...)
		r.Len(w.fill(40), 40)
		r.Equal(10, w.QueryInt(`SELECT count(bulk_id) FROM coppice.jobs WHERE state = 'running'`))
	})
}

func TestShareAtItsLimitDelaysNoOther(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	inBothStates(t, func(r *require.Assertions, w *worker) {
		w.Exec(`INSERT INTO coppice.limits (key, max_running) VALUES ('api', 2)`)
		w.MustInsert(slices.Concat(jobsOf("limited", 1000, tree.Limit("api")), jobsOf("a", 50), jobsOf("b", 50, tree.Limit("other")))...)
		r.Equal(counts{"limited": 2, "a": 10, "b": 10}, count(w.fill(22)))
		r.Less(w.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE parked`), 100)
		r.Equal(counts{"a": 40, "b": 40}, count(w.fill(100)))
		r.Equal(998, w.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE parked`))
	})
}

func TestSharesTakeTurnsUnderALimit(t *testing.T) {
	t.Parallel()
	inBothStates(t, func(r *require.Assertions, w *worker) {
		w.Exec(`INSERT INTO coppice.limits (key, max_running) VALUES ('api', 6)`)
		w.MustInsert(jobsOf("large", 200, tree.Limit("api"))...)
		jobs := w.fill(100)
		r.Equal(counts{"large": 6}, count(jobs))
		w.MustInsert(slices.Concat(jobsOf("small", 5, tree.Limit("api")), jobsOf("tiny", 1, tree.Limit("api")))...)
		w.MustInsert(jobsOf("later", 5, tree.Limit("api"), tree.Priority(1))...)
		r.Empty(w.fill(94))
		var started []*claim.Claim
		for _, job := range jobs[:5] {
			w.complete(job)
			started = append(started, w.fill(95)...)
		}
		r.Equal(counts{"large": 2, "small": 2, "tiny": 1}, count(started))
		w.complete(started[:4]...)
		started = append(started[4:], w.fill(98)...)
		r.Equal(counts{"large": 2, "small": 2}, count(started[1:]))
		w.complete(append(started, jobs[5])...)
		r.Equal(counts{"large": 5, "small": 1}, count(w.fill(100)), "turns that a share cannot use go to others")
	})
}

func TestSmallShareDoesNotWaitForABacklogThatNoClaimHasSeen(t *testing.T) {
	t.Parallel()
	inBothStates(t, func(r *require.Assertions, w *worker) {
		w.Exec(`INSERT INTO coppice.limits (key, max_running) VALUES ('api', 2)`)
		w.MustInsert(jobsOf("large", 2000, tree.Limit("api"))...)
		started := w.fill(2)
		w.MustInsert(jobsOf("small", 4, tree.Limit("api"))...)
		for i := range 10 {
			w.now += time.Second
			w.complete(started[i])
			started = append(started, w.fill(1)...)
		}
		r.Equal(counts{"large": 8, "small": 4}, count(started))
	})
}

func TestTurnsUnderALimitAreFoundByShare(t *testing.T) {
	t.Parallel()
	w := newWorker(t, false)
	w.Exec(`INSERT INTO coppice.limits (key, max_running) VALUES ('api', 1)`)
	w.MustInsert(jobsOf("large", 300, tree.Limit("api"))...)
	for _, statement := range []string{`SELECT`, `ANALYZE`} {
		w.complete(w.fill(100)...)
		w.Exec(statement)
		s, recorder := w.WithRecorder()
		require.NoError(t, storetest.ErrorOf(claim.PassOnCapacity(t.Context(), pgdb.Of(s), w.queue)))
		w.Exec(`INSERT INTO coppice.marks (queue, group_keys, limit_keys) VALUES ('default', '{}', '{api}')`)
		searches := 0 // the plan shows those of a recursion only if it has run
		w.MustExplain(recorder.Sent, "force_generic_plan", true)["unpark"].Walk(func(n *storetest.Node) {
			if n.Index == "jobs_limit_shares" && strings.Contains(n.Cond, "priority") {
				searches++
			}
		})
		require.Equal(t, 3, searches, "the next share, the first share, and the jobs of a share")
	}
}

func TestSharesTakeTurnsUnderARate(t *testing.T) {
	t.Parallel()
	inBothStates(t, func(r *require.Assertions, w *worker) {
		w.Exec(`INSERT INTO coppice.limits (key, rate, tokens) VALUES ('api', 0.001, 1)`)
		w.MustInsert(jobsOf("large", 200, tree.Limit("api"))...)
		w.complete(w.fill(100)...)
		w.MustInsert(jobsOf("small", 5, tree.Limit("api"))...)
		r.Empty(w.fill(100))
		var started []*claim.Claim
		for range 6 {
			w.Exec(`UPDATE coppice.limits SET tokens = 1, retry_at = now() WHERE retry_at IS NOT NULL`)
			job := w.fill(100)
			r.Len(job, 1)
			w.complete(job...)
			started = append(started, job...)
		}
		r.Equal(counts{"large": 3, "small": 3}, count(started))
	})
}

// Jobs beyond the quotas may be waiting for the slots that handovers would take.
func TestShortClaimBySharePermitsNoHandover(t *testing.T) {
	t.Parallel()
	inBothStates(t, func(r *require.Assertions, w *worker) {
		w.Exec(`INSERT INTO coppice.limits (key, max_running) VALUES ('api', 2)`)
		w.MustInsert(slices.Concat(jobsOf("limited", 100, tree.Limit("api")), jobsOf("new", 100))...)
		got := w.claim(w.request(40))
		r.Less(len(got.Jobs), 40)
		r.False(got.NoneWaiting)
	})
}

func TestLimitOfTheQueueIsDivided(t *testing.T) {
	t.Parallel()
	inBothStates(t, func(r *require.Assertions, w *worker) {
		w.Exec(`UPDATE coppice.queues SET max_running = 6`)
		a, b := w.tree(20), w.tree(20)
		jobs := w.fill(100)
		r.Equal(counts{a: 3, b: 3}, count(jobs))
		r.Empty(w.fill(94))
		w.complete(only(b, jobs)...)
		r.Equal(counts{b: 3}, count(w.fill(97)))
	})
}

func TestJobsThatCannotBeClaimedHideNoOthers(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	inBothStates(t, func(r *require.Assertions, w *worker) {
		a, b := w.tree(20), w.tree(20)
		for i := range 40 {
			w.MustInsert(tree.New(storetest.Rare{}, tree.Share(fmt.Sprint(i))))
		}
		w.MustInsert(jobsOf("locked", 5)...)
		defer w.Lock(`SELECT FROM coppice.jobs WHERE meta::text LIKE '%locked%' FOR UPDATE`)()
		var jobs []*claim.Claim
		for range 10 {
			jobs = append(jobs, w.fill(1)...)
		}
		r.Equal(counts{a: 5, b: 5}, count(jobs))
		w.Exec(`UPDATE coppice.queues SET paused_at = now(), paused_by = 'me'`)
		r.Empty(w.fill(10))
		w.Exec(`UPDATE coppice.queues SET paused_at = NULL, paused_by = NULL`)
		r.Len(w.fill(32), 30)
	})
}

func TestRejectedJobFarFromTheFrontIsFound(t *testing.T) {
	t.Parallel()
	w := newWorker(t, false)
	w.tree(2100)
	bad := w.MustInsert(jobsOf("a", 5)...)[0]
	w.Exec(fmt.Sprintf(`ALTER TABLE coppice.jobs ADD CHECK (id <> %d OR state <> 'running')`, bad))
	r := w.request(4)
	require.Error(t, storetest.ErrorOf(w.scheduler.Claim(t.Context(), w.db, r, w.send)))
	var err error
	r.Exclude, err = claim.Unclaimable(t.Context(), w.db, *r)
	require.NoError(t, err)
	require.Equal(t, []tree.ID{bad}, r.Exclude)
	require.Equal(t, 2, count(pgdb.Pointers(w.claim(r).Jobs))["a"])
}

func TestRemoteWorkerIsFairThroughAnyServer(t *testing.T) {
	t.Parallel()
	w := newWorker(t, false)
	w.Exec(`UPDATE coppice.workers SET queues = '{default}', kinds = '{task}'`)
	w.MustInsert(slices.Concat(jobsOf("slow", 50), jobsOf("quick", 50))...)
	through := func(server *store.Store, n int) []*claim.Claim {
		row, err := remote.Get(t.Context(), w.db, w.id, 0)
		require.NoError(t, err)
		got, _, err := remote.Claim(t.Context(), pgdb.Of(server), row, w.request(n), 1<<20)
		require.NoError(t, err)
		return pgdb.Pointers(got.Jobs)
	}
	quick, other := only("quick", through(w.Store, 10)), w.WithPoolSize(2)
	for _, server := range []*store.Store{w.Store, other, other, w.Store} {
		w.complete(quick...)
		quick = through(server, 5)
		require.Equal(t, counts{"quick": 5}, count(quick))
	}
	require.Equal(t, counts{"quick": 2}, count(through(w.Store, 2)), "the claim has overtaken two outcomes")
}

func TestChildrenOfRetriedJobsStayInTheRetrysShare(t *testing.T) {
	t.Parallel()
	w := newWorker(t, false)
	w.InsertDead(w.id, 9)
	w.RunBulk(w.MustStartBulk(storetest.RetryAll()).ID)
	for _, job := range w.MustClaim(w.id, w.queue, 9) {
		require.NoError(t, storetest.ErrorOf(enqueue.FanOut(t.Context(), pgdb.Of(w), w.id, job.Fence, w.MustFanOut(storetest.Tasks(5)...))))
	}
	w.MustInsert(jobsOf("new", 20)...)
	require.Equal(t, 10, count(w.fill(20))["new"])
	require.Zero(t, w.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE judged`))
}
