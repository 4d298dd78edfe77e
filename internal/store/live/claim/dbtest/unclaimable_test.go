package dbtest_test

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// A job that cannot even be parked is unclaimable, though.
func TestJobThatWaitsForItsGroupIsNotUnclaimable(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(tree.New(storetest.Task{}, tree.Group("g")))
	require.Len(t, k.MustClaim(w, tree.DefaultQueue, 1), 1)
	k.Exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'not this one'; END $$;
		CREATE TRIGGER reject BEFORE UPDATE ON coppice.jobs FOR EACH ROW WHEN ('bad' = ANY (new.tags)) EXECUTE FUNCTION reject()`)
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Group("g")), tree.New(storetest.Task{}, tree.Group("h")),
		tree.New(storetest.Task{}, tree.Group("h")),
		tree.New(storetest.Task{}, tree.Group("g"), tree.Tags("bad")), tree.New(storetest.Task{}, tree.Tags("bad")))
	config := k.DB.Pool.Config()
	config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec // parameters are encoded by their Go types alone
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	defer pool.Close()
	s, err := store.New(pool, k.DB.Schema)
	require.NoError(t, err)
	found, err := claim.Unclaimable(t.Context(), pgdb.Of(s), claim.Request{WorkerID: w, Queue: tree.DefaultQueue, WorkKinds: []string{"task"}})
	require.NoError(t, err)
	require.ElementsMatch(t, ids[3:], found)
}
