package api_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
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

func TestAFailureJobInAnotherQueueIsOutsideATokensScope(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	secret := tree.New(storetest.Raw(`"s3cret"`), tree.Queue("b"))
	option := tree.OnFailure(storetest.Tree(secret), tree.FailureCancelled)
	dead := f.InsertDead(f.Worker(), 1, option)[0].String()
	live := f.MustInsert(tree.New(storetest.Task{}, option))[0].String()
	narrow, wide := f.as(api.RoleOperator, "default"), f.as(api.RoleOperator, "default", "b")
	for _, path := range []string{"/jobs/" + live, "/jobs/" + dead, "/dead-letters/" + dead, "/dead-letters/export", "/dead-letters/export?format=csv"} {
		require.Contains(t, wide.get(path).body, "s3cret", path)
		shown := narrow.get(path).body
		require.Contains(t, shown, "(hidden)", path)
		require.NotContains(t, shown, "s3cret", path)
	}
	byID, byFilter := `"ids": [`+dead+`],`, `"filter": {"all": true},`
	for path, fields := range map[string]string{
		"/trees/" + dead + "/rerun": "", "/trees/" + live + "/cancel": "", "/jobs/" + live + "/dead-letter": "", "/jobs/cancel": byFilter,
		"/dead-letters/retry": byFilter, "/dead-letters/delete": byID, "/dead-letters/dismiss": byID,
	} {
		narrow.post(path, json.RawMessage(`{`+fields+`"reason": "test"}`)).requireProblem(http.StatusForbidden, "outside-queues")
		decode[any](wide.post(path, json.RawMessage(`{`+fields+`"dry_run": true}`)))
	}
	decode[any](narrow.get("/trees/" + live))
	decode[any](narrow.post("/trees/"+live+"/hold", struct{}{}))
	decode[any](narrow.post("/dead-letters/keep", json.RawMessage(`{`+byID+`"reason": "test"}`)))
}
