//go:build unix

package conformance

import (
	"syscall"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

func onceOnlySteps(r *trial) {
	id := r.begin(r.job(do("once", "not done").inAttempt(1), do("once", "done"), do("retry", "no").inAttempt(2)))
	assert.Equal(r.t, 3, r.reaches(id, tree.Completed).Attempt)
	assert.Len(r.t, r.events(id, "charge"), 2)
	assert.Len(r.t, r.events(id, "charged in attempt 2"), 2)

	id = r.begin(r.job(do("once", "no response")))
	assert.Regexp(r.t, `step "charge": .*no response`, r.dies(id, tree.ReasonEffectInFlight).Error)
	assert.Len(r.t, r.events(id, "charge"), 1)

	// An attempt may time out before its step, or just as that begins.
	id = r.begin(r.job(do("once", "wait")).withAttempts(50), tree.Timeout(time.Second))
	r.dies(id, tree.ReasonEffectInFlight)
	assert.Contains(r.t, r.failures(id), tree.OutcomeTimeout)
	assert.LessOrEqual(r.t, len(r.events(id, "charge")), 1)
}

func killedInAStep(r *trial) {
	queue := "killed-" + string(r.path)
	worker := r.startWorker(r.t, r.path, queue, 1)
	id := r.begin(r.job(do("once", "wait")).inQueue(queue))
	pid := r.await(id, "waiting charged").PID
	require.NoError(r.t, syscall.Kill(pid, syscall.SIGKILL))
	if pid == worker.cmd.Process.Pid {
		r.rescue(r.t, r.row(id).Worker)
	}
	r.dies(id, tree.ReasonEffectInFlight)
	assert.Len(r.t, r.events(id, "charge"), 1)
}

func onceOnlyJob(r *trial) {
	options := func(key string) []tree.Option {
		return []tree.Option{tree.Dedup(key + " " + string(r.path)), tree.OnceFor(time.Hour), tree.DedupFor(time.Millisecond)}
	}
	paid := r.begin(r.job(do("not_done", "declined").inAttempt(1), do("complete", "receipt")), options("paid")...)
	assert.Equal(r.t, 2, r.reaches(paid, tree.Completed).Attempt)
	again := r.begin(r.job(do("complete", "second receipt")), options("paid")...)
	assert.NotEqual(r.t, paid, again)
	assert.JSONEq(r.t, `"receipt"`, string(r.result(again)))

	failed := r.begin(r.job(do("retry", "connection reset")), options("failed")...)
	assert.Regexp(r.t, "may have happened: .*connection reset", r.dies(failed, tree.ReasonEffectInFlight).Error)
	assert.Len(r.t, r.events(failed, "start"), 1)

	interrupted := r.begin(r.job(do("wait", "never")), append(options("interrupted"), tree.Timeout(time.Second))...)
	assert.Equal(r.t, 1, r.dies(interrupted, tree.ReasonEffectInFlight).Attempt)
	asking := r.begin(r.job(), options("interrupted")...)
	assert.Contains(r.t, r.dies(asking, tree.ReasonEffectInFlight).Error, "job "+interrupted.String()+" was interrupted")
}

// The payment goes out after the job has become a question, so an operator who asked the bank at once would get the wrong answer.
func frozenInAOnceOnlyJob(r *trial) {
	queue := frozenQueue + "once-" + string(r.path)
	worker := r.startWorker(r.t, r.path, queue, 1)
	id := r.begin(r.job(do("wait", "bank")).inQueue(queue), tree.Dedup(queue), tree.OnceFor(time.Hour))
	r.await(id, "waiting bank")
	r.freeze(r.t, worker)
	r.rescue(r.t, r.row(id).Worker)
	assert.Contains(r.t, r.dies(id, tree.ReasonEffectInFlight).Error, "the attempt may still be running")
	assert.Contains(r.t, r.coppice(r.t, "dlq", "show", id.String()), "may still be running")

	r.open("bank")
	worker.signal(r.t, syscall.SIGCONT)
	r.await(id, "end")
	r.reaches(r.begin(r.job().inQueue(queue)), tree.Completed) // with one slot, the late outcome has been dealt with by then
	r.dies(id, tree.ReasonEffectInFlight)
	assert.Len(r.t, r.events(id, "start"), 1)

	// An operator may well cancel a job that hangs.
	id = r.begin(r.job(do("wait", "never")).inQueue(queue), tree.Dedup(queue+" cancelled"), tree.OnceFor(time.Hour))
	r.await(id, "waiting never")
	r.freeze(r.t, worker)
	r.coppice(r.t, "job", "cancel", id.String(), "--yes")
	r.rescue(r.t, r.row(id).Worker)
	question := r.dies(id, tree.ReasonEffectInFlight).Error
	assert.Contains(r.t, question, "the attempt may still be running")
	assert.Equal(r.t, tree.Fingerprint(question), query[string](r.t, r.cluster, `SELECT fingerprint FROM coppice.dead_jobs WHERE id = $1`, id))
}
