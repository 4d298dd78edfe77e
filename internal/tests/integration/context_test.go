package integration_test

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Operations are cancelled at random moments. Each must be atomic and return its connection to the pool.
func TestCancelledContextLeavesNoTransactionOpen(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.Exec(`UPDATE coppice.workers SET expires_at = 'infinity'`)
	var ids []tree.ID
	operations := []func(ctx context.Context, id tree.ID){
		func(ctx context.Context, _ tree.ID) {
			_, _ = k.Insert(ctx, storetest.PlanOf(t, tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Dedup("k")))))
		},
		func(ctx context.Context, _ tree.ID) {
			got, err := storetest.Claim(ctx, k, storetest.Request{Request: claim.Request{
				WorkerID: w, Queue: tree.DefaultQueue, Limit: 3, WorkKinds: []string{"task"}, FinalizeKinds: []string{"task"}, Promote: true,
			}})
			if err != nil {
				return
			}
			var outcomes []settle.Outcome
			for i, c := range got.Jobs {
				outcomes = append(outcomes, []settle.Outcome{storetest.Completed(&c), storetest.Dead(&c), storetest.Failed(&c)}[i])
			}
			_, _ = k.Settle(ctx, w, outcomes)
		},
		func(ctx context.Context, id tree.ID) { _, _ = k.Cancel(ctx, id, store.ScopeTree, storetest.Actor()) },
		func(ctx context.Context, id tree.ID) { _, _ = k.Hold(ctx, id, store.ScopeBranch, storetest.Actor()) },
		func(ctx context.Context, id tree.ID) { _, _ = k.Release(ctx, id, store.ScopeBranch, storetest.Actor()) },
		func(ctx context.Context, id tree.ID) {
			_, _ = deadletter.Restore(ctx, pgdb.Of(k), []tree.ID{id}, deadletter.RestoreOptions{}, storetest.Actor())
		},
		func(ctx context.Context, id tree.ID) {
			_, _ = deadletter.DeleteDead(ctx, pgdb.Of(k), []tree.ID{id}, storetest.Actor())
		},
		func(ctx context.Context, id tree.ID) {
			_ = deadletter.EditDead(ctx, pgdb.Of(k), id, deadletter.Edit{Args: []byte("1")}, storetest.Actor())
		},
		func(ctx context.Context, _ tree.ID) { _, _ = k.PauseQueue(ctx, "q", storetest.Actor()) },
		func(ctx context.Context, _ tree.ID) { _, _ = lease.Rescue(ctx, pgdb.Of(k), 10) },
		func(ctx context.Context, _ tree.ID) { _, _ = k.Repair(ctx, storetest.Actor()) },
		func(ctx context.Context, id tree.ID) { _, _ = k.ExplainTree(ctx, id, 10) },
	}
	for n := range storetest.Rounds(t, 600) {
		if n%20 == 0 {
			var err error
			ids, err = k.QueryIDs(`SELECT id FROM (SELECT id FROM coppice.jobs UNION ALL SELECT id FROM coppice.dead_jobs) a ORDER BY random() LIMIT 20`)
			require.NoError(t, err)
			ids = append(ids, 1)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(rand.IntN(4_000))*time.Microsecond)
		operations[n%len(operations)](ctx, ids[n%len(ids)])
		cancel()
	}
	require.Eventually(t, func() bool { return k.DB.Pool.Stat().AcquiredConns() == 0 }, storetest.Timeout, 5*time.Millisecond, "leaked connections")
	require.Eventually(t, func() bool {
		return k.QueryInt(`SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND xact_start IS NOT NULL AND pid <> pg_backend_pid()`) == 0
	}, storetest.Timeout, 5*time.Millisecond, "open transactions")
	// Rescue the claims whose response was lost.
	k.Exec(`UPDATE coppice.workers SET expires_at = now()`)
	_, err := lease.Rescue(t.Context(), pgdb.Of(k), 1_000)
	require.NoError(t, err)
}
