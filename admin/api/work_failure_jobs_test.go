package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

func TestRemoteWorkerGetsNoFurtherAttemptOfAnOutdatedFailureJob(t *testing.T) {
	t.Parallel()
	newWorkCases(t)("repaired", func(f *fixture, w *remoteWorker, queue string) {
		root := f.insertTask(queue, "max_attempts", 1, "on_failure", object{"kind": "task", "queue": queue})
		w.settle(ending(w.claimOne(), "retry", "error", "down"))
		w.settle(ending(w.claimOne(), "retry", "error", "down"))
		f.retry(object{"ids": []tree.ID{root}})
		f.Exec(`UPDATE coppice.jobs SET state = 'ready', run_at = now()`)
		jobs := w.claim(10)
		require.Len(f.T, jobs, 1)
		require.Equal(f.T, root, jobs[0].ID)
		require.Equal(f.T, 1, f.QueryInt(`SELECT count(*) FROM coppice.history WHERE skipped`))
	})
}
