package lease_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// One worker after another claims the job and is lost.
func TestPrefetchedJobKeepsAttemptWhenWorkerIsLost(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, option := range map[string]tree.Option{"plain": tree.Priority(1), "group": tree.Group("g")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			id := k.MustInsert(tree.New(storetest.Task{}, tree.MaxAttempts(3), option))[0]
			lose := func(free int, begins bool) (must bool, attempt int) {
				w := k.Worker()
				r := storetest.ClaimRequest(w, tree.DefaultQueue, 10)
				r.FreeSlots = free
				got, err := storetest.Claim(t.Context(), k, r)
				require.NoError(t, err)
				require.Len(t, got.Jobs, 1)
				if begins {
					_, err := claim.Begin(t.Context(), pgdb.Of(k), w, []jobsql.Fence{got.Jobs[0].Fence})
					require.NoError(t, err)
				}
				k.Exec(`UPDATE coppice.workers SET expires_at = '-infinity'`)
				k.MustRescue(10)
				if row := k.MustJob(id); row.State != tree.Dead {
					require.Equal(t, tree.Ready, row.State)
					return got.Jobs[0].MustBegin, row.Attempt
				}
				return got.Jobs[0].MustBegin, -1
			}
			steps := []struct {
				free    int
				begins  bool
				must    bool
				attempt int // afterwards; -1: it is dead
			}{
				{free: 1, must: false, attempt: 0}, // it may or may not have started
				{free: 1, must: true, attempt: 0},  // it is known not to have started
				{free: 10, must: false, attempt: 1},
				{free: -1, begins: true, must: true, attempt: 2},
				{free: 10, must: true, attempt: 2}, // its last attempt
				{free: 10, begins: true, must: true, attempt: -1},
			}
			for i, step := range steps {
				must, attempt := lose(step.free, step.begins)
				require.Equal(t, step.must, must, "step %d", i)
				require.Equal(t, step.attempt, attempt, "step %d", i)
			}
			require.Equal(t, len(steps), k.MustJob(id).Lost)
			id = k.MustInsert(tree.New(storetest.Task{}, tree.MaxAttempts(1), option))[0]
			_, attempt := lose(1, true)
			require.Equal(t, -1, attempt, "it started its only attempt")
		})
	}
}

// Three workers claim the same two jobs in turn, and each dies running the same one.
func TestJobPrefetchedNextToCrashingJobIsNotSuspected(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	crashing := k.MustInsert(tree.New(storetest.Task{}), tree.New(storetest.Task{}))[:1]
	var got storetype.Rescued
	for range lease.SuspectAfter {
		w := k.Worker()
		r := storetest.ClaimRequest(w, tree.DefaultQueue, 10)
		r.FreeSlots = 1
		claimed, err := storetest.Claim(t.Context(), k, r)
		require.NoError(t, err)
		require.Len(t, claimed.Jobs, 2)
		begins := slices.IndexFunc(claimed.Jobs, func(c claim.Claim) bool { return c.ID == crashing[0] })
		_, err = claim.Begin(t.Context(), pgdb.Of(k), w, []jobsql.Fence{claimed.Jobs[begins].Fence})
		require.NoError(t, err)
		k.ExpireLease(w)
		got = k.MustRescue(10)
	}
	require.Equal(t, crashing, got.Suspects)
}
