package deadletter_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// restoreAfterLock starts a restore, waits until it blocks on a lock, calls commit and returns the restore's result.
func restoreAfterLock(k *storetest.Fixture, commit func(), ids ...tree.ID) *deadletter.Restored {
	k.T.Helper()
	type result struct {
		got *deadletter.Restored
		err error
	}
	done := make(chan result, 1)
	go func() {
		got, err := deadletter.Restore(k.T.Context(), pgdb.Of(k), ids, deadletter.RestoreOptions{}, storetest.Actor())
		done <- result{got, err}
	}()
	k.WaitBlocked(1)
	commit()
	a := <-done
	require.NoError(k.T, a.err)
	return a.got
}

func TestRestoreKeepsEditMadeWhileItWaits(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, build := range map[string]func(*storetest.Fixture, tree.WorkerID) (edited, entry tree.ID){
		"a single job": func(k *storetest.Fixture, w tree.WorkerID) (tree.ID, tree.ID) {
			id := k.InsertDead(w, 1)[0]
			return id, id
		},
		"a leaf of a dead tree": func(k *storetest.Fixture, w tree.WorkerID) (tree.ID, tree.ID) {
			ids := k.InsertDeadTree(w, 5)
			return ids[3], ids[1]
		},
		"the root of a dead tree": func(k *storetest.Fixture, w tree.WorkerID) (tree.ID, tree.ID) {
			ids := k.InsertDeadTree(w, 5)
			return ids[0], ids[1]
		},
		"a leaf below a live parent": func(k *storetest.Fixture, w tree.WorkerID) (tree.ID, tree.ID) {
			ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("half")).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{})))
			k.Kill(w, tree.DefaultQueue, 2)
			return ids[2], ids[1]
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			edited, entry := build(k, k.Worker())
			commit := k.Lock(`UPDATE coppice.dead_jobs SET args = '{"edited": true}', tags = ARRAY['fixed'] WHERE id = $1`, int64(edited))
			got := restoreAfterLock(k, commit, entry)
			require.Empty(t, got.Refused)
			require.Equal(t, 1, got.Trees)
			row := k.MustJob(edited)
			require.NotEqual(t, tree.Dead, row.State)
			require.JSONEq(t, `{"edited": true}`, string(row.Args))
			require.Equal(t, []string{"fixed"}, row.Tags)
		})
	}
}

func TestRestoreRefusesEntryRemovedWhileItWaits(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for range 3 {
		id := k.InsertDead(w, 1)[0]
		got := restoreAfterLock(k, k.Lock(`DELETE FROM coppice.dead_jobs WHERE id = $1`, int64(id)), id)
		require.Zero(t, got.Jobs+got.Trees+got.Entries)
		require.Equal(t, []deadletter.Refusal{{ID: id, Because: deadletter.RefusedNotDead}}, got.Refused)
	}
	ids := k.InsertDead(w, 2)
	tx, err := k.DB.Pool.Begin(t.Context())
	require.NoError(t, err)
	_, err = deadletter.RestoreTx(t.Context(), pgdb.Of(k), store.PgxTx(tx), ids[:1], deadletter.RestoreOptions{}, storetest.Actor())
	require.NoError(t, err)
	got := restoreAfterLock(k, func() { require.NoError(t, tx.Commit(t.Context())) }, ids...)
	require.Equal(t, []deadletter.Refusal{{ID: ids[0], Because: deadletter.RefusedNotDead, State: tree.Ready}}, got.Refused)
	require.Equal(t, []int{1, 1}, []int{got.Jobs, got.Trees})
	require.Equal(t, []tree.State{tree.Ready, tree.Ready}, k.States(ids...))
}

func TestRestoreIgnoresRolledBackEditOrPurge(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for _, sql := range []string{`UPDATE coppice.dead_jobs SET args = '2' WHERE id = $1`, `DELETE FROM coppice.dead_jobs WHERE id = $1`} {
		id := k.InsertDead(w, 1)[0]
		before := k.MustJob(id).Args
		tx, err := k.DB.Pool.Begin(t.Context())
		require.NoError(t, err)
		_, err = tx.Exec(t.Context(), sql, int64(id))
		require.NoError(t, err)
		got := restoreAfterLock(k, func() { require.NoError(t, tx.Rollback(t.Context())) }, id)
		require.Empty(t, got.Refused)
		require.Equal(t, 1, got.Jobs)
		require.JSONEq(t, string(before), string(k.MustJob(id).Args))
		k.CompleteNext(w, tree.DefaultQueue, 1)
	}
}

// A restore does not read below a single job. One that has become a tree since it was listed must not restore a child that died
// in a once-only effect.
func TestSingleJobThatBecameTreeIsReadAgain(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	for _, only := range []bool{false, true} {
		id := k.MustInsert(tree.New(storetest.Task{}, tree.OnDead(tree.Proceed)))[0]
		k.Kill(w, tree.DefaultQueue, 1)
		s := k.WithHooks(storetest.Hook{Before: "lock_timeout", Do: func() { // the transaction begins
			_, err := deadletter.Restore(t.Context(), pgdb.Of(k), []tree.ID{id}, deadletter.RestoreOptions{}, storetest.Actor())
			require.NoError(t, err)
			_, err = enqueue.FanOut(t.Context(), pgdb.Of(k), w, k.MustClaim(w, tree.DefaultQueue, 1)[0].Fence,
				storetest.FanOutOf(t, tree.New(storetest.Task{}, tree.Queue("child"))))
			require.NoError(t, err)
			child := k.MustClaim(w, "child", 1)[0]
			k.Exec(`UPDATE coppice.jobs SET effect = 'charge' WHERE id = $1`, int64(child.ID))
			k.MustSettle(w, storetest.Dead(&child))
			k.Kill(w, tree.DefaultQueue, 1)
		}})
		got, err := deadletter.Restore(t.Context(), pgdb.Of(s), []tree.ID{id}, deadletter.RestoreOptions{Only: only}, storetest.Actor())
		require.NoError(t, err)
		require.Zero(t, got.Jobs, "only: %v", only)
		require.Len(t, got.Refused, 1)
		require.Equal(t, deadletter.RefusedUndecided, got.Refused[0].Because)
	}
}
