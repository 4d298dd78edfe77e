package api_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestARepeatedClaimWithholdsJobsThatMustNoLongerStart(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	for action, want := range map[string]tree.State{"cancel": tree.Cancelled, "dead-letter": tree.Dead, "hold": tree.Ready} {
		w := newRemoteWorker(t, action, f)
		stopped, other := f.insertTask(action), f.insertTask(action)
		require.Len(t, w.claimAndLose(2).Jobs, 2)
		decode[object](f.post(fmt.Sprintf("/jobs/%d/%s", stopped, action), object{"reason": "a mistake"}))
		require.Equal(t, other, w.claimOne().ID, action)
		f.RequireState(want, stopped)
	}

	w := newRemoteWorker(t, "q", f)
	_, started := f.insertTask("q"), f.insertTask("q", "on_lost", "dead_letter")
	require.Len(t, w.claimAndLose(2).Jobs, 2)
	decode[object](f.post("/queues/q/pause", nil))
	require.Equal(t, started, w.claimOne().ID, "a job that must not run twice is never put back")
	decode[object](f.post("/queues/q/resume", nil))
	require.Equal(t, 1, w.claimOne().Attempt)
}

func TestWorkersAndProbesDoNotWaitForAFullPool(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	st := k.WithPoolSize(4)
	_, secret, err := api.NewTokens(st).Create(t.Context(), storetest.Actor(), api.Identity{Actor: "w", Role: api.RoleWorker}, 0)
	require.NoError(t, err)
	f := serveFixture(t, k, func(c *api.Config) {
		c.Store, c.Authenticator = st, api.AuthenticatorFunc(func(r *http.Request) (api.Identity, error) {
			r.Header.Set("Authorization", "Bearer "+secret)
			return api.NewTokens(st).Authenticate(r)
		})
	})
	k.MustInsert(storetest.Tasks(1, tree.Queue("q"))...)
	for range 4 {
		conn, err := st.Pool().Acquire(t.Context())
		require.NoError(t, err)
		t.Cleanup(conn.Release)
	}

	probe := f.request(http.MethodGet, "", nil)
	probe.URL.Path = prefix + "/readyz"
	require.Equal(t, 200, f.send(probe).status)
	w := newRemoteWorker(t, "q", f)
	job := w.claimOne()
	require.Empty(t, w.heartbeat(job).Lost)
	require.Equal(t, []string{"recorded"}, w.settle(ending(job, "complete")))
}
