package api_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// insertPayment inserts a once-only job, even if an earlier one with its key has completed.
func (f *fixture) insertPayment(queue, key string) tree.ID {
	f.t.Helper()
	f.Exec(`DELETE FROM coppice.kept_keys`)
	return f.insertTask(queue, "dedup_key", key, "once_for", "1h")
}

func (f *fixture) requireUndecided(id tree.ID, text string) {
	f.t.Helper()
	job := f.MustJob(id)
	require.Equal(f.t, tree.ReasonEffectInFlight, job.Reason, job.Error)
	require.Contains(f.t, job.Error, text)
}

func refOf(job view.ClaimedJob) view.ClaimRef { return view.ClaimRef{ID: job.ID, Claim: job.Claim} }

func TestARemoteOnceOnlyJobRunsAgainOnlyIfItsWorkerSaysNotDone(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	for outcome, c := range map[string]struct {
		fields []any
		state  tree.State
	}{
		"retry": {[]any{"delay", 60}, tree.Scheduled}, "snooze": {[]any{"delay", 60}, tree.Scheduled},
		"fatal": {nil, tree.Dead}, "cancel": {nil, tree.Cancelled}, "release": {nil, tree.Ready}, "skip": {nil, tree.Completed},
	} {
		w, id := newRemoteWorker(t, outcome, f), f.insertPayment(outcome, outcome)
		job := w.claimOne()
		require.True(t, job.Once)
		for _, status := range []string{"recorded", "already_recorded"} {
			require.Equal(t, []string{status}, w.settle(ending(job, outcome, append(c.fields, "not_done", true)...)), outcome)
		}
		f.requireUndecided(id, "may have happened")
		next := f.insertPayment(outcome, outcome)
		require.Empty(t, w.claim(10))
		f.requireUndecided(next, fmt.Sprintf("job %d was interrupted", id))

		id = f.insertPayment(outcome, "declined "+outcome)
		require.Equal(t, []string{"recorded"}, w.settle(ending(w.claimOne(), outcome, append(c.fields, "nothing_done", true)...)))
		f.RequireState(c.state, id)
		require.Empty(t, f.MustJob(id).Effect, outcome)
		if c.state != tree.Scheduled {
			f.insertPayment(outcome, "declined "+outcome)
			require.False(t, w.claimOne().Unstarted, outcome)
		}
	}
}

func TestTheEndsOfARemoteOnceOnlyJob(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	w := newRemoteWorker(t, "q", f)
	begin := func(key string) view.ClaimedJob {
		f.insertPayment("q", key)
		return w.claimOne()
	}
	job := begin("timeout")
	require.Equal(t, []string{"invalid"}, w.settle(ending(job, "complete", "nothing_done", true)))
	w.settle(ending(job, "retry", "failure", "timeout", "error", "timed out"))
	f.requireUndecided(job.ID, "may have happened: timed out")

	job = begin("fan-out")
	w.settle(ending(job, "fan_out", "children", []object{{"kind": "task", "queue": "q"}}))
	f.requireUndecided(job.ID, "cannot fan out")

	job = begin("in an effect")
	decode[object](w.beginStep(job, "charge"))
	w.settle(ending(job, "retry", "nothing_done", true))
	f.requireUndecided(job.ID, `the step "charge"`)

	job = begin("after an effect")
	decode[object](w.beginStep(job, "charge"))
	decode[object](w.endStep(job, "charge", true, 1))
	w.settle(ending(job, "release"))
	f.requireUndecided(job.ID, "may have happened")

	w.settle(ending(begin("skipped"), "skip", "nothing_done", true))
	job = begin("skipped")
	decode[object](w.do(http.MethodDelete, "", nil))
	f.requireUndecided(job.ID, "may have happened")
}

func TestARemoteOnceOnlyJobIsSkippedWithTheEarlierResult(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	plain := newFixture(t)
	keyring, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: make([]byte, encryption.KeySize)})
	require.NoError(t, err)
	encrypted := serveFixture(t, plain.Fixture, func(c *api.Config) { c.Store = plain.WithCodec(keyring) })
	for queue, f := range map[string]*fixture{"plain": plain, "encrypted": encrypted} {
		w := newRemoteWorker(t, queue, f)
		first := f.insertPayment(queue, queue)
		lost := w.claimAndLose(10).Jobs
		job := w.claimOne()
		require.Equal(t, []view.ClaimedJob{job}, lost, "a resent claim has the same attempt")
		w.settle(ending(job, "complete", "result", secret))

		second := f.insertPayment(queue, queue)
		require.Empty(t, w.claim(10))
		f.RequireState(tree.Completed, second)
		require.Equal(t, 1, f.QueryInt(`SELECT count(*) FROM coppice.history a, coppice.history b
			WHERE a.id = $1 AND b.id = $2 AND b.skipped AND a.result::text = b.result::text`, first, second))
		require.Equal(t, 1, f.QueryInt(`SELECT count(*) FROM coppice.once_work WHERE done_by = $1`, first))
	}
	require.NotContains(t, plain.QueryText(`SELECT string_agg(result::text, '') FROM coppice.history WHERE queue = 'encrypted'`), secret)
}

func TestANewOnceAppliesToAnEncryptedRunThatARemoteWorkerHasYetToClaim(t *testing.T) {
	t.Parallel()
	plain := newFixture(t)
	keyring, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: make([]byte, encryption.KeySize)})
	require.NoError(t, err)
	f := serveFixture(t, plain.Fixture, func(c *api.Config) { c.Store = plain.WithCodec(keyring) })
	run := func(isOnce bool) object {
		pay := object{"kind": "task", "key": "pay", "queue": "q", "args": object{"to": secret}, "once": isOnce}
		return object{"kind": tree.GroupKind, "queue": "q", "children": []object{pay}}
	}
	decode[object](f.post("/schedules", newSchedule("s", run(false), nil)))
	decode[object](f.post("/schedules/s/trigger", nil))
	decode[object](f.post("/schedules/s", object{"job": run(true)}))
	require.NotContains(t, f.QueryText(`SELECT job::text FROM coppice.schedules`), secret)

	w := newRemoteWorker(t, "q", f)
	job := w.claimOne()
	require.True(t, job.Once)
	w.settle(ending(job, "release"))
	f.requireUndecided(job.ID, "may have happened")
}

func TestADeferredOnceOnlyJobIsCheckedAtItsReportedStart(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	claimOne := func() (*remoteWorker, view.ClaimedJob) {
		w := newRemoteWorker(t, "q", f)
		jobs := w.claimDeferred()
		require.Len(t, jobs, 1)
		require.True(t, jobs[0].Unstarted)
		return w, jobs[0]
	}
	id := f.insertPayment("q", "k")
	w, job := claimOne()
	w.settle(ending(job, "release"))
	w, _ = claimOne()
	decode[object](w.do(http.MethodDelete, "", nil))
	f.RequireState(tree.Ready, id)

	w, job = claimOne()
	for range 2 {
		require.Equal(t, []view.ClaimRef{refOf(job)}, w.start(refOf(job)))
	}
	w.settle(ending(job, "complete"))

	second := f.insertPayment("q", "k")
	w, job = claimOne()
	require.Empty(t, w.start(refOf(job)))
	f.RequireState(tree.Completed, second)
}
