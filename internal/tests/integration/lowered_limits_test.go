package integration_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/remote"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestARemoteStartOmitsJobsOverALoweredLimit(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w, db, ctx, by := k.Worker(), pgdb.Of(k.Store), t.Context(), storetest.Actor()
	for name, c := range map[string]struct {
		change func(root tree.ID) error
		want   int
	}{
		"key":    {func(tree.ID) error { return k.SetLimit(ctx, "key", store.Limit{MaxRunning: 3}, by) }, 2},
		"rate":   {func(tree.ID) error { return k.SetLimit(ctx, "rate", store.Limit{Rate: 1}, by) }, 0},
		"raised": {func(tree.ID) error { return k.SetLimit(ctx, "raised", store.Limit{Rate: 200, MaxRunning: 9}, by) }, 4},
		"queue":  {func(tree.ID) error { return storetest.ErrorOf(k.LimitQueue(ctx, "queue", 3, by)) }, 2},
		"tree":   {func(root tree.ID) error { return storetest.ErrorOf(k.LimitTree(ctx, root, 3, by)) }, 2},
	} {
		require.NoError(t, k.SetLimit(ctx, name, store.Limit{Rate: 100}, by))
		ids := k.MustInsert(storetest.Tree(storetest.Tasks(5, tree.Queue(name), tree.Limit(name))...))
		waiting := pgdb.Column(k.MustClaim(w, name, 5)[1:], func(c claim.Claim) jobsql.Fence { return c.Fence })
		require.NoError(t, c.change(ids[0]))
		started, _, err := remote.Start(ctx, db, w, waiting)
		require.NoError(t, err)
		require.Len(t, started, c.want, name)
	}
}
