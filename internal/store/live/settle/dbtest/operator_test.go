package dbtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// settleAfterLock starts a settle, waits until it blocks on a lock, calls commit and returns the settle's result.
func settleAfterLock(k *storetest.Fixture, commit func(), w tree.WorkerID, outcomes ...settle.Outcome) *settle.Result {
	k.T.Helper()
	type result struct {
		got *settle.Result
		err error
	}
	done := make(chan result, 1)
	go func() {
		got, err := k.Settle(k.T.Context(), w, outcomes)
		done <- result{got, err}
	}()
	k.WaitBlocked(1)
	commit()
	a := <-done
	require.NoError(k.T, a.err)
	return a.got
}

// The changes lock rows that the settle needs, but leave the claim valid.
func TestSettleSucceedsAfterConcurrentOperatorChange(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	changes := map[string]string{
		"hold":       `UPDATE coppice.jobs SET held = true WHERE id = $1`,
		"priority":   `UPDATE coppice.jobs SET priority = 7 WHERE id = $1`,
		"queue":      `UPDATE coppice.jobs SET queue = 'elsewhere' WHERE id = $1`, // also moves it in every index
		"lock alone": `SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`,
	}
	for form, claimed := range storetest.JobShapes() {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			w := k.Worker()
			for change, sql := range changes {
				for end := range storetest.AllOutcomes(&claim.Claim{}) {
					c := claimed(k, w)
					got := settleAfterLock(k, k.Lock(sql, int64(c.ID)), w, storetest.AllOutcomes(c)[end])
					require.Empty(t, got.Lost, "%s after a change of %s", end, change)
					row := k.MustJob(c.ID)
					require.NotEqual(t, tree.Running, row.State)
					if change == "hold" {
						require.True(t, row.Held, "the hold outlives the settle")
					}
					k.Exec(`DELETE FROM coppice.jobs`)
					k.Exec(`DELETE FROM coppice.dead_jobs`)
					k.Exec(`DELETE FROM coppice.results`)
				}
			}
		})
	}
}

func TestSettleSucceedsAfterConcurrentParentChange(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.WatchReadiness()
	for change, set := range map[string]string{
		"hold": `held = true`, "priority": `priority = 7`, "policy": `on_dead = 'proceed'`, "due time": `run_at = now() + interval '1 hour'`,
	} {
		for end := range map[string]bool{"completed": true, "dead": true, "cancelled": true} {
			ids := k.MustInsert(tree.New(storetest.Task{}).Add(
				tree.New(storetest.Task{}, tree.Queue("left")), tree.New(storetest.Task{}, tree.Queue("left"))))
			claims := k.MustClaim(w, "left", 10)
			require.Len(t, claims, 2)
			k.MustSettle(w, storetest.Completed(&claims[0]))
			commit := k.Lock(`UPDATE coppice.jobs SET `+set+` WHERE id = $1`, int64(ids[0]))
			got := settleAfterLock(k, commit, w, storetest.AllOutcomes(&claims[1])[end])
			require.Empty(t, got.Lost, "%s after a change of %s", end, change)
			row := k.MustJob(ids[0])
			want := tree.Ready
			switch {
			case change == "policy": // applies although it was changed while the settle waited
			case end == "dead":
				want = tree.Waiting
			case change == "due time":
				want = tree.Scheduled
			}
			require.Equal(t, want, row.State, "%s after a change of %s", end, change)
			require.Equal(t, change == "hold", row.Held)
		}
	}
}

func TestSettleIsLostAfterConcurrentFenceChange(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for form, claimed := range storetest.JobShapes() {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			w := k.Worker()
			for end := range storetest.AllOutcomes(&claim.Claim{}) {
				c := claimed(k, w)
				commit := k.Lock(`UPDATE coppice.jobs SET state = 'ready', worker_id = NULL, claim_seq = claim_seq + 1
					WHERE id = $1`, int64(c.ID))
				got := settleAfterLock(k, commit, w, storetest.AllOutcomes(c)[end])
				require.Equal(t, []jobsql.Fence{c.Fence}, got.Lost, end)
				require.Equal(t, tree.Ready, k.MustJob(c.ID).State)
				k.Exec(`DELETE FROM coppice.jobs`)
				k.Exec(`DELETE FROM coppice.results`)
			}
		})
	}
}

func TestClaimSkipsJobLockedByOperator(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.Tasks(3)...)
	commit := k.Lock(`UPDATE coppice.jobs SET held = true WHERE id = $1`, int64(ids[0]))
	claims := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, claims, 2)
	commit()
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10), "it is held")
	k.Exec(`UPDATE coppice.jobs SET held = false`)
	require.Len(t, k.MustClaim(w, tree.DefaultQueue, 10), 1)
}
