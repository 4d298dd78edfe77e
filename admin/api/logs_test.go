package api_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func sendLog(w *remoteWorker, job view.ClaimedJob, status, text string) {
	decode[object](w.post("/logs", object{"logs": []object{{"id": job.ID, "claim": job.Claim, "attempt": 1, "status": status, "text": text}}}))
}

func TestRemoteWorkersSaveOnlyTheirOwnJobLogs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	path := fmt.Sprintf("/jobs/%d/logs", f.insertTask("a"))
	logs := func() []view.AttemptLog { return decode[view.JobLogs](f.get(path)).Attempts }
	w := newRemoteWorker(t, "a", f)
	job := w.claimOne()
	sendLog(newRemoteWorker(t, "a", f), job, "failed", "another worker")
	sendLog(newRemoteWorker(t, "b", f), view.ClaimedJob{ID: job.ID, Claim: job.Claim - 1}, "failed", "another queue")
	sendLog(w, view.ClaimedJob{ID: job.ID, Claim: job.Claim + 1}, "failed", "a future claim")
	decode[object](w.post("/logs", object{"logs": nil}))
	require.Empty(t, logs())

	sendLog(w, job, "running", "a\x00b")
	sendLog(w, job, "running", "a")
	assert.Equal(t, "a\ufffdb\n", logs()[0].Text)
	w.settle(ending(job, "fatal"))
	sendLog(w, job, "failed", strings.Repeat("x", 100<<10))
	sendLog(w, job, "running", strings.Repeat("x", 200<<10))
	assert.EqualValues(t, 36<<10, logs()[0].OmittedBytes)

	f.as(api.RoleAdmin, "b").get(path).requireProblem(http.StatusForbidden, "outside-queues")
	decode[object](f.post("/queues/a/hide", nil))
	assert.Equal(t, []any{true, ""}, []any{logs()[0].Hidden, logs()[0].Text})
}

func TestAPIDoesNotDecryptJobLogs(t *testing.T) {
	t.Parallel()
	keys, err := encryption.ParseKeyring("k:" + strings.Repeat("abcd", 10) + "abc=")
	require.NoError(t, err)
	f := newFixture(t, func(c *api.Config) { c.Store = c.Store.WithCodec(keys) })
	id, w := f.insertTask("a"), newRemoteWorker(t, "a", f)
	sendLog(w, w.claimOne(), "running", "secret")
	shown := decode[view.JobLogs](f.get(fmt.Sprintf("/jobs/%d/logs", id))).Attempts[0]
	assert.Equal(t, []any{true, ""}, []any{shown.Encrypted, shown.Text})
	logs, err := f.Store.WithCodec(keys).JobLogs(t.Context(), id)
	require.NoError(t, err)
	assert.Equal(t, "secret\n", logs[0].Text)
}
