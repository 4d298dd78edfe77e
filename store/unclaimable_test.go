package store_test

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// TestAJobThatWaitsForItsGroupIsNotUnclaimable: that another of the group runs is no fault of its own. One that may not even be parked is.
func TestAJobThatWaitsForItsGroupIsNotUnclaimable(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	k.insert(tree.New(task{}, tree.Group("g")))
	require.Len(t, k.claim(w, tree.DefaultQueue, 1), 1)
	k.exec(`CREATE FUNCTION object() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'not this one'; END $$;
		CREATE TRIGGER object BEFORE UPDATE ON coppice.jobs FOR EACH ROW WHEN ('bad' = ANY (new.tags)) EXECUTE FUNCTION object()`)
	ids := k.insert(tree.New(task{}, tree.Group("g")), tree.New(task{}, tree.Group("h")), tree.New(task{}, tree.Group("h")),
		tree.New(task{}, tree.Group("g"), tree.Tags("bad")), tree.New(task{}, tree.Tags("bad")))
	config := k.db.Pool.Config()
	config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec // parameters are encoded by their Go types alone
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	defer pool.Close()
	s, err := store.New(pool, k.db.Schema)
	require.NoError(t, err)
	found, err := s.Unclaimable(t.Context(), store.ClaimRequest{WorkerID: w, Queue: tree.DefaultQueue, WorkKinds: []string{"task"}})
	require.NoError(t, err)
	require.ElementsMatch(t, ids[3:], found)
}
