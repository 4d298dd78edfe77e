package deadletter_test

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// racePurge starts a purge of the default queue and a restore of one of its dead letters at the same moment.
func racePurge(k *storetest.Fixture, id tree.ID) (*deadletter.Deleted, *deadletter.Restored) {
	k.T.Helper()
	var wg sync.WaitGroup
	var purged *deadletter.Deleted
	var restored *deadletter.Restored
	var failed [2]error
	start := make(chan struct{})
	wg.Go(func() {
		<-start
		purged, failed[0] = deadletter.PurgeDead(k.T.Context(), pgdb.Of(k), tree.DefaultQueue, deadletter.PurgeLimit)
	})
	wg.Go(func() {
		<-start
		restored, failed[1] = deadletter.Restore(k.T.Context(), pgdb.Of(k), []tree.ID{id}, deadletter.RestoreOptions{}, storetest.Actor())
	})
	close(start)
	wg.Wait()
	require.NoError(k.T, errors.Join(failed[:]...))
	return purged, restored
}

func TestRacingPurgeAndRestoreHaveOneWinner(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	wins := map[string]int{}
	for range storetest.Rounds(t, 150) {
		ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(tree.New(storetest.Task{})))
		k.Kill(w, tree.DefaultQueue, 1)
		k.AgeDead("2 hours")
		purged, restored := racePurge(k, ids[1])
		require.Equal(t, 1, purged.Entries+restored.Jobs)
		if purged.Entries == 1 {
			wins["purge"]++
			require.Equal(t, deadletter.RefusedNotDead, restored.Refused[0].Because)
			require.Equal(t, 1, purged.Resumed)
			require.Equal(t, tree.Ready, k.MustJob(ids[0]).State)
		} else {
			wins["restore"]++
			require.Empty(t, restored.Refused)
			k.CompleteNext(w, tree.DefaultQueue, 1)
		}
		k.CompleteNext(w, "parents", 1)
	}
	t.Log(wins)
}

func TestRacingPurgeAndRestoreBelowDeadParentHaveOneWinner(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	wins := map[string]int{}
	for range storetest.Rounds(t, 150) {
		ids := k.InsertDeadTree(w, 1)
		k.Exec(`UPDATE coppice.dead_jobs SET failed_at = failed_at - interval '2 hours' WHERE id = $1`, int64(ids[1]))
		purged, restored := racePurge(k, ids[1])
		if purged.Entries == 1 {
			wins["purge"]++
			require.Zero(t, restored.Jobs)
			require.Equal(t, deadletter.RefusedNotDead, restored.Refused[0].Because)
			require.Equal(t, 1, k.MustJob(ids[0]).Removed)
			k.MustRestore(deadletter.RestoreOptions{}, ids[0])
		} else {
			wins["restore"]++
			require.Equal(t, 2, restored.Jobs)
			k.CompleteNext(w, tree.DefaultQueue, 1)
		}
		k.CompleteNext(w, "parents", 1)
	}
	t.Log(wins)
}

func TestHistoryPurgeTakesNothingFromRacingReopen(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for range storetest.Rounds(t, 60) {
		ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(
			tree.New(storetest.Task{}), tree.New(storetest.Task{}), tree.New(storetest.Task{})))
		k.CompleteNext(w, tree.DefaultQueue, 2)
		k.Kill(w, tree.DefaultQueue, 1)
		k.CompleteNext(w, "parents", 1)
		k.Exec(`UPDATE coppice.history SET finished_at = finished_at - interval '1 year' WHERE finished_at > now() - interval '1 day'`)
		k.Exec(`UPDATE coppice.history_parts SET due_at = '-infinity', page = 0, next_due = NULL`)
		var wg sync.WaitGroup
		var restored *deadletter.Restored
		var failed [3]error
		start := make(chan struct{})
		for i := range 2 {
			wg.Go(func() {
				<-start
				_, failed[i] = retention.PurgeHistory(t.Context(), pgdb.Of(k), retention.DefaultPurgePages)
			})
		}
		wg.Go(func() {
			<-start
			restored, failed[2] = deadletter.Restore(t.Context(), pgdb.Of(k), []tree.ID{ids[3]}, deadletter.RestoreOptions{Reopen: true}, storetest.Actor())
		})
		close(start)
		wg.Wait()
		require.NoError(t, errors.Join(failed[:]...))
		require.Equal(t, 1, restored.Reopened, restored.Refused)
		kept, err := k.Results(t.Context(), ids[0], 0, 0, 10)
		require.NoError(t, err)
		require.Len(t, kept, 2)
		k.CompleteNext(w, tree.DefaultQueue, 1)
		k.CompleteNext(w, "parents", 1)
		k.Exec(`UPDATE coppice.history SET finished_at = finished_at - interval '1 year'`)
		k.Exec(`UPDATE coppice.history_parts SET due_at = '-infinity', page = 0, next_due = NULL`)
		k.MustPurgeHistory()
		require.Zero(t, k.HistoryCount(), "the tree has finished")
	}
}

// In three of the four trees a child stays: it is kept, its queue has a longer retention, or it died later. No child becomes an
// orphan.
func TestPurgeDeletesDeadParentAfterItsLastChild(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	k.MustSetDeadRetention("slow", 3*time.Hour)
	build := func(queue string) []tree.ID {
		proceed := tree.OnDead(tree.Proceed)
		ids := k.MustInsert(tree.New(storetest.Task{}, proceed).Add(
			tree.New(storetest.Task{}, proceed).Add(tree.New(storetest.Task{}, tree.Queue(queue)), tree.New(storetest.Task{}))))
		for _, next := range []string{queue, tree.DefaultQueue, tree.DefaultQueue, tree.DefaultQueue} {
			k.Kill(w, next, 1)
		}
		return ids
	}
	plain, held, longer := build(tree.DefaultQueue), build(tree.DefaultQueue), build("slow")
	_, err := deadletter.KeepDead(t.Context(), pgdb.Of(k), held[2:3], true, storetest.Actor())
	require.NoError(t, err)
	k.AgeDead("2 hours")
	younger := build(tree.DefaultQueue)
	k.Exec(`UPDATE coppice.dead_jobs SET failed_at = failed_at - interval '2 hours' WHERE id = ANY ($1)`,
		[]int64{int64(younger[0]), int64(younger[1]), int64(younger[3])})

	require.Equal(t, 4+1+1+1, k.MustPurgeDead(tree.DefaultQueue))
	require.Zero(t, k.MustPurgeDead(tree.DefaultQueue))
	for _, ids := range [][]tree.ID{held, longer, younger} {
		k.RequireState(tree.Dead, ids[:3]...)
	}
	_, err = k.Job(t.Context(), plain[0])
	require.ErrorIs(t, err, store.ErrNotFound)

	_, err = deadletter.KeepDead(t.Context(), pgdb.Of(k), held[2:3], false, storetest.Actor())
	require.NoError(t, err)
	k.AgeDead("2 hours")
	require.Equal(t, 1, k.MustPurgeDead("slow"))
	require.Equal(t, 3+2+3, k.MustPurgeDead(tree.DefaultQueue))
	for _, table := range []string{"dead_jobs", "job_errors", "results"} {
		require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.`+table), table)
	}
}

// All its jobs died at the same time, so the root sorts first, but it is purged last.
func TestWideTreeIsPurgedBottomUp(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args, round, dead, failed_at)
		SELECT i, 1, CASE WHEN i > 1 THEN 1 END, 'dead', 'k', 'default', 'fail_fast', '1', (i = 1)::int,
		CASE WHEN i = 1 THEN 1500 ELSE 0 END, now() - interval '1 day'
		FROM generate_series(1, 1501) i`)
	require.Equal(t, deadletter.PurgeLimit, k.MustPurgeDead(tree.DefaultQueue))
	k.RequireState(tree.Dead, 1)
	require.Equal(t, 501, k.MustPurgeDead(tree.DefaultQueue))
}

func TestRejectedEntryDoesNotBlockDeleteOrPurge(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDead(k.Worker(), 100)
	k.Exec(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'not this one'; END $$`)
	k.Exec(`CREATE TRIGGER refuse BEFORE DELETE ON coppice.dead_jobs FOR EACH ROW
		WHEN (old.id = ` + ids[40].String() + ` OR old.id = ` + ids[90].String() + `)
		EXECUTE FUNCTION refuse()`)
	got, err := deadletter.DeleteDead(t.Context(), pgdb.Of(k), ids[:60], storetest.Actor())
	require.ErrorContains(t, err, "dead letter "+ids[40].String()+": ERROR: not this one")
	require.Equal(t, 59, got.Entries)
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	k.AgeDead("2 hours")
	got, err = deadletter.PurgeDead(t.Context(), pgdb.Of(k), tree.DefaultQueue, deadletter.PurgeLimit)
	require.ErrorContains(t, err, "not this one (SQLSTATE P0001); and 1 more")
	require.Equal(t, 39, got.Entries)
	require.Equal(t, []tree.State{tree.Dead, tree.Dead}, k.States(ids[40], ids[90]))
}

// More trees than one purge reads have to stay, because another queue retains their grandchildren.
func TestRetainedTreesDoNotStarvePurge(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	die := func(n *tree.Node) tree.ID {
		id := k.MustInsert(n)[0]
		_, err := k.DeadLetter(t.Context(), id, store.ScopeTree, storetest.Actor(), nil)
		require.NoError(t, err)
		return id
	}
	for range 60 {
		die(storetest.Tree(storetest.Tree(tree.New(storetest.Task{}, tree.Queue("forever")))))
	}
	last := die(tree.New(storetest.Task{}))
	k.Exec(`UPDATE coppice.dead_jobs SET failed_at = failed_at - interval '2 hours'`)
	hour := time.Hour
	_, err := deadletter.SetDeadRetention(t.Context(), pgdb.Of(k), tree.DefaultQueue, &hour, storetest.Actor())
	require.NoError(t, err)
	got, err := deadletter.PurgeDead(t.Context(), pgdb.Of(k), tree.DefaultQueue, 1)
	require.NoError(t, err)
	require.Equal(t, 1, got.Entries)
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs WHERE id = $1`, int64(last)))
}

func TestAPurgeRechecksEachEntryUnderItsLock(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	db, w := pgdb.Of(k.Store), k.Worker()
	k.MustSetDeadRetention(tree.DefaultQueue, time.Hour)
	ids := k.InsertDead(w, 4)
	k.AgeDead("2 hours")
	got, err := deadletter.PurgeWith(t.Context(), db, tree.DefaultQueue, deadletter.PurgeLimit, func(listed []int64, remove deadletter.Remover) error {
		require.Len(t, listed, 4)
		require.NoError(t, storetest.ErrorOf(deadletter.KeepDead(t.Context(), db, ids[:1], true, storetest.Actor())))
		k.Exec(`UPDATE coppice.dead_jobs SET queue = 'forever' WHERE id = $1`, int64(ids[1]))
		k.Exec(storetest.RecountDeadSQL)
		k.MustRestore(deadletter.RestoreOptions{}, ids[2])
		k.Kill(w, tree.DefaultQueue, 1)
		return remove(listed, nil)
	})
	require.NoError(t, err)
	require.Equal(t, 1, got.Entries)
	k.RequireState(tree.Dead, ids[:3]...)
}
