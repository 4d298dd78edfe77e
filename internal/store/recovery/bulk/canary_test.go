package bulk_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestACanaryAsLargeAsTheSelectionDecidesTheOutcome(t *testing.T) {
	t.Parallel()
	f := newRerunFixture(t, 1)
	for _, size := range []int{1, 5} {
		canary := &bulk.Canary{Trees: size}
		retry := func() dlqtype.BulkID {
			spec := storetest.RetryAll()
			spec.Canary = canary
			spec.Pace = 0.001 // the end does not wait for it
			return f.MustStartBulk(spec).ID
		}
		rerun := func() dlqtype.BulkID {
			return f.start(store.RerunBulkSpec{Canary: (*dlq.Canary)(canary), RerunOptions: store.RerunOptions{Again: true}})
		}
		try := func(id dlqtype.BulkID, want dlqtype.BulkState) {
			t.Helper()
			require.Equal(t, 1, f.MustStepBulk(id).Taken)
			require.Equal(t, dlq.BulkCanary, f.MustStepBulk(id).State)
			if want == dlq.BulkDone {
				f.CompleteNext(f.worker, tree.DefaultQueue, 1)
			} else {
				f.Kill(f.worker, tree.DefaultQueue, 1)
			}
			require.Equal(t, want, f.RunBulk(id).State)
		}
		try(rerun(), dlq.BulkStopped)
		try(retry(), dlq.BulkStopped)
		try(retry(), dlq.BulkDone)
		try(rerun(), dlq.BulkDone)
	}
	require.Equal(t, 4, f.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'bulk_canary_passed'`))
}

func TestCanaryFailsIfItsJobsDieAndAreRetriedTogetherBeforeItLooks(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDead(w, 4)
	spec := storetest.RetryAll()
	spec.Canary = &bulk.Canary{Trees: 2}
	id := k.MustStartBulk(spec).ID
	require.Equal(t, 2, k.MustStepBulk(id).Taken)
	k.Kill(w, tree.DefaultQueue, 2)
	require.Equal(t, 2, k.MustRestore(deadletter.RestoreOptions{}, ids[:2]...).Jobs)
	require.Equal(t, dlq.BulkStopped, k.RunBulk(id).State)
}

func TestASkippedTreeDoesNotPassACanary(t *testing.T) {
	t.Parallel()
	f := newRerunFixture(t, 4)
	retry := func(canary *bulk.Canary, only bool) dlqtype.BulkID {
		f.InsertDead(f.worker, 4)
		spec := storetest.RetryAll()
		spec.Canary = canary
		spec.Options.Only = only
		return f.MustStartBulk(spec).ID
	}
	skipThenFail := func(id dlqtype.BulkID) {
		t.Helper()
		f.MustStepBulk(id)
		f.CompleteNext(f.worker, tree.DefaultQueue, 1)
		f.Exec(`UPDATE coppice.history SET skipped = true WHERE finished_at = (SELECT max(finished_at) FROM coppice.history)`)
		for range 2 {
			require.Equal(t, dlq.BulkCanary, f.MustStepBulk(id).State)
		}
		require.Equal(t, 1, f.liveJobs())
		f.Kill(f.worker, tree.DefaultQueue, 1)
		require.Equal(t, dlq.BulkStopped, f.RunBulk(id).State)
	}
	skipThenFail(f.start(store.RerunBulkSpec{Canary: &dlq.Canary{Trees: 1}}))
	skipThenFail(retry(&bulk.Canary{Trees: 1}, false))
	skipThenFail(retry(&bulk.Canary{Trees: 1}, true))
	skipThenFail(retry(&bulk.Canary{Trees: 2, Share: 0.5}, false))
}

func TestFailureJobsWaitForTheCanaryOfARetry(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	start := func(others int, byID bool) dlqtype.BulkID {
		k.MustDeleteDead(k.InsertDead(w, 2, tree.OnFailure(tree.New(storetest.Task{}, tree.Queue("alerts"))))...)
		k.Kill(w, "alerts", 2)
		if others > 0 {
			k.InsertDead(w, others)
		}
		spec := storetest.RetryAll()
		if byID {
			spec.Filter.All = false
			require.NoError(t, k.Pool().QueryRow(t.Context(), `SELECT array_agg(id) FROM coppice.dead_jobs`).Scan(&spec.IDs))
		}
		spec.Canary = &bulk.Canary{Trees: 1}
		id := k.MustStartBulk(spec).ID
		for range 3 {
			require.Equal(t, dlq.BulkCanary, k.MustStepBulk(id).State)
		}
		require.Equal(t, 1, k.QueryInt(`SELECT count(*) FROM coppice.jobs`))
		return id
	}
	for others, canaryQueue := range []string{"alerts", tree.DefaultQueue, tree.DefaultQueue} {
		for _, byID := range []bool{false, true} {
			id := start(others, byID)
			k.CompleteNext(w, canaryQueue, 1)
			done := k.RunBulk(id)
			require.EqualValues(t, 2+others, done.Jobs)
			require.Equal(t, done.Matched, done.Done)
			k.Exec(`DELETE FROM coppice.jobs`)
		}
	}
}
