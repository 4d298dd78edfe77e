package api_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestRemoteWorkerGetsSuspectsApart(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	w := newRemoteWorker(t, "q", f)
	first, second := f.insertTask("q"), f.insertTask("q", "group", "g")
	f.MakeSuspects(1, first, second)
	require.Equal(t, first, w.claimOne().ID)
	require.Equal(t, tree.Scheduled, f.MustJob(second).State)
	require.Equal(t, f.insertTask("q"), w.claimOne().ID, "other jobs run beside a suspect")

	f.Exec(`UPDATE coppice.jobs SET run_at = now() + interval '1 hour' WHERE id = $1`, second)
	require.Equal(t, 1, f.Obstacle(second, store.BecauseSuspect).Most)
	f.Exec(`UPDATE coppice.jobs SET run_at = now() WHERE id = $1`, second)
	job := newRemoteWorker(t, "q", f).claimOne()
	require.Equal(t, []any{second, 1}, []any{job.ID, job.Attempt})
}

func TestRemoteWorkerIsDrainedForAJobThatRunsAlone(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, end := range []string{"complete", "cancel", "hold"} {
		f := newFixture(t)
		w := newRemoteWorker(t, "q", f)
		f.insertTask("q")
		running := w.claimOne()
		suspect, fresh := f.insertTask("q"), f.insertTask("q")
		f.MakeSuspects(0, suspect)
		for range 2 {
			require.Empty(t, w.claim(10))
			require.Empty(t, w.heartbeat(running).Lost)
		}
		require.Equal(t, suspect, f.Obstacle(fresh, store.BecauseReserved).Jobs[0].ID)
		if end == "complete" {
			w.settle(ending(running, "complete"))
			require.Len(t, w.claimAndLose(10).Jobs, 1)
			job := w.claimOne()
			require.Equal(t, suspect, job.ID)
			w.heartbeat(job)
			require.Empty(t, w.claim(10))
			w.settle(ending(job, "complete"))
		} else {
			decode[object](f.post(fmt.Sprintf("/jobs/%d/%s", suspect, end), object{}))
		}
		require.Equal(t, fresh, w.claimOne().ID, end)
	}
}
