package lease_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// A worker that was frozen for longer than its lease resumes and starts an at-most-once job, after the rescue has read it and
// before the rescue locks it. The rescue then needs the job's parent, which it did not before.
func TestJobStartedAfterRescueReadIsLost(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(tree.New(storetest.Task{}),
		tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}, tree.OnLost(tree.LostDeadLetter))))
	w := k.Worker()
	got, err := storetest.Claim(t.Context(), k, storetest.Request{Request: claim.Request{
		WorkerID: w, Queue: tree.DefaultQueue, Limit: 2, WorkKinds: []string{"task"},
	}})
	require.NoError(t, err)
	require.Len(t, got.Jobs, 2)
	require.True(t, got.Jobs[1].MustBegin)
	k.ExpireLease(w)
	fence := got.Jobs[1].Fence
	s := k.WithHooks(storetest.Hook{Before: "j.id = u.id FOR UPDATE) AS l", Do: func() { // after the read, before the locks
		holds, err := claim.Begin(t.Context(), pgdb.Of(k), w, []jobsql.Fence{fence})
		require.NoError(t, err)
		require.True(t, holds[fence], "its handler starts")
	}})
	rescued, err := lease.Rescue(t.Context(), pgdb.Of(s), 10)
	require.NoError(t, err)
	require.Equal(t, 1, rescued.DeadLettered)
	require.Equal(t, 1, rescued.Retried)
	row := k.MustJob(ids[2])
	require.Equal(t, tree.Dead, row.State)
	require.Equal(t, tree.ReasonLost, row.Reason)
}
