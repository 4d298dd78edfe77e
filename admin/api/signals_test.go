package api_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestSignalsAreListedSentAndRejected(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	f := serveFixture(t, k)
	type body = map[string]any
	type list struct{ Signals []view.WaitingSignal }
	const step = `{"kind": "coppice.signal", "queue": "pay", "wait_for": {"name": "ok", "timeout": "48h", "prompt": "Pay 4111?"}}`
	decode[view.Insert](f.post("/trees", json.RawMessage(`{"kind": "refund", "expect": ["later"], "children": [`+step+`]}`)))
	waiting := decode[list](f.as(api.RoleViewer).get("/signals?name=ok")).Signals
	require.Len(t, waiting, 1)
	w := waiting[0]
	require.Equal(t, []any{"refund", "Pay 4111?", true}, []any{w.TreeKind, w.Prompt, w.TimeoutAt != nil})
	path := fmt.Sprint("/jobs/", w.Tree, "/signal")

	k.Exec(`INSERT INTO coppice.queues (name, hidden) VALUES ('pay', true)`)
	require.Equal(t, store.Hidden, decode[list](f.get(fmt.Sprint("/signals?tree=", w.Tree))).Signals[0].Prompt)
	require.Empty(t, decode[list](f.as(api.RoleViewer, "mail").get("/signals")).Signals)
	f.as(api.RoleOperator, "pay").post(path, body{"name": "ok"}).requireProblem(http.StatusForbidden, "outside-queues")
	f.post(path, body{"name": "okay"}).requireProblem(http.StatusNotFound, "unknown-signal")
	f.post(path, body{}).requireProblem(http.StatusUnprocessableEntity, "invalid-request")
	f.post(path, body{"name": "ok", "reject": nil}).requireProblem(http.StatusUnprocessableEntity, "invalid-request")
	f.post("/jobs/999999/signal", body{"name": "ok"}).requireProblem(http.StatusNotFound, "not-found")

	require.True(t, decode[view.SentSignal](f.post(path, body{"name": "ok", "dry_run": true})).DryRun)
	k.RequireState(tree.Waiting, w.Job)
	require.True(t, decode[view.SentSignal](f.post(path, body{"name": "ok", "reject": true, "reason": "too much"})).Rejected)
	f.post(path, body{"name": "ok"}).requireProblem(http.StatusConflict, "signal-refused")
	k.MustRestore(deadletter.RestoreOptions{}, w.Job)

	send := json.RawMessage(`{"name": "ok", "payload": {"cents": 12345678901234567890}}`)
	require.Equal(t, storetype.SignalDelivered, decode[view.SentSignal](f.post(path, send)).Status)
	require.Equal(t, storetype.SignalRepeated, decode[view.SentSignal](f.post(path, send)).Status)
	require.Equal(t, `{"cents":12345678901234567890}`, k.QueryText(`SELECT value::text FROM coppice.results`))
	require.Equal(t, storetype.SignalKept, decode[view.SentSignal](f.post(path, body{"name": "later"})).Status)
	k.RequireState(tree.Ready, w.Tree)

	for document, text := range map[string]string{
		`{"kind": "k", "wait_for": {"name": "ok"}}`:                               `kind: must be "coppice.signal"`,
		`{"kind": "coppice.signal"}`:                                              "use wait_for",
		`{"kind": "coppice.signal", "wait_for": {}}`:                              "wait_for.name: is empty",
		`{"kind": "coppice.signal", "wait_for": {"name": "ok", "timeout": "?"}}`:  "wait_for.timeout",
		`{"kind": "coppice.signal", "wait_for": {"name": "ok"}, "timeout": "1h"}`: "a timeout of its own",
	} {
		require.Contains(t, f.post("/jobs", json.RawMessage(document)).requireProblem(http.StatusUnprocessableEntity, "invalid-job"), text)
	}
}
