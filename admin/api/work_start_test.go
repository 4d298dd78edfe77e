package api_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// claimDeferred claims without starting, and forgets the answer's cursor.
func (w *remoteWorker) claimDeferred() []view.ClaimedJob {
	w.t.Helper()
	f := w.server()
	request := f.request(http.MethodPost, "/workers/"+w.Worker+"/claim", object{"limit": 10})
	request.Header.Set("Coppice-Defer-Start", "true")
	return decode[view.Claimed](f.send(request)).Jobs
}

func (w *remoteWorker) start(jobs ...view.ClaimRef) []view.ClaimRef {
	w.t.Helper()
	return decode[view.Started](w.post("/start", object{"jobs": jobs})).Started
}

func TestARemoteWorkerCanDeferStarts(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	w := newRemoteWorker(t, "q", f)
	f.insertTask("q")
	suspect := f.insertTask("q")
	f.insertTask("q", "on_lost", "dead_letter")
	last, held, cancelled := f.insertTask("q"), f.insertTask("q", "max_attempts", 1), f.insertTask("q", "max_attempts", 1)
	f.Exec(`UPDATE coppice.jobs SET lost = 2, max_suspects = 1 WHERE id = $1`, suspect)
	f.Exec(`UPDATE coppice.jobs SET attempt = max_attempts - 1 WHERE id = $1`, last)
	jobs := w.claimDeferred()
	require.Len(t, jobs, 6)
	require.ElementsMatch(t, jobs, w.claimDeferred())
	refs := make([]view.ClaimRef, len(jobs))
	for i, job := range jobs {
		refs[i] = view.ClaimRef{ID: job.ID, Claim: job.Claim}
		require.Equal(t, job.ID > suspect, job.Unstarted)
	}
	require.Empty(t, newRemoteWorker(t, "q", f).start(refs...))
	require.Empty(t, w.start(view.ClaimRef{ID: refs[0].ID, Claim: refs[0].Claim + 1}))
	require.Equal(t, 2, f.QueryInt(`SELECT count(started_at) FROM coppice.jobs`))

	decode[object](f.post("/jobs/"+held.String()+"/hold", object{}))
	decode[object](f.post("/jobs/"+cancelled.String()+"/cancel", object{}))
	for range 2 {
		require.ElementsMatch(t, refs[:4], w.start(refs...))
		require.Equal(t, 4, f.QueryInt(`SELECT count(started_at) FROM coppice.jobs`))
	}
	decode[object](f.post("/queues/q/pause", object{}))
	require.Empty(t, w.start(refs...))
}
