package integrity_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/integrity"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestRepairUnblocksFinalizerOfManuallyDeletedChild(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{})))
	first := k.MustClaim(w, tree.DefaultQueue, 1)
	k.MustSettle(w, storetest.Completed(&first[0]))
	k.Exec(`DELETE FROM coppice.jobs WHERE id = $1`, int64(ids[2]))
	require.Empty(t, k.MustClaim(w, tree.DefaultQueue, 10))

	repaired, err := k.Repair(t.Context(), store.By{Actor: "ada", Reason: "a slip"})
	require.NoError(t, err)
	require.Equal(t, []storetype.Repaired{{Invariant: integrity.PendingCount, Rows: 1}, {Invariant: integrity.StuckFinalizer, Rows: 1}}, repaired)
	last := k.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, last, 1)
	require.Equal(t, ids[0], last[0].ID)
	require.Equal(t, []int{1, 1}, []int{last[0].Completed, last[0].Removed}, "the finalizer sees the removed child")
	k.MustSettle(w, storetest.Completed(&last[0]))
	rows, _, err := k.Audit(t.Context(), store.AuditFilter{Action: "repair"})
	require.NoError(t, err)
	require.Equal(t, []string{"ada", "a slip"}, []string{rows[0].Actor, rows[0].Reason})
	require.JSONEq(t, `[{"invariant": "pending_count", "rows": 1}, {"invariant": "stuck_finalizer", "rows": 1}]`, string(rows[0].Detail))
}

// Repairs lock whole tables while trees die, are restored and complete.
func TestRepairIsSafeBesideWorkers(t *testing.T) {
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
				var outcomes []settle.Outcome
				for _, c := range k.MustClaim(w, tree.DefaultQueue, 5) {
					if c.Round == 0 && (n+int(c.ID))%3 == 0 {
						outcomes, died = append(outcomes, storetest.Dead(&c)), append(died, c.ID)
					} else {
						outcomes = append(outcomes, storetest.Completed(&c))
					}
				}
				_, err := k.Settle(t.Context(), w, outcomes)
				if err == nil {
					_, err = deadletter.Restore(t.Context(), pgdb.Of(k), died, deadletter.RestoreOptions{}, store.By{Actor: "test"})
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
		repaired, err := k.Repair(t.Context(), store.By{Actor: "test"})
		require.NoError(t, err)
		require.Empty(t, repaired, "nothing was broken")
	}
	wg.Wait()
	require.Positive(t, repairs)
}

// Another transaction holds the very row that needs repair.
func TestRepairWaitingForRowLockBlocksNoInserts(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	parent := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{})))[0]
	k.Exec(`UPDATE coppice.jobs SET pending = 2 WHERE id = $1`, int64(parent))
	commit := k.Lock(`SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(parent))
	var repaired []storetype.Repaired
	done := make(chan error, 1)
	go func() {
		var err error
		repaired, err = k.Repair(t.Context(), storetest.Actor())
		done <- err
	}()
	k.WaitBlocked(1)
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
	defer cancel()
	_, err := k.Insert(ctx, storetest.PlanOf(t, tree.New(storetest.Task{})))
	require.NoError(t, err)
	commit()
	require.NoError(t, <-done)
	require.Equal(t, []storetype.Repaired{{Invariant: integrity.PendingCount, Rows: 1}}, repaired)
}

// The role may not create history partitions. The repair still rescues a job.
func TestRepairSucceedsDespiteFailedMaintenance(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	s, w := k.WithRole(storetest.WorkerGrants), k.Worker()
	ids := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{})))
	require.Len(t, k.MustClaim(w, tree.DefaultQueue, 1), 1)
	k.ExpireLease(w)
	k.Exec(`UPDATE coppice.jobs SET pending = 2 WHERE id = $1`, int64(ids[0]))
	_, err := retention.EnsurePartitions(t.Context(), pgdb.Of(s))
	require.ErrorContains(t, err, "permission denied")
	repaired, err := s.Repair(t.Context(), storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, []storetype.Repaired{{Invariant: integrity.PendingCount, Rows: 1}}, repaired)
	k.RequireState(tree.Ready, ids[1])
}

// A row security policy hides the jobs from any session that has a statement timeout.
func TestCheckAndRepairIgnoreStatementTimeout(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	parent := k.MustInsert(tree.New(storetest.Task{}).Add(tree.New(storetest.Task{})))[0]
	k.Exec(`UPDATE coppice.jobs SET pending = 2 WHERE id = $1`, int64(parent))
	k.Exec(`ALTER TABLE coppice.jobs ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY`)
	k.Exec(`CREATE POLICY no_timeout ON coppice.jobs USING (current_setting('statement_timeout') = '0')`)
	s := k.WithPoolSize(1)
	_, err := s.Pool().Exec(t.Context(), `SET statement_timeout = '1h'`)
	require.NoError(t, err)
	report, err := s.Check(t.Context(), store.CheckOptions{})
	require.NoError(t, err)
	require.Len(t, report.Findings, 1, report.String())
	repaired, err := s.Repair(t.Context(), storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, []storetype.Repaired{{Invariant: integrity.PendingCount, Rows: 1}}, repaired)
}
