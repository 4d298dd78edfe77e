package integrity_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/integrity"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestCheckPassesValidForest(t *testing.T) {
	t.Parallel()
	f := storetest.NewForest(t)
	testcheck.AssertInvariants(t, f.Store)
	report, err := f.Check(t.Context(), store.CheckOptions{})
	require.NoError(t, err)
	require.True(t, report.OK(), report.String())
	require.Equal(t, 30, report.Checked)
	require.False(t, report.At.IsZero())
}

// requireFinding damages a valid forest, and requires exactly one finding of one row, which one repair fixes.
func requireFinding(t *testing.T, corruption string, invariant storetype.Invariant, want storetype.Offender) {
	t.Helper()
	t.Parallel()
	f := storetest.NewForest(t)
	f.Exec(corruption)
	report, err := f.Check(t.Context(), store.CheckOptions{History: true})
	require.NoError(t, err)
	require.Len(t, report.Findings, 1, report.String())
	got := report.Findings[0]
	require.Equal(t, invariant, got.Invariant)
	require.NotEmpty(t, got.Rule)
	require.EqualValues(t, 1, got.Total, report.String())
	require.Equal(t, []storetype.Offender{want}, got.Rows)

	repaired, err := f.Repair(t.Context(), store.By{Actor: "test"})
	require.NoError(t, err)
	report, err = f.Check(t.Context(), store.CheckOptions{History: true})
	require.NoError(t, err)
	if invariant == integrity.TwoPlaces || invariant == integrity.HistoryTwice { // the correct state is unknown
		require.Len(t, report.Findings, 1, report.String())
		require.Equal(t, []storetype.Offender{want}, report.Findings[0].Rows, "left as it was")
		return
	}
	require.True(t, report.OK(), report.String())
	t.Log(repaired)
	again, err := f.Repair(t.Context(), store.By{Actor: "test"})
	require.NoError(t, err)
	require.Empty(t, again)
}

func TestCheckFindsWrongPendingCount(t *testing.T) {
	requireFinding(t, `UPDATE {s}.jobs SET pending = 3 WHERE id = 1`,
		integrity.PendingCount, storetype.Offender{Job: 1, RootID: 1, Detail: "pending is 3, live children are 2"})
}

func TestCheckFindsPendingCountWithoutChildren(t *testing.T) {
	requireFinding(t, `UPDATE {s}.dead_jobs SET pending = 1 WHERE id = 84`,
		integrity.PendingCount, storetype.Offender{Job: 84, RootID: 84, Detail: "pending is 1, live children are 0"})
}

func TestCheckFindsWrongDeadCount(t *testing.T) {
	requireFinding(t, `UPDATE {s}.dead_jobs SET dead = 0 WHERE id = 40`,
		integrity.DeadCount, storetype.Offender{Job: 40, RootID: 40, Detail: "dead is 0, dead children are 1"})
}

func TestCheckFindsPrematurelyReadyFinalizer(t *testing.T) {
	requireFinding(t, `UPDATE {s}.jobs SET state = 'ready' WHERE id = 10`, integrity.ClosedGate, storetype.Offender{
		Job: 10, RootID: 10,
		Detail: "it is ready in round 1, with pending 1 and 0 of 0 settled children dead; on_dead is wait, sealed",
	})
}

func TestCheckFindsRunningFinalizerWithDeadChild(t *testing.T) {
	requireFinding(t, `UPDATE {s}.jobs SET tolerate_count = 0 WHERE id = 22`, integrity.ClosedGate, storetype.Offender{
		Job: 22, RootID: 22,
		Detail: "it is running in round 1, with pending 0 and 1 of 1 settled children dead; on_dead is wait, sealed",
	})
}

func TestCheckFindsScheduledFinalizerWithTooManyDeadChildren(t *testing.T) {
	requireFinding(t, `UPDATE {s}.jobs SET tolerate_ratio = 0.49 WHERE id = 24`, integrity.ClosedGate, storetype.Offender{
		Job: 24, RootID: 24,
		Detail: "it is scheduled in round 1, with pending 0 and 1 of 2 settled children dead; on_dead is wait, sealed",
	})
}

func TestCheckFindsReadyUnsealedParent(t *testing.T) {
	requireFinding(t, `UPDATE {s}.jobs SET state = 'ready' WHERE id = 50`, integrity.ClosedGate, storetype.Offender{
		Job: 50, RootID: 50,
		Detail: "it is ready in round 1, with pending 0 and 0 of 0 settled children dead; on_dead is wait, not sealed",
	})
}

func TestCheckFindsStuckFinalizer(t *testing.T) {
	requireFinding(t, `UPDATE {s}.jobs SET sealed = true WHERE id = 50`, integrity.StuckFinalizer, storetype.Offender{
		Job: 50, RootID: 50,
		Detail: "it is waiting in round 1, with pending 0 and 0 of 0 settled children dead; on_dead is wait, sealed",
	})
}

func TestCheckFindsStuckFinalizerWithProceedPolicy(t *testing.T) {
	requireFinding(t, `UPDATE {s}.jobs SET state = 'waiting' WHERE id = 20`, integrity.StuckFinalizer, storetype.Offender{
		Job: 20, RootID: 20,
		Detail: "it is waiting in round 1, with pending 0 and 1 of 2 settled children dead; on_dead is proceed, sealed",
	})
}

func TestCheckFindsChildWithoutItsParent(t *testing.T) {
	requireFinding(t, `DELETE FROM {s}.jobs WHERE id = 60`,
		integrity.MissingParent, storetype.Offender{Job: 61, RootID: 60, Detail: "parent 60 is neither live nor dead"})
}

func TestCheckFindsResultsWithoutTheirParent(t *testing.T) {
	requireFinding(t, `INSERT INTO {s}.results VALUES (70, 72, 1, 'k', NULL, '1'), (70, 73, 1, 'k', NULL, '1')`,
		integrity.StrayResult, storetype.Offender{Job: 70, Detail: "2 results are kept for it, but it is neither live nor dead"})
}

func TestCheckFindsResultOfAJobThatRuns(t *testing.T) {
	requireFinding(t, `INSERT INTO {s}.results VALUES (1, 3, 1, 'k', NULL, '1')`,
		integrity.EarlyResult, storetype.Offender{Job: 3, RootID: 1, Detail: "parent 1 has its result, but it is running"})
}

func TestCheckFindsJobThatIsLiveAndDead(t *testing.T) {
	requireFinding(t, `INSERT INTO {s}.dead_jobs (id, root_id, state, kind, queue, reason, args) VALUES (80, 80, 'dead', 'k', 'q', 'lost', '1')`,
		integrity.TwoPlaces, storetype.Offender{Job: 80, RootID: 80, Detail: "it is live and in the dead-letter queue"})
}

func TestCheckFindsLiveJobInTheHistory(t *testing.T) {
	requireFinding(t, `INSERT INTO {s}.history (id, root_id, state, kind, queue, args) VALUES (80, 80, 'completed', 'k', 'q', '1')`,
		integrity.TwoPlaces, storetype.Offender{Job: 80, RootID: 80, Detail: "it is ready and, as completed, in the history"})
}

func TestCheckFindsDeadJobInTheHistory(t *testing.T) {
	requireFinding(t, `INSERT INTO {s}.history (id, root_id, state, kind, queue, args) VALUES (84, 84, 'cancelled', 'k', 'q', '1')`,
		integrity.TwoPlaces, storetype.Offender{Job: 84, RootID: 84, Detail: "it is dead and, as cancelled, in the history"})
}

func TestCheckFindsJobThatCompletedTwice(t *testing.T) {
	requireFinding(t, `INSERT INTO {s}.history (id, root_id, state, kind, queue, args) VALUES (83, 83, 'completed', 'k', 'q', '1')`,
		integrity.HistoryTwice, storetype.Offender{Job: 83, Detail: "it is there 2 times"})
}

func TestCheckFindsRunningJobWithoutAWorker(t *testing.T) {
	requireFinding(t, `ALTER TABLE {s}.jobs DROP CONSTRAINT jobs_worker; UPDATE {s}.jobs SET worker_id = NULL WHERE id = 3`,
		integrity.RunningWorker, storetype.Offender{Job: 3, RootID: 1, Detail: "it is running and names no worker"})
}

func TestCheckFindsReadyJobWithAWorker(t *testing.T) {
	requireFinding(t, `ALTER TABLE {s}.jobs DROP CONSTRAINT jobs_worker; UPDATE {s}.jobs SET worker_id = 7 WHERE id = 2`,
		integrity.RunningWorker, storetype.Offender{Job: 2, RootID: 1, Detail: "it is ready and names worker 7"})
}

func TestCheckFindsWorkerWithoutARow(t *testing.T) {
	requireFinding(t, `UPDATE {s}.jobs SET worker_id = 8 WHERE id = 3`,
		integrity.MissingWorker, storetype.Offender{Job: 3, RootID: 1, Detail: "worker 8 has no row"})
}

func TestCheckFindsDedupKeyOfADeadLetter(t *testing.T) {
	requireFinding(t, `ALTER TABLE {s}.dead_jobs DROP CONSTRAINT dead_jobs_state; UPDATE {s}.dead_jobs SET dedup_key = 'd' WHERE id = 84`,
		integrity.DeadDedupKey, storetype.Offender{Job: 84, RootID: 84, Detail: "it holds the dedup key 'd'"})
}

func TestCheckFindsRootThatNamesAnotherTree(t *testing.T) {
	requireFinding(t, `UPDATE {s}.jobs SET root_id = 10 WHERE id = 80`,
		integrity.Lineage, storetype.Offender{Job: 80, RootID: 10, Detail: "it is a root, but names tree 10"})
}

func TestCheckFindsChildOfAnotherTreeThanItsParent(t *testing.T) {
	requireFinding(t, `UPDATE {s}.jobs SET root_id = 1 WHERE id = 12`,
		integrity.Lineage, storetype.Offender{Job: 12, RootID: 1, Detail: "it is of tree 1, its parent 11 of tree 10"})
}

// A cycle made by a manual update would make recursive queries run forever.
func TestSchemaRejectsParentCycles(t *testing.T) {
	t.Parallel()
	f := storetest.NewForest(t)
	for corruption, constraint := range map[string]string{
		`UPDATE {s}.jobs SET parent_id = id WHERE id = 12`:      "jobs_parent",
		`UPDATE {s}.jobs SET parent_id = 12 WHERE id = 10`:      "jobs_parent",
		`UPDATE {s}.dead_jobs SET parent_id = 41 WHERE id = 40`: "dead_jobs_parent",
		`UPDATE {s}.history SET parent_id = id WHERE id = 4`:    "history_parent",
	} {
		_, err := f.Pool().Exec(t.Context(), f.SQL(corruption))
		require.ErrorContains(t, err, constraint)
	}
}

func TestCheckFindsNegativeCounter(t *testing.T) {
	requireFinding(t, `UPDATE {s}.jobs SET cancelled = -1 WHERE id = 10`, integrity.NegativeCount, storetype.Offender{
		Job: 10, RootID: 10,
		Detail: "pending 1, completed 0, dead 0, cancelled -1, removed 0, attempt 0, lost 0, snoozes 0, round 1, claim_seq 0",
	})
}

func TestCheckFindsLeafThatWaits(t *testing.T) {
	requireFinding(t, `UPDATE {s}.jobs SET state = 'waiting' WHERE id = 80`,
		integrity.WaitingLeaf, storetype.Offender{Job: 80, RootID: 80, Detail: "it waits in round 0, from which nothing wakes it"})
}

func TestCheckFindsReadyJobThatIsTerminating(t *testing.T) {
	requireFinding(t, `UPDATE {s}.jobs SET closing = 'fail_fast' WHERE id = 80`,
		integrity.ClosingState, storetype.Offender{Job: 80, RootID: 80, Detail: "it is ready and closing as fail_fast"})
}

func TestCheckFindsReadyJobWithStepInFlight(t *testing.T) {
	requireFinding(t, `UPDATE {s}.jobs SET effect = 'pay' WHERE id = 80`,
		integrity.StrayEffect, storetype.Offender{Job: 80, RootID: 80, Detail: "it is ready, in the middle of the step 'pay'"})
}

func TestCheckFindsSealedSignalStep(t *testing.T) {
	requireFinding(t, `UPDATE {s}.jobs SET kind = 'coppice.signal' WHERE id = 80`,
		integrity.SignalStep, storetype.Offender{Job: 80, RootID: 80, Detail: "it is sealed, and no worker can run it"})
}

func TestCheckFindsWrongTallies(t *testing.T) {
	requireFinding(t, `INSERT INTO {s}.dead_changes (n, queue, kind, reason, fingerprint) VALUES (3, 'z', 'k', 'lost', 'f')`,
		integrity.TallyCount, storetype.Offender{
			Detail: "of queue 'z', kind 'k', reason lost and fingerprint 'f' there are 0, but the tallies say 3",
		})
}

func TestCheckFindsHistoryWithoutItsDefaultPartition(t *testing.T) {
	testspeed.Slow(t)
	requireFinding(t, `DROP TABLE {s}.history_default`,
		integrity.HistoryDefault, storetype.Offender{Detail: "jobs cannot end on a day without a partition of its own"})
}

func TestCheckFindsDefaultPartitionThatWasDetached(t *testing.T) {
	requireFinding(t, `ALTER TABLE {s}.history DETACH PARTITION {s}.history_default`,
		integrity.HistoryDefault, storetype.Offender{Detail: "jobs cannot end on a day without a partition of its own"})
}

func TestCheckFindsManuallyDroppedPartition(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	part := k.SeedHistory(3, 1, 10, "a")
	k.SeedHistory(1, 11, 10, "a")
	k.MustPurgeHistory()
	k.Exec(`DROP TABLE coppice.` + part)
	report, err := k.Check(t.Context(), store.CheckOptions{})
	require.NoError(t, err)
	require.Len(t, report.Findings, 1)
	require.Contains(t, report.String(), part+" was dropped")
	repaired, err := k.Repair(t.Context(), storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, []storetype.Repaired{{Invariant: integrity.HistoryDay, Rows: 1}}, repaired)
}

// TestCheckAcceptsArchivedPartition relies on the invariant check at its end.
func TestCheckAcceptsArchivedPartition(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	part := k.SeedHistory(3, 1, 10, "a")
	k.MustPurgeHistory()
	k.Exec(`ALTER TABLE coppice.history DETACH PARTITION coppice.` + part)
	k.MustPurgeHistory()
	k.Exec(`DROP TABLE coppice.` + part)
}

// TestCheckAcceptsPartitionDroppedByConcurrentPurge relies on the invariant check at its end.
func TestCheckAcceptsPartitionDroppedByConcurrentPurge(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.SeedHistory(9, 1, 10, "a")
	purger := k.WithHooks(storetest.Hook{Before: "history_parts (name)", Do: func() { require.Equal(t, 1, k.MustPurgeHistory().Dropped) }})
	_, err := retention.PurgeHistory(t.Context(), pgdb.Of(purger), retention.DefaultPurgePages)
	require.NoError(t, err)
}

func TestCheckLimitsRowsButCountsAll(t *testing.T) {
	t.Parallel()
	f := storetest.NewForest(t)
	f.Exec(`UPDATE {s}.jobs SET lost = -1`)
	report, err := f.Check(t.Context(), store.CheckOptions{Rows: 2})
	require.NoError(t, err)
	require.Len(t, report.Findings, 1)
	require.Equal(t, integrity.NegativeCount, report.Findings[0].Invariant)
	require.EqualValues(t, 17, report.Findings[0].Total)
	require.Equal(t, []tree.ID{1, 2}, []tree.ID{report.Findings[0].Rows[0].Job, report.Findings[0].Rows[1].Job})
	require.Contains(t, report.String(), "and 15 more")
}

func TestCheckReportsQueryErrors(t *testing.T) {
	t.Parallel()
	f := storetest.NewTables(t)
	f.Exec(`DROP TABLE {s}.results`)
	_, err := f.Check(t.Context(), store.CheckOptions{})
	require.ErrorContains(t, err, "check invariants: ")
	require.ErrorContains(t, err, f.Schema()+`.results" does not exist`)
}

// recorder is a testing.TB that records a failure instead of reporting it.
type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Errorf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestAssertInvariantsFailsTheTestWithTheRows(t *testing.T) {
	t.Parallel()
	f := storetest.NewForest(t)
	f.Exec(`UPDATE {s}.jobs SET pending = 3 WHERE id = 1`)
	r := &recorder{TB: t}
	testcheck.AssertInvariants(r, f.Store)
	require.Contains(t, r.failure, "job 1 of tree 1: pending is 3, live children are 2")
}
