package bulk_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// expiredLetters returns a fixture whose default queue has n dead letters that are past their retention.
func expiredLetters(t *testing.T, n int) (*storetest.Fixture, []tree.ID) {
	t.Helper()
	k := storetest.New(t)
	ids := k.InsertDead(k.Worker(), n)
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	k.AgeDead("2 hours")
	return k, ids
}

func problemsByType(k *storetest.Fixture) map[string]dlq.StatusProblem {
	k.T.Helper()
	status, err := dlq.New(k.Store).Status(k.T.Context(), dlq.StatusFilter{})
	require.NoError(k.T, err)
	found := map[string]dlq.StatusProblem{}
	for _, p := range status.Problems {
		found[p.Type] = p
	}
	return found
}

func TestRetentionSparesWhatAnUnfinishedRetryHasSelected(t *testing.T) {
	t.Parallel()
	for name, specify := range map[string]func([]tree.ID) bulk.Spec{
		"paced":  func(ids []tree.ID) bulk.Spec { return bulk.Spec{Filter: deadletter.DeadFilter{IDs: ids}, Pace: 0.001} },
		"named":  func(ids []tree.ID) bulk.Spec { return bulk.Spec{IDs: ids, Pace: 0.001} },
		"canary": func(ids []tree.ID) bulk.Spec { return bulk.Spec{IDs: ids, Canary: &bulk.Canary{Trees: 1}} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k, ids := expiredLetters(t, 5)
			spec := specify(ids[:3])
			spec.Kind = bulk.KindRetry
			id := k.MustStartBulk(spec).ID
			require.Equal(t, 1, k.MustStepBulk(id).Taken)
			require.Equal(t, 2, k.MustPurgeDead(tree.DefaultQueue), "those that it has not selected")
			k.RequireState(tree.Dead, ids[1:3]...)

			k.Kill(k.Worker(), tree.DefaultQueue, 1)
			k.AgeDead("2 hours")
			require.Equal(t, 1, k.MustPurgeDead(tree.DefaultQueue), "the one that has had its retry")

			require.NoError(t, storetest.ErrorOf(bulk.Cancel(t.Context(), pgdb.Of(k.Store), id, storetest.Actor())))
			require.Equal(t, 2, k.MustPurgeDead(tree.DefaultQueue))
			require.NoError(t, deadletter.ForgetSelections(t.Context(), pgdb.Of(k.Store)))
			require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.selected_trees`))
		})
	}
}

func TestRetentionSparesTheRestOfASelectedTree(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDeadTree(k.Worker(), 3)
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	k.AgeDead("2 hours")
	id := k.MustStartBulk(bulk.Spec{Kind: bulk.KindRetry, Filter: deadletter.DeadFilter{IDs: ids[1:2]}}).ID
	require.Zero(t, k.MustPurgeDead(tree.DefaultQueue))
	require.EqualValues(t, 4, k.RunBulk(id).Jobs)
}

func TestABulkDeleteSparesNothing(t *testing.T) {
	t.Parallel()
	k, _ := expiredLetters(t, 2)
	k.MustStartBulk(bulk.Spec{Kind: bulk.KindDelete, Filter: deadletter.DeadFilter{All: true}})
	require.Equal(t, 2, k.MustPurgeDead(tree.DefaultQueue))
}

func TestAPausedRetrySparesItsSelectionForSevenDays(t *testing.T) {
	t.Parallel()
	k, _ := expiredLetters(t, 3)
	db := pgdb.Of(k.Store)
	id := k.MustStartBulk(storetest.RetryAll()).ID
	require.NoError(t, storetest.ErrorOf(bulk.Pause(t.Context(), db, id, storetest.Actor())))
	require.NoError(t, deadletter.ForgetSelections(t.Context(), db))
	problems := problemsByType(k)
	require.NotContains(t, problems, "purge")
	require.False(t, problems["postponed_purge"].NeedsAttention)
	require.Contains(t, problems["postponed_purge"].Text, "3 dead letters overdue for a purge, which retention spares for the paused bulk operation 1")
	backlogs, err := retention.ReadBacklogs(t.Context(), db, time.Minute)
	require.NoError(t, err)
	require.Equal(t, &retention.Backlog{Held: []retention.Held{{Reason: "retry", Rows: 3}}}, backlogs["dead_letters"])

	k.Exec(`UPDATE coppice.bulks SET stepped_at = now() - interval '6 days 23 hours'`)
	require.Zero(t, k.MustPurgeDead(tree.DefaultQueue))
	require.EqualValues(t, 3, problemsByType(k)["purge"].Count.N, "the status announces the purge")

	k.Exec(`UPDATE coppice.bulks SET stepped_at = now() - interval '7 days 1 minute'`)
	require.NotContains(t, problemsByType(k), "postponed_purge")
	require.Equal(t, 3, k.MustPurgeDead(tree.DefaultQueue))
}

func TestAPurgeDuringTheStartOfARetryRemovesNothing(t *testing.T) {
	t.Parallel()
	k, _ := expiredLetters(t, 3)
	purged := -1
	starter := k.WithHooks(storetest.Hook{Before: "'bulk_start'", Do: func() { purged = k.MustPurgeDead(tree.DefaultQueue) }})
	b, err := bulk.Start(t.Context(), pgdb.Of(starter), storetest.RetryAll(), storetest.Actor())
	require.NoError(t, err)
	require.Zero(t, purged, "the retry had counted its matches, but not committed")
	require.EqualValues(t, 3, k.RunBulk(b.ID).Jobs)
}

func TestARetryThatStartsDuringAPurgeSelectsWhatIsLeft(t *testing.T) {
	t.Parallel()
	k, _ := expiredLetters(t, 3)
	var b *bulk.Bulk
	started := make(chan error, 1)
	purger := k.WithHooks(storetest.Hook{Before: "deleted_errors", Do: func() {
		go func() {
			var err error
			b, err = bulk.Start(t.Context(), pgdb.Of(k.Store), storetest.RetryAll(), storetest.Actor())
			started <- err
		}()
		k.WaitBlocked(1)
	}})
	purged, err := deadletter.PurgeDead(t.Context(), pgdb.Of(purger), tree.DefaultQueue, 2)
	require.NoError(t, err)
	require.Equal(t, 2, purged.Entries)
	require.NoError(t, <-started)
	require.EqualValues(t, 1, b.Matched)
	require.Zero(t, k.MustPurgeDead(tree.DefaultQueue))
	require.EqualValues(t, 1, k.RunBulk(b.ID).Jobs)
}

func TestAPurgeThatHasListedItsDeadLettersSeesALaterRetry(t *testing.T) {
	t.Parallel()
	k, _ := expiredLetters(t, 3)
	purged, err := deadletter.PurgeWith(t.Context(), pgdb.Of(k.Store), tree.DefaultQueue, 10, func(ids []int64, remove deadletter.Remover) error {
		k.MustStartBulk(storetest.RetryAll())
		return remove(ids, nil)
	})
	require.NoError(t, err)
	require.Zero(t, purged.Entries)
}

func TestRetentionSparesTheMatchesOfARetryInOneCall(t *testing.T) {
	t.Parallel()
	k, ids := expiredLetters(t, 3)
	purged := -1
	caller := k.WithHooks(
		storetest.Hook{Before: "selected_trees", Do: func() {}},
		storetest.Hook{Before: "SELECT d.id FROM", Do: func() { purged = k.MustPurgeDead(tree.DefaultQueue) }})
	got, err := dlq.New(caller).RetryMatching(t.Context(), storetest.Actor(), dlq.Options{}, dlq.Filter{IDs: ids[:2]}, nil)
	require.NoError(t, err)
	require.Equal(t, 1, purged)
	require.Equal(t, 2, got.Jobs)
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.selected_trees`))
}

func TestRetentionSparesTheLaterBatchesOfARetryByIDs(t *testing.T) {
	t.Parallel()
	k, ids := expiredLetters(t, 5_002)
	purged := -1
	caller := k.WithHooks(
		storetest.Hook{Before: "selected_trees", Do: func() {}},
		storetest.Hook{Before: "dead_jobs d USING", Do: func() { purged = k.MustPurgeDead(tree.DefaultQueue) }})
	got, err := dlq.New(caller).Retry(t.Context(), storetest.Actor(), dlq.Options{}, ids[1:]...)
	require.NoError(t, err)
	require.Equal(t, 1, purged)
	require.Equal(t, 5_001, got.Jobs)
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.selected_trees`))
}

func TestTheHistoryStaysForAnUnfinishedBulkRerun(t *testing.T) {
	t.Parallel()
	f := newRerunFixture(t, 3)
	id := f.start(store.RerunBulkSpec{Where: []string{"id<3"}})
	f.MustSetHistoryRetention(tree.DefaultQueue, new(time.Duration(0)))
	require.EqualValues(t, 1, f.MustPurgeHistory().Rows)
	require.EqualValues(t, 2, f.RunBulk(id).Trees)
	require.NoError(t, retention.RescanHistory(t.Context(), pgdb.Of(f.Store)))
	require.EqualValues(t, 2, f.MustPurgeHistory().Rows)
}
