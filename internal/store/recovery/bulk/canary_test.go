package bulk_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestACanaryAsLargeAsTheSelectionDecidesTheOutcome(t *testing.T) {
	t.Parallel()
	f := newRerunFixture(t, 1)
	for _, size := range []int{1, 5} {
		canary := &store.Canary{Trees: size}
		retry := func() store.BulkID {
			spec := storetest.RetryAll()
			spec.Canary = canary
			spec.Pace = 0.001 // the end does not wait for it
			return f.MustStartBulk(spec).ID
		}
		rerun := func() store.BulkID { return f.start(store.RerunBulkSpec{Canary: canary, Again: true}) }
		try := func(id store.BulkID, want store.BulkState) {
			t.Helper()
			require.Equal(t, 1, f.MustStepBulk(id).Taken)
			require.Equal(t, store.BulkCanary, f.MustStepBulk(id).State)
			if want == store.BulkDone {
				f.CompleteNext(f.worker, tree.DefaultQueue, 1)
			} else {
				f.Kill(f.worker, tree.DefaultQueue, 1)
			}
			require.Equal(t, want, f.RunBulk(id).State)
		}
		try(rerun(), store.BulkStopped)
		try(retry(), store.BulkStopped)
		try(retry(), store.BulkDone)
		try(rerun(), store.BulkDone)
	}
	require.Equal(t, 4, f.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'bulk_canary_passed'`))
}

func TestASkippedTreeDoesNotPassACanary(t *testing.T) {
	t.Parallel()
	f := newRerunFixture(t, 4)
	retry := func(canary *store.Canary, only bool) store.BulkID {
		f.InsertDead(f.worker, 4)
		spec := storetest.RetryAll()
		spec.Canary = canary
		spec.Options.Only = only
		return f.MustStartBulk(spec).ID
	}
	skipThenFail := func(id store.BulkID) {
		t.Helper()
		f.MustStepBulk(id)
		f.CompleteNext(f.worker, tree.DefaultQueue, 1)
		f.Exec(`UPDATE coppice.history SET skipped = true WHERE finished_at = (SELECT max(finished_at) FROM coppice.history)`)
		for range 2 {
			require.Equal(t, store.BulkCanary, f.MustStepBulk(id).State)
		}
		require.Equal(t, 1, f.liveJobs())
		f.Kill(f.worker, tree.DefaultQueue, 1)
		require.Equal(t, store.BulkStopped, f.RunBulk(id).State)
	}
	skipThenFail(f.start(store.RerunBulkSpec{Canary: &store.Canary{Trees: 1}}))
	skipThenFail(retry(&store.Canary{Trees: 1}, false))
	skipThenFail(retry(&store.Canary{Trees: 1}, true))
	skipThenFail(retry(&store.Canary{Trees: 2, Share: 0.5}, false))
}

func TestFailureJobsWaitForTheCanaryOfARetry(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	start := func(others int, byID bool) store.BulkID {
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
		spec.Canary = &store.Canary{Trees: 1}
		id := k.MustStartBulk(spec).ID
		for range 3 {
			require.Equal(t, store.BulkCanary, k.MustStepBulk(id).State)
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
