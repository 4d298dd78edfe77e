package engine_test

import (
	"context"
	"database/sql"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

func TestChildrenAddedAndAJobSealedInACallersTransactionRunAfterItsCommit(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) { return job.Args.N, nil })
	k.onRoll(func(_ context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		return kids.Completed, nil
	})
	db, err := sql.Open("pgx", k.db.URL)
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	std, err := db.BeginTx(t.Context(), nil)
	require.NoError(t, err)
	mine, other := k.insert(tree.New(roll{}, tree.Open(time.Hour))).ID, k.insert(tree.New(roll{}, tree.Open(time.Hour))).ID
	fill := func(i engine.Inserter, id tree.ID) {
		t.Helper()
		got, err := i.AddChildren(t.Context(), id, tree.New(task{1}), tree.New(task{2}, tree.Key("two")))
		require.NoError(t, err)
		require.Len(t, got.IDs, 2)
		require.Equal(t, engine.Streamed{ID: id, Made: 2, IDs: got.IDs}, got)
		again, err := i.AddChildren(t.Context(), id, tree.New(task{2}, tree.Key("two")))
		require.NoError(t, err)
		require.Equal(t, engine.Streamed{ID: id, Found: 1, IDs: got.IDs[1:]}, again)
		require.NoError(t, i.Seal(t.Context(), id))
		var notOpen *engine.NotOpenError
		_, err = i.AddChildren(t.Context(), id, tree.New(task{3}))
		require.ErrorAs(t, err, &notOpen)
	}
	require.NoError(t, pgx.BeginFunc(t.Context(), k.db.Pool, func(tx pgx.Tx) error {
		fill(k.InTx(tx), mine)
		require.Equal(t, 2, k.jobs(), "they are invisible before the commit")
		return nil
	}))
	fill(k.InSQLTx(std), other)
	require.NoError(t, std.Commit())
	k.Wake(tree.DefaultQueue)
	k.work(engine.WorkerConfig{})
	for _, id := range []tree.ID{mine, other} {
		n, err := engine.Wait[int](t.Context(), k.Client, id)
		require.NoError(t, err)
		require.Equal(t, 2, n)
	}
}

func TestWithoutATransactionNothingIsAddedOrSealed(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	id := k.insert(tree.New(roll{}, tree.Open(time.Hour))).ID
	for name, i := range map[string]engine.Inserter{
		"no client": {}, "no transaction": k.InTx(nil), "no transaction of database/sql": k.InSQLTx(nil),
	} {
		_, err := i.AddChildren(t.Context(), id, tree.New(task{}))
		require.ErrorContains(t, err, ": the ", name)
		require.ErrorContains(t, i.Seal(t.Context(), id), ": the ", name)
	}
	require.Equal(t, 1, k.jobs())
	require.False(t, k.await(id, tree.Waiting).Sealed)
}

func TestProducerKeepsItsJobOpen(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	id := k.insert(tree.New(roll{}, tree.Open(time.Minute))).ID
	require.NoError(t, k.KeepOpen(t.Context(), id, time.Hour))
	require.True(t, one[bool](k, `SELECT seal_by > now() + interval '50 minutes' FROM coppice.jobs WHERE id = $1`, int64(id)))
	require.ErrorContains(t, k.KeepOpen(t.Context(), id, 0), "must be more than 0")
	require.NoError(t, k.Seal(t.Context(), id))
	var notOpen *engine.NotOpenError
	require.ErrorAs(t, k.KeepOpen(t.Context(), id, time.Hour), &notOpen)
	require.True(t, notOpen.Sealed)
	require.ErrorAs(t, k.KeepOpen(t.Context(), 1_000_000, time.Hour), &notOpen)
	require.Empty(t, notOpen.State)
}
