package bulk_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestACanaryOfTheWholeSelectionWaitsOnlyForJobsThatCanRun(t *testing.T) {
	t.Parallel()
	f := newRerunFixture(t, 1)
	retry := func(trees int) dlqtype.BulkID {
		spec := storetest.RetryAll()
		spec.Canary = &bulk.Canary{Trees: trees}
		return f.MustStartBulk(spec).ID
	}
	reset := func() {
		f.Exec(`DELETE FROM coppice.jobs; DELETE FROM coppice.dead_jobs; UPDATE coppice.queues SET paused_at = NULL;
			UPDATE coppice.workers SET expires_at = now() + interval '1 hour', kinds = '{task}', queues = '{default}'`)
	}
	endsWithoutOutcome := func(id dlqtype.BulkID) {
		t.Helper()
		step := f.MustStepBulk(id)
		require.Equal(t, dlq.BulkDone, step.State)
		require.False(t, step.CanaryPassed)
		require.Contains(t, step.Why, "its outcome is not known")
		reset()
	}
	const noWorker = `UPDATE coppice.workers SET expires_at = now()`
	for _, obstacle := range []string{
		noWorker,
		`UPDATE coppice.workers SET kinds = '{other}'`,
		`UPDATE coppice.workers SET queues = '{other}'`,
		`UPDATE coppice.queues SET paused_at = now()`,
		`UPDATE coppice.jobs SET held = true`,
	} {
		f.InsertDead(f.worker, 2)
		id := retry(2)
		require.Equal(t, dlq.BulkCanary, f.MustStepBulk(id).State)
		f.Exec(obstacle)
		endsWithoutOutcome(id)
	}

	f.Exec(noWorker)
	endsWithoutOutcome(f.start(store.RerunBulkSpec{Canary: &dlq.Canary{Trees: 5}}))

	f.InsertDead(f.worker, 2)
	id := retry(2)
	f.MustStepBulk(id)
	f.Kill(f.worker, tree.DefaultQueue, 1)
	f.Exec(noWorker)
	require.Equal(t, dlq.BulkStopped, f.MustStepBulk(id).State, "a failure counts after its worker has gone")
	reset()

	f.MustDeleteDead(f.InsertDead(f.worker, 1, tree.OnFailure(tree.New(storetest.Task{}, tree.Queue("alerts"))))...)
	f.Kill(f.worker, "alerts", 1)
	f.InsertDead(f.worker, 1)
	f.Exec(noWorker)
	id = retry(2)
	f.MustStepBulk(id) // defers the failure job
	endsWithoutOutcome(id)

	f.InsertDead(f.worker, 2)
	f.Exec(noWorker)
	id = retry(1)
	for range 2 {
		require.Equal(t, dlq.BulkCanary, f.MustStepBulk(id).State, "a smaller canary holds back the rest")
	}
}
