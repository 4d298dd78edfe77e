//go:build unix

package conformance

import (
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/tree"
)

func waitsForRetries(r *trial) {
	queue := "idle-" + string(r.path)
	backoff := tree.WithBackoff(tree.Backoff{Base: 4 * time.Second, Cap: 4 * time.Second})
	id := r.insert(r.job().inQueue(queue).node().Add(r.job(do("retry", "no").inAttempt(1)).inQueue(queue).node(backoff)))[0]
	later := r.begin(r.job().inQueue(queue), tree.Delay(time.Hour))
	worker := r.startWorker(r.t, r.path, queue, 1, untilIdle)
	eventually(r.t, "the worker exits", worker.hasExited)
	assert.Zero(r.t, worker.cmd.ProcessState.ExitCode())
	assert.Equal(r.t, tree.Completed, r.row(id).State)
	assert.Equal(r.t, tree.Scheduled, r.row(later).State)
}

func missingFinalizer(r *trial) {
	queue := warnedQueue + string(r.path)
	job := r.job().inQueue(queue)
	id := r.insert(job.node().Add(job.node()))[0]
	r.startWorker(r.t, r.path, queue, 1, noFinalizer).awaitOutput(r.t, `(?i)(no worker of .* queue has .*finalize)`)
	assert.Equal(r.t, tree.Ready, r.row(id).State)
}
