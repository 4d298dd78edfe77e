package dlq_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestOrphansAreWhatRetryRefusesAsOrphans(t *testing.T) {
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	f.put(row{"id": 1, "round": 1, "dead": 1})
	f.put(row{"id": 2, "root_id": 1, "parent_id": 1})
	// Job 10 has completed, and there is no record of job 20.
	f.exec(`INSERT INTO coppice.history (id, root_id, state, kind, queue, args, round, dead)
		VALUES (10, 10, 'completed', 'k', 'q', '{}', 1, 1)`)
	f.put(row{"id": 11, "root_id": 10, "parent_id": 10, "round": 1, "dead": 1})
	f.put(row{"id": 12, "root_id": 10, "parent_id": 11, "kept": true})
	f.put(row{"id": 21, "root_id": 20, "parent_id": 20, "queue": "forever"})
	f.exec(`INSERT INTO coppice.queues (name, dead_retention) VALUES ('q', '1 hour')`)

	orphans := dlq.Filter{Orphans: true}
	require.Equal(t, []tree.ID{11, 12, 21}, f.matching(orphans))
	require.Equal(t, []tree.ID{11, 12}, f.matching(dlq.Filter{Orphans: true, Queue: "q"}))
	entries, _, err := f.List(ctx, dlq.Filter{}, dlq.Page{})
	require.NoError(t, err)
	require.Len(t, entries, 5)
	for _, e := range entries {
		plan, err := f.Plan(ctx, dlq.Options{}, e.ID)
		require.NoError(t, err)
		require.Equal(t, len(plan.Refused) > 0, e.Orphan, e.ID)
		letter, err := f.Get(ctx, e.ID)
		require.NoError(t, err)
		require.Equal(t, []any{e.Orphan, e.PurgeAt}, []any{letter.Orphan, letter.PurgeAt})
		if e.Kept || e.Queue == "forever" {
			require.Nil(t, e.PurgeAt)
		} else {
			require.Equal(t, time.Hour, e.PurgeAt.Sub(e.FailedAt))
		}
	}

	bulk, err := f.Start(ctx, dlq.By{Actor: "ann"}, dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: orphans, Options: dlq.Options{Detach: true}})
	require.NoError(t, err)
	_, err = f.Run(ctx, bulk.ID, nil)
	require.NoError(t, err)
	require.Equal(t, []tree.ID{1, 2}, f.matching(dlq.Filter{}))
}

// The first step reopens the parent, after which its other dead children are no longer orphans.
func TestBulkRetryOfOrphansTakesAllChildrenOfReopenedParent(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	const children = 2500 // more than the first step takes
	f.exec(`INSERT INTO coppice.history (id, root_id, state, kind, queue, args, round, dead, on_dead)
		VALUES (1, 1, 'completed', 'k', 'q', '{}', 1, $1, 'proceed')`, children)
	f.exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, args)
		SELECT i + 1, 1, 1, 'dead', 'k', 'q', 'fatal', '{}' FROM generate_series(1, $1::integer) i`, children)
	spec := dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{Orphans: true}, Options: dlq.Options{Reopen: true, Only: true}}
	bulk, err := f.Start(ctx, dlq.By{Actor: "ann"}, spec)
	require.NoError(t, err)
	bulk, err = f.Run(ctx, bulk.ID, nil)
	require.NoError(t, err)
	require.Equal(t, []int64{children, children}, []int64{bulk.Matched, bulk.Jobs})
}
