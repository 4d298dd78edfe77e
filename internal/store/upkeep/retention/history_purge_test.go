package retention_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestExpiredPartitionIsDropped(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.DB.PastMidnight(t)
	k.SeedHistory(9, 1, 5000, "a")
	k.SeedHistory(8, 6001, 10, "a")
	k.SeedHistory(6, 7001, 10, "a")
	_, err := retention.EnsurePartitions(t.Context(), pgdb.Of(k))
	require.NoError(t, err)
	got := k.MustPurgeHistory()
	require.Equal(t, 2, got.Dropped)
	require.Zero(t, got.Rows)
	require.Equal(t, 10, k.HistoryCount())
	require.Equal(t, 10, k.QueryInt(`SELECT count(*) FROM pg_class WHERE relname ~ '^history_(20......|default)$'`), "eight days, one past, the default")
	require.Zero(t, k.MustPurgeHistory().Pages, "nothing is due")
	k.MustSetHistoryRetention("a", new(30*24*time.Hour))
	require.Zero(t, k.MustPurgeHistory().Dropped)
	k.MustSetHistoryRetention("a", new(time.Hour))
	require.Equal(t, 1, k.MustPurgeHistory().Dropped)
	require.Zero(t, k.HistoryCount())
}

func TestPartlyExpiredPartitionLosesOnlyExpiredRows(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.DB.PastMidnight(t)
	part := k.SeedHistory(9, 1, 3000, "a")
	k.SeedHistory(9, 3001, 3000, "long")
	k.SeedHistory(9, 6001, 2, "own")
	k.MustSetHistoryRetention("long", new(60*24*time.Hour))
	k.MustSetHistoryRetention("own", new(time.Duration(0)))
	k.Exec(`UPDATE coppice.history SET keep_ms = 100 * 86400000::bigint WHERE id = 6001`)
	got := k.MustPurgeHistory()
	require.Equal(t, int64(3001), got.Rows)
	require.Zero(t, got.Dropped)
	require.Equal(t, 3001, k.HistoryCount())
	require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.history WHERE queue = 'own'`), "a job's retention overrides its queue's")
	require.Equal(t, 7, k.QueryInt(`SELECT ceil(extract(epoch FROM due_at - now()) / 86400)::integer FROM coppice.history_parts WHERE name = $1`, part),
		"the partition is scanned again within a week")
	require.Zero(t, k.MustPurgeHistory().Pages)
	k.MustSetHistoryRetention("long", nil)
	require.Equal(t, int64(3000), k.MustPurgeHistory().Rows)
	k.Exec(`UPDATE coppice.history SET keep_ms = 1`)
	k.MustSetHistoryRetention("long", new(time.Hour))
	require.Equal(t, 1, k.MustPurgeHistory().Dropped)
}

func TestHistoryOfLiveOrDeadTreesIsKept(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	// One tree lives, one stalls by a dead child, one has an orphan below a cancelled parent, and one is over.
	var trees [][]tree.ID
	for range 4 {
		trees = append(trees, k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{}))))
	}
	claims := map[tree.ID]claim.Claim{}
	for _, c := range k.MustClaim(w, tree.DefaultQueue, 8) {
		claims[c.ID] = c
	}
	end := func(id tree.ID, how func(*claim.Claim) settle.Outcome) { c := claims[id]; k.MustSettle(w, how(&c)) }
	for i, ids := range trees {
		end(ids[1], storetest.Completed)
		switch i {
		case 0:
			end(ids[2], func(c *claim.Claim) settle.Outcome {
				e := storetest.Failed(c)
				e.Delay = 24 * time.Hour
				return e
			})
		case 1, 2:
			end(ids[2], storetest.Dead)
		default:
			end(ids[2], storetest.Completed)
		}
	}
	k.CompleteNext(w, "parents", 1)
	_, err := k.Cancel(t.Context(), trees[2][0], store.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 7, k.HistoryCount())
	k.Exec(`UPDATE coppice.history SET finished_at = finished_at - interval '1 year'`)
	require.Equal(t, int64(3), k.MustPurgeHistory().Rows, "the finished tree")
	require.Equal(t, 4, k.HistoryCount())
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), []tree.ID{trees[2][2]}, deadletter.RestoreOptions{Detach: true}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 1, got.Detached)
	k.MustSetHistoryRetention("q", new(time.Hour)) // forces a rescan
	require.Equal(t, int64(2), k.MustPurgeHistory().Rows, "the detached orphan's former tree")
}

// The jobs were created, and due, long before they ended.
func TestRetentionCountsFromFinishTime(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Queue("done")))
	k.Exec(`UPDATE coppice.jobs SET created_at = now() - interval '1 year', run_at = now() - interval '1 year'`)
	k.Kill(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, "done", 1)
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	k.MustSetHistoryRetention("done", new(time.Hour))
	require.Zero(t, k.MustPurgeDead(tree.DefaultQueue))
	require.Zero(t, k.MustPurgeHistory().Rows)
	k.AgeDead("61 minutes")
	k.Exec(`UPDATE coppice.history SET finished_at = finished_at - interval '61 minutes'; UPDATE coppice.history_parts SET due_at = '-infinity'`)
	require.Equal(t, 1, k.MustPurgeDead(tree.DefaultQueue))
	got := k.MustPurgeHistory()
	require.Equal(t, 1, int(got.Rows)+got.Dropped)
	require.Zero(t, k.HistoryCount())
}

func TestBlockedPartitionDropGivesUpAndIsRetried(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.SeedHistory(9, 1, 10, "a")
	tx, err := k.DB.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.WithoutCancel(t.Context())) }()
	_, err = tx.Exec(t.Context(), `SELECT count(*) FROM coppice.history`)
	require.NoError(t, err)
	require.Zero(t, k.MustPurgeHistory().Dropped)
	k.Exec(`INSERT INTO coppice.history (id, root_id, state, queue, kind, args) VALUES (999, 999, 'completed', 'q', 'k', '{}')`)
	require.NoError(t, tx.Rollback(t.Context()))
	require.Equal(t, 1, k.MustPurgeHistory().Dropped)
	require.Equal(t, 1, k.HistoryCount())
}

// Another reaper holds the lock of the first partition. The second is free.
func TestOnlyOneReaperScansPartition(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.DB.PastMidnight(t)
	unlock := k.AdvisoryLock(`coppice look "coppice"."` + k.SeedHistory(9, 1, 10, "a") + `"`)
	k.SeedHistory(8, 101, 10, "a")
	require.Equal(t, &retention.PurgeResult{Dropped: 1, Pages: 32}, k.MustPurgeHistory(), "and the default partition's pages")
	require.Equal(t, 10, k.HistoryCount())
	unlock()
	require.Equal(t, 1, k.MustPurgeHistory().Dropped)
}

func TestInterruptedDropResumesAndKeepsLateRows(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	part, foreign := k.SeedHistory(9, 100_001, 10, "a"), k.SeedHistory(8, 200_001, 10, "a")
	ids := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{})))
	c := k.MustClaim(w, tree.DefaultQueue, 1)
	k.MustSettle(w, storetest.Completed(&c[0]))
	k.Exec(`UPDATE coppice.history SET finished_at = (SELECT max(finished_at) FROM coppice.` + part + `) WHERE id = ` + fmt.Sprint(c[0].ID))
	k.Exec(`ALTER TABLE coppice.history DETACH PARTITION coppice.` + part + `; ALTER TABLE coppice.history DETACH PARTITION coppice.` + foreign +
		`; INSERT INTO coppice.history_parts (name, dropping) VALUES ('` + part + `', true), ('` + foreign + `', false)`)
	require.Equal(t, 1, k.MustPurgeHistory().Dropped)
	require.Equal(t, 1, k.HistoryCount())
	require.Equal(t, tree.Completed, k.MustJob(c[0].ID).State, "a late row of a live tree is kept")
	require.Equal(t, 10, k.QueryInt(`SELECT count(*) FROM coppice.`+foreign), "a partition that an operator detached is untouched")
	require.Equal(t, tree.Waiting, k.MustJob(ids[0]).State)
}

func TestPartitionReattachedAfterInterruptedDropKeepsRows(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	part := k.SeedHistory(9, 1, 10, "a")
	k.Exec(`INSERT INTO coppice.history_parts (name, dropping) VALUES ('` + part + `', true)`)
	k.MustSetHistoryRetention("a", new(60*24*time.Hour))
	require.Zero(t, k.MustPurgeHistory().Dropped)
	require.Equal(t, 10, k.HistoryCount())
	k.Exec(`ALTER TABLE coppice.history DETACH PARTITION coppice.` + part)
	require.Zero(t, k.MustPurgeHistory().Dropped)
	require.Equal(t, 10, k.QueryInt(`SELECT count(*) FROM coppice.`+part), "a partition that an operator detached is untouched")
}

func TestManyHistoryPurgesRaceWithInserts(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.DB.PastMidnight(t)
	for day := range 6 {
		k.SeedHistory(8+day, 1+day*10_000, 3000, "a")
		if day%2 == 0 {
			k.SeedHistory(8+day, 5001+day*10_000, 500, "long")
		}
	}
	k.MustSetHistoryRetention("long", new(60*24*time.Hour))
	_, err := retention.EnsurePartitions(t.Context(), pgdb.Of(k)) // first, since the purges hold locks for longer than it waits
	require.NoError(t, err)
	var wg sync.WaitGroup
	var mu sync.Mutex // protects following fields
	var rows int64
	dropped := 0
	for range 5 {
		wg.Go(func() {
			for {
				got, err := retention.PurgeHistory(t.Context(), pgdb.Of(k), 100)
				if err != nil {
					t.Error(err)
				}
				mu.Lock()
				rows += got.Rows
				dropped += got.Dropped
				mu.Unlock()
				if !got.More {
					return
				}
			}
		})
	}
	w := k.Worker()
	for range 20 {
		k.MustInsert(tree.New(storetest.Task{}), tree.New(storetest.Task{}).Add(tree.New(storetest.Task{})))
		k.CompleteNext(w, tree.DefaultQueue, 2)
		k.CompleteNext(w, tree.DefaultQueue, 1)
		_, err = retention.EnsurePartitions(t.Context(), pgdb.Of(k))
		require.NoError(t, err)
	}
	wg.Wait()
	for range 10 {
		got := k.MustPurgeHistory()
		rows, dropped = rows+got.Rows, dropped+got.Dropped
	}
	require.Equal(t, int64(9000), rows)
	require.Equal(t, 3, dropped)
	require.Equal(t, 1500+60, k.HistoryCount())
}

func TestHistoryRetentionIsValidatedAndAudited(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	for _, d := range []time.Duration{-1, time.Millisecond, 1 << 62} {
		_, err := k.SetHistoryRetention(t.Context(), "q", &d, storetest.Actor())
		require.ErrorContains(t, err, "set zero", d)
	}
	for i, d := range []*time.Duration{new(time.Hour), new(time.Duration(0)), nil} {
		for _, want := range []bool{true, false} {
			changed, err := k.SetHistoryRetention(t.Context(), "q", d, storetest.Actor())
			require.NoError(t, err)
			require.Equal(t, want, changed, i)
		}
	}
	require.Equal(t, 3, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'history_retention'`))
}
