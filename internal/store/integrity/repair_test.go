package integrity_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/storetest"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestARepairLetsAFinalizerGoOnWithoutAChildThatSomebodyDeletedByHand(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{})))
	first := k.MustClaim(w, tree.DefaultQueue, 1)
	k.MustSettle(w, storetest.Completed(&first[0]))
	k.Exec(`DELETE FROM coppice.jobs WHERE id = $1`, int64(ids[2]))
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10))

	mended, err := k.Repair(t.Context(), store.By{Actor: "ada", Reason: "a slip"})
	require.NoError(t, err)
	require.Equal(t, []store.Repaired{{Invariant: store.PendingCount, Rows: 1}, {Invariant: store.StuckFinalizer, Rows: 1}}, mended)
	last := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, last, 1)
	require.Equal(t, ids[0], last[0].ID)
	require.Equal(t, []int{1, 1}, []int{last[0].Completed, last[0].Removed}, "it can tell that one is missing")
	k.MustSettle(w, storetest.Completed(&last[0]))
	rows, _, err := k.Audit(t.Context(), store.AuditFilter{Action: "repair"})
	require.NoError(t, err)
	require.Equal(t, []string{"ada", "a slip"}, []string{rows[0].Actor, rows[0].Reason})
	require.JSONEq(t, `[{"invariant": "pending_count", "rows": 1}, {"invariant": "stuck_finalizer", "rows": 1}]`, string(rows[0].Detail))
}

// TestRepairsBesideWorkersBreakNothingAndDeadlockWithNobody has repairs ask for whole tables while trees die, come back and end.
func TestRepairsBesideWorkersBreakNothingAndDeadlockWithNobody(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Second)
	defer stop()
	var wg sync.WaitGroup
	for range 3 {
		w := k.Worker()
		wg.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{})))
				var died []tree.ID
				var ends []store.Ending
				for _, c := range k.MustClaim(w, tree.DefaultQueue, 5) {
					if c.Round == 0 && (n+int(c.ID))%3 == 0 {
						ends, died = append(ends, storetest.Dead(&c)), append(died, c.ID)
					} else {
						ends = append(ends, storetest.Completed(&c))
					}
				}
				_, err := k.Settle(t.Context(), w, ends)
				if err == nil {
					_, err = k.Restore(t.Context(), died, store.RestoreOptions{}, store.By{Actor: "test"})
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	repairs := 0
	for ; repairs == 0 || ctx.Err() == nil; repairs++ {
		mended, err := k.Repair(t.Context(), store.By{Actor: "test"})
		require.NoError(t, err)
		require.Empty(t, mended, "nothing was broken")
	}
	wg.Wait()
	require.Positive(t, repairs)
}

// TestARepairHoldsNobodyUpForARowThatSomebodyKeepsLocked has somebody look at the very row that is to be mended, with FOR UPDATE, and leave it at that.
func TestARepairHoldsNobodyUpForARowThatSomebodyKeepsLocked(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	parent := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{})))[0]
	k.Exec(`UPDATE coppice.jobs SET pending = 2 WHERE id = $1`, int64(parent))
	commit := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(parent))
	var mended []store.Repaired
	repaired := make(chan error, 1)
	go func() {
		var err error
		mended, err = k.Repair(t.Context(), storetest.Actor())
		repaired <- err
	}()
	k.WaitBlocked(1)
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
	defer cancel()
	_, err := k.Insert(ctx, storetest.PlanOf(t, tree.New(storetest.Task{})))
	require.NoError(t, err)
	commit()
	require.NoError(t, <-repaired)
	require.Equal(t, []store.Repaired{{Invariant: store.PendingCount, Rows: 1}}, mended)
}

// TestARepairIsMadeThoughAPartOfAReapersWorkBehindItFails is by a role that may not make the days of the history, and takes back a job all the same.
func TestARepairIsMadeThoughAPartOfAReapersWorkBehindItFails(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	s, w := k.WithRole(storetest.WorkerGrants), k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{})))
	require.Len(t, k.MustClaim(w, tree.DefaultQueue, 1), 1)
	k.ExpireLease(w)
	k.Exec(`UPDATE coppice.jobs SET pending = 2 WHERE id = $1`, int64(ids[0]))
	_, err := s.EnsureHistory(t.Context())
	require.ErrorContains(t, err, "permission denied")
	mended, err := s.Repair(t.Context(), storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, []store.Repaired{{Invariant: store.PendingCount, Rows: 1}}, mended)
	k.RequireState(tree.Ready, ids[1])
}

// TestACheckAndARepairTakeAsLongAsTheyNeed has jobs show themselves only to whom no limit of time is set, and a role that has one look for damage.
func TestACheckAndARepairTakeAsLongAsTheyNeed(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	parent := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{})))[0]
	k.Exec(`UPDATE coppice.jobs SET pending = 2 WHERE id = $1`, int64(parent))
	k.Exec(`ALTER TABLE coppice.jobs ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY`)
	k.Exec(`CREATE POLICY unhurried ON coppice.jobs USING (current_setting('statement_timeout') = '0')`)
	s := k.WithPoolSize(1)
	_, err := s.Pool().Exec(t.Context(), `SET statement_timeout = '1h'`)
	require.NoError(t, err)
	report, err := s.Check(t.Context(), store.CheckOptions{})
	require.NoError(t, err)
	require.Len(t, report.Findings, 1, report.String())
	mended, err := s.Repair(t.Context(), storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, []store.Repaired{{Invariant: store.PendingCount, Rows: 1}}, mended)
}
