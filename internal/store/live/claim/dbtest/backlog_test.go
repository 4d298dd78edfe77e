package dbtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestOneClaimGetsPastTheBacklogOfALimit(t *testing.T) {
	t.Parallel()
	const backlog = 3_000 // more than five rounds examine
	for name, limit := range map[string]claim.Limit{"rate": {Rate: 0.001, Burst: 1}, "max_running": {MaxRunning: 1}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			w, db := k.Worker(), pgdb.Of(k.Store)
			require.NoError(t, claim.SetLimit(t.Context(), db, "slow", limit, storetest.Actor()))
			slow := k.MustInsert(storetest.Tasks(backlog, tree.Limit("slow"))...)
			other := k.MustInsert(storetest.Tasks(2, tree.Limit("other"))...)
			unlock := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, slow[backlog/2])

			got := k.MustClaim(w, tree.DefaultQueue, 3)
			require.Equal(t, []tree.ID{slow[0], other[0], other[1]}, storetest.IDsOf(got))
			require.Equal(t, backlog-2, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE parked`), "all but the running and the locked one")
			unlock()
			require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 3))

			k.MustSettle(w, storetest.Completed(&got[0]))
			k.Exec(`UPDATE coppice.limits SET tokens = 1, retry_at = now() WHERE rate IS NOT NULL`)
			require.Equal(t, slow[1:2], storetest.IDsOf(k.MustClaim(w, tree.DefaultQueue, 3)), "the backlog keeps its order")
		})
	}
}

func TestJobsOfALimitWithCapacityAreNotParkedAsABacklog(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	db := pgdb.Of(k.Store)
	require.NoError(t, claim.SetLimit(t.Context(), db, "slow", claim.Limit{MaxRunning: 1}, storetest.Actor()))
	require.NoError(t, claim.SetLimit(t.Context(), db, "wide", claim.Limit{MaxRunning: 100}, storetest.Actor()))
	k.MustInsert(storetest.Tasks(280, tree.Limit("slow"))...)
	k.MustInsert(storetest.Tasks(200, tree.Limit("wide"))...)
	require.Len(t, k.MustClaim(k.Worker(), tree.DefaultQueue, 3), 3)
	require.Zero(t, k.QueryInt(`SELECT count(*) FROM (SELECT parked FROM coppice.jobs WHERE limit_key = 'wide' ORDER BY id LIMIT 100) j WHERE parked`))
}
