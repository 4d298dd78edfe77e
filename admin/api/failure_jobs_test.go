package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestARemoteWorkerLearnsWhatFailed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	w := newRemoteWorker(t, "default", f)
	id := f.MustInsert(tree.New(storetest.Task{}, tree.OnFailure(tree.New(storetest.Task{}))))[0]
	job := w.claimOne()
	require.NotContains(t, job.Meta, "coppice.on_failure")
	w.settle(ending(job, "fatal", "error", "down"))
	require.Equal(t, &tree.Failure{Tree: id, Reason: tree.FailureDead, Job: id}, w.claimOne().Failure)
}
