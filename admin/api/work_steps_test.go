package api_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func (w *remoteWorker) beginStep(job view.ClaimedJob, name string) *answer {
	w.t.Helper()
	return w.post(fmt.Sprintf("/jobs/%d/steps/begin", job.ID), object{"claim": job.Claim, "name": name})
}

func (w *remoteWorker) endStep(job view.ClaimedJob, name string, done, result any) *answer {
	w.t.Helper()
	return w.post(fmt.Sprintf("/jobs/%d/steps/end", job.ID), object{"claim": job.Claim, "name": name, "done": done, "result": result})
}

func TestRemoteStepsSurviveRepeatedAndLateRequests(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	w, id := newRemoteWorker(t, "q", f), f.insertTask("q")
	job, result := w.claimOne(), json.RawMessage(`{"z":9007199254740993,"a":1.10}`)
	for _, name := range []string{"a,", " b", "a,", " b"} {
		require.Equal(t, "begun", decode[view.StepStart](w.beginStep(job, name)).Status)
	}
	decode[object](w.endStep(job, "a,", true, result))
	decode[object](w.beginStep(job, "c"))
	decode[object](w.endStep(job, "a,", true, "late"))
	decode[object](w.beginStep(job, "a,"))
	require.Equal(t, " b, c", f.MustJob(id).Effect)
	decode[object](w.endStep(job, " b", false, nil))
	decode[object](w.endStep(job, "c", true, nil))
	w.settle(ending(job, "retry", "delay", 0))

	again := w.claimOne()
	require.Equal(t, view.StepStart{Status: "done", Result: result}, decode[view.StepStart](w.beginStep(again, "a,")))
	require.JSONEq(t, `{"status":"done","result":null}`, w.beginStep(again, "c").body)
	require.Equal(t, "begun", decode[view.StepStart](w.beginStep(again, " b")).Status)
	w.beginStep(job, "d").requireProblem(409, "stale-claim")
	w.endStep(job, " b", false, nil).requireProblem(409, "stale-claim")

	decode[object](f.post(fmt.Sprintf("/jobs/%d/cancel", id), object{"reason": "enough"}))
	require.Equal(t, view.StepStart{Status: "cancel", Reason: "enough"}, decode[view.StepStart](w.beginStep(again, "d")))
	require.Equal(t, " b", f.MustJob(id).Effect)
	w.settle(ending(again, "release"))
	require.Equal(t, tree.ReasonEffectInFlight, f.MustJob(id).Reason)
}

func TestARemoteAttemptThatEndsInAStepIsADeadLetter(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	w := newRemoteWorker(t, "q", f)
	inStep := func() view.ClaimedJob {
		f.insertTask("q")
		job := w.claimOne()
		decode[object](w.beginStep(job, "charge"))
		return job
	}
	for outcome, fields := range map[string][]any{
		"retry": {"failure", "timeout"}, "fatal": nil, "snooze": {"delay", 1}, "cancel": nil, "release": nil,
		"fan_out": {"children", []object{{"kind": "task", "queue": "q"}}}, "skip": nil,
	} {
		job := inStep()
		for _, status := range []string{"recorded", "already_recorded"} {
			require.Equal(t, []string{status}, w.settle(ending(job, outcome, fields...)), outcome)
		}
		require.Equal(t, tree.ReasonEffectInFlight, f.MustJob(job.ID).Reason, outcome)
		require.Contains(t, f.MustJob(job.ID).Error, `the step "charge"`, outcome)
	}
	job := inStep()
	w.settle(ending(job, "complete"))
	f.RequireState(tree.Completed, job.ID)
	job = inStep()
	decode[object](w.do(http.MethodDelete, "", nil))
	require.Equal(t, tree.ReasonEffectInFlight, f.MustJob(job.ID).Reason)
}

func TestRemoteStepsRefuseBadInput(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	w, id := newRemoteWorker(t, "q", f), f.insertTask("q")
	job, large := w.claimOne(), strings.Repeat("x", tree.MaxCheckpointBytes)
	for _, name := range []string{"", "a, b", "a\x00", large} {
		require.Contains(t, w.beginStep(job, name).requireProblem(422, "invalid-request"), "body.name")
	}
	decode[object](w.beginStep(job, "a"))
	require.Contains(t, w.endStep(job, "a", nil, nil).requireProblem(422, "invalid-request"), "done")
	require.Contains(t, w.endStep(job, "a", false, 1).requireProblem(422, "invalid-request"), "body.result")
	require.Contains(t, w.endStep(job, "a", true, large).requireProblem(422, "invalid-request"), "body.result")
	for i := range tree.MaxStepsBytes / len(large) {
		decode[object](w.beginStep(job, strconv.Itoa(i)))
		decode[object](w.endStep(job, strconv.Itoa(i), true, large[2:]))
	}
	require.Contains(t, w.beginStep(job, "b").requireProblem(422, "invalid-request"), "too many steps")
	require.Equal(t, "a", f.MustJob(id).Effect)
}

func TestRemoteStepResultsAreEncrypted(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	keyring, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: make([]byte, encryption.KeySize)})
	require.NoError(t, err)
	with := serveFixture(t, f.Fixture, func(c *api.Config) { c.Store = f.WithCodec(keyring) })
	w, id := newRemoteWorker(t, "q", with), with.insertTask("q")
	job := w.claimOne()
	for name, result := range map[string]any{"a": secret, "b": nil} {
		decode[object](w.beginStep(job, name))
		decode[object](w.endStep(job, name, true, result))
		require.Equal(t, object{"status": "done", "result": result}, decode[object](w.beginStep(job, name)))
	}
	require.NotContains(t, f.QueryText(`SELECT steps::text FROM coppice.jobs`), secret)
	w.servers = newRemoteWorker(t, "q", f).servers
	w.beginStep(job, "a").requireProblem(409, "encrypted-job")
	require.Equal(t, tree.ReasonUndecodable, f.MustJob(id).Reason)
}
