package deadletter_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// holdLocks locks rows in a transaction that stays open until release is called, and returns its backend's PID.
func holdLocks(k *storetest.Fixture, sql string, args ...any) (pid int, release func()) {
	k.T.Helper()
	tx, err := k.DB.Pool.Begin(k.T.Context())
	require.NoError(k.T, err)
	k.T.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	require.NoError(k.T, tx.QueryRow(k.T.Context(), `SELECT pg_backend_pid()`).Scan(&pid))
	tag, err := tx.Exec(k.T.Context(), sql, args...)
	require.NoError(k.T, err)
	require.Positive(k.T, tag.RowsAffected())
	return pid, func() { require.NoError(k.T, tx.Commit(k.T.Context())) }
}

// requireLocked expects an error that names a job and the transaction that keeps it locked.
func requireLocked(t *testing.T, err error, id tree.ID, pid int) {
	t.Helper()
	var locked *storetype.LockedError
	require.ErrorAs(t, err, &locked)
	require.True(t, store.IsLockedOut(err))
	require.Equal(t, id, locked.ID)
	require.Equal(t, pid, locked.By.PID)
	require.NotEmpty(t, locked.By.Role)
	require.False(t, locked.By.Since.IsZero())
}

// This includes locks on jobs of the tree that the caller did not name.
func TestOperationsReportLockHolderAndContinue(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	below := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents")).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{})))
	k.Kill(w, tree.DefaultQueue, 2)
	dead := k.InsertDeadTree(w, 3)
	singles := k.InsertDead(w, 4)
	s := k.WithoutLockWait()
	pid, release := holdLocks(k, `WITH live AS (SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE)
		SELECT FROM live, (SELECT FROM coppice.dead_jobs WHERE id IN ($2, $3) FOR UPDATE) d`,
		int64(below[0]), int64(dead[3]), int64(singles[3]))

	gone, err := deadletter.DeleteDead(t.Context(), pgdb.Of(s), []tree.ID{singles[0], below[2], singles[3]}, storetest.Actor())
	require.ErrorContains(t, err, "delete dead letters: dead letter "+below[2].String()+": job "+below[0].String()+" is locked by the transaction that ")
	require.ErrorContains(t, err, "; and 1 more")
	requireLocked(t, err, below[0], pid)
	require.Equal(t, 1, gone.Entries)

	back, err := deadletter.Restore(t.Context(), pgdb.Of(s), []tree.ID{singles[1], dead[1], singles[2], below[1]}, deadletter.RestoreOptions{}, storetest.Actor())
	requireLocked(t, err, below[0], pid)
	require.Equal(t, []int{2, 2}, []int{back.Trees, back.Jobs})
	k.RequireState(tree.Ready, singles[1], singles[2])
	back, err = deadletter.Restore(t.Context(), pgdb.Of(s), dead[1:2], deadletter.RestoreOptions{}, storetest.Actor())
	requireLocked(t, err, dead[3], pid)
	require.Zero(t, back.Jobs)
	back, err = deadletter.Restore(t.Context(), pgdb.Of(s), dead[1:2], deadletter.RestoreOptions{Only: true}, storetest.Actor())
	require.NoError(t, err, "its sibling is not in the way")
	require.Equal(t, 2, back.Jobs)

	edit := deadletter.Edit{Priority: new(5)}
	requireLocked(t, deadletter.EditDead(t.Context(), pgdb.Of(s), singles[3], edit, storetest.Actor()), singles[3], pid)
	_, err = deadletter.EditAndRestore(t.Context(), pgdb.Of(s), singles[3], edit, deadletter.RestoreOptions{}, storetest.Actor())
	requireLocked(t, err, singles[3], pid)
	release()
	_, err = deadletter.EditAndRestore(t.Context(), pgdb.Of(s), singles[3], edit, deadletter.RestoreOptions{}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 5, k.MustJob(singles[3]).Priority)
	require.Equal(t, 2, k.MustRestore(deadletter.RestoreOptions{}, below[1]).Jobs)
	require.Equal(t, 2, k.MustRestore(deadletter.RestoreOptions{}, dead[3]).Jobs)
}

// No individual dead letter is locked.
func TestOperationsTimeOutOnLockedTable(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDead(k.Worker(), 2)
	tx, err := k.DB.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(t.Context(), `LOCK TABLE coppice.dead_jobs IN SHARE MODE`)
	require.NoError(t, err)
	s := k.WithoutLockWait()
	_, err = deadletter.Restore(t.Context(), pgdb.Of(s), ids, deadletter.RestoreOptions{}, storetest.Actor())
	require.True(t, store.IsLockedOut(err), err)
	_, err = deadletter.DeleteDead(t.Context(), pgdb.Of(s), ids, storetest.Actor())
	require.True(t, store.IsLockedOut(err), err)
}
