package dbtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestLimitedJobsArePrefetchedOnlyIfOthersDoNotNeedThem(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	db := pgdb.Of(k.Store)
	for name, tc := range map[string]struct {
		workers, want int
		rate          float64
		shared        bool
	}{
		"one worker":          {workers: 1, want: 10},
		"four workers":        {workers: 4, want: 4},
		"a rate":              {workers: 1, rate: 1_000, want: 2},
		"another queue waits": {workers: 1, shared: true, want: 2},
	} {
		var w tree.WorkerID
		for range tc.workers {
			w = k.Worker()
			k.Exec(`UPDATE coppice.workers SET queues = ARRAY[$2] WHERE id = $1`, w, name)
		}
		require.NoError(t, claim.SetLimit(t.Context(), db, name, claim.Limit{MaxRunning: 10, Rate: tc.rate}, storetest.Actor()))
		if tc.shared {
			k.MustInsert(storetest.Tasks(11, tree.Limit(name))...)
			k.CompleteNext(w, tree.DefaultQueue, 10)
		}
		k.MustInsert(storetest.Tasks(15, tree.Limit(name), tree.Queue(name))...)
		request := claim.Request{WorkerID: w, Queue: name, WorkKinds: []string{"task"}, Limit: 20, FreeSlots: 2}
		got, _, err := claim.Jobs(t.Context(), db, request, claim.Hints{})
		require.NoError(t, err)
		require.Len(t, got.Jobs, tc.want, name)
		require.Equal(t, tc.want == 2, got.Contended, name)
		require.Equal(t, tc.want == 10, got.NoneWaiting, name)
	}
}

func TestCapacityThatAClaimOffersToAnotherQueueIsNotPrefetched(t *testing.T) {
	t.Parallel()
	for name, behindOneGroup := range map[string]int{"in the first round": 0, "in a later round": 200} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			db, w := pgdb.Of(k.Store), k.Worker()
			claimFrom := func(queue string, freeSlots int) []claim.Claim {
				request := claim.Request{WorkerID: w, Queue: queue, WorkKinds: []string{"task"}, Limit: 10, FreeSlots: freeSlots}
				got, _, err := claim.Jobs(t.Context(), db, request, claim.Hints{Keyed: true})
				require.NoError(t, err)
				return got.Jobs
			}
			require.NoError(t, claim.SetLimit(t.Context(), db, "shared", claim.Limit{MaxRunning: 1}, storetest.Actor()))
			k.MustInsert(storetest.Tasks(1, tree.Limit("shared"), tree.Queue("busy"))...)
			running := claimFrom("busy", 10)
			waiting := k.MustInsert(storetest.Tasks(1, tree.Limit("shared"), tree.Queue("idle"))...)
			require.Empty(t, claimFrom("idle", 10))
			k.MustInsert(append(
				storetest.Tasks(behindOneGroup, tree.Group("g"), tree.Queue("busy")),
				storetest.Tasks(1, tree.Limit("shared"), tree.Queue("busy"))...)...)
			k.MustSettle(w, storetest.Completed(&running[0]))

			const noFreeSlot = -1
			for _, job := range claimFrom("busy", noFreeSlot) {
				require.Empty(t, job.Keys.Limit)
			}
			require.Equal(t, waiting, storetest.IDsOf(claimFrom("idle", 10)))
		})
	}
}

func TestKeyedClaimReportsWhetherJobsAreWaiting(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.MustInsert(storetest.Grouped("a"), storetest.Grouped("b"), storetest.Tasks(1)[0])
	request := claim.Request{WorkerID: k.Worker(), Queue: tree.DefaultQueue, WorkKinds: []string{"task"}, Limit: 1}
	for _, none := range []bool{false, false, true} {
		got, _, err := claim.Jobs(t.Context(), pgdb.Of(k.Store), request, claim.Hints{Keyed: true})
		require.NoError(t, err)
		require.Equal(t, none, got.NoneWaiting)
	}
}

func TestEagerClaimReturnsItsJobsBeforeItParksMore(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	db := pgdb.Of(k.Store)
	require.NoError(t, claim.SetLimit(t.Context(), db, "l", claim.Limit{MaxRunning: 1}, storetest.Actor()))
	k.MustInsert(storetest.Tasks(100, tree.Limit("l"))...)
	request := claim.Request{WorkerID: k.Worker(), Queue: tree.DefaultQueue, WorkKinds: []string{"task"}, Limit: 2}
	got, progress, err := claim.Jobs(t.Context(), db, request, claim.Hints{Eager: true})
	require.NoError(t, err)
	require.Len(t, got.Jobs, 1)
	require.True(t, got.More)
	require.Greater(t, progress.Examine, got.Examined)
}

func TestLockedParkedJobIsRetriedSoonAtFirst(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w, ids := k.Worker(), k.MustInsert(storetest.Tasks(2, tree.Group("g"))...)
	k.CompleteNext(w, tree.DefaultQueue, 1)
	defer k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, ids[1])()
	var state claim.State
	request := claim.Request{WorkerID: w, Queue: tree.DefaultQueue, WorkKinds: []string{"task"}, Limit: 1}
	for _, ms := range []int64{1, 3, 7, 15, 31, 63, 100, 100} {
		got, err := state.Claim(t.Context(), pgdb.Of(k.Store), request, func() time.Duration { return 0 })
		require.NoError(t, err)
		require.Equal(t, ms, got.NextDue.Milliseconds())
	}
}
