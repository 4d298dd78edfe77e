package api_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func (w *remoteWorker) idle(query string) view.Idleness {
	w.t.Helper()
	return decode[view.Idleness](w.do(http.MethodGet, "/idle"+query, nil))
}

func TestARemoteWorkerIsNotIdleBeforeARetry(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	w := newRemoteWorker(t, "q", f)
	f.insertTask("other")
	f.insertTask("other", "kind", "coppice.group", "children", []object{})
	f.insertTask("q", "delay", "1h")
	require.Equal(t, view.Idleness{Idle: true}, w.idle(""))
	require.False(t, w.idle("?due_within=2h").Idle)
	w.do(http.MethodGet, "/idle?due_within=soon", nil).requireProblem(422, "invalid-request")

	f.insertTask("q")
	w.settle(ending(w.claimOne(), "retry", "delay", "30m"))
	require.False(t, w.idle("").Idle)
	f.Exec(`UPDATE coppice.workers SET beat_at = now() - interval '2 s', expires_at = now() - interval '1 s'`)
	w.do(http.MethodGet, "/idle", nil).requireProblem(409, "lease-expired")
}

func TestARemoteWorkerIsToldOfDeferredSuspects(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	w := newRemoteWorker(t, "q", f)
	f.insertTask("q", "delay", "30s")
	require.Equal(t, view.Idleness{}, w.idle(""))
	f.Exec(`UPDATE coppice.jobs SET lost = 2, max_suspects = 1`)
	require.Equal(t, view.Idleness{Suspects: true}, w.idle(""))
}

func TestARemoteWorkerIsWarnedOfAMissingFinalizer(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	w := &remoteWorker{t: t, servers: []*fixture{f}}
	w.Registration = decode[view.Registration](f.post("/workers", object{"queues": []string{"q"}, "kinds": []string{"task"}, "lease": "1h"}))
	f.insertTask("q")
	w.settle(ending(w.claimOne(), "fan_out", "children", []object{}))
	got := w.idle("")
	require.True(t, got.Idle, "it would wait forever")
	require.Len(t, got.Warnings, 1)
	require.Regexp(t, `"task" .* "q".* finalizer`, got.Warnings[0])

	newRemoteWorker(t, "q", f)
	require.Empty(t, w.idle("").Warnings)
}
