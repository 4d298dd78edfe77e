//go:build unix

package conformance

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

const (
	inBatches   = "batches"      // a worker's mode
	fullBatches = "full-batches" // another: batches wait for an hour to fill
	oneCall     = "one-call"     // another: one call at a time
	batchSize   = 4
	wholeCall   = "whole call" // the message of an error that ends the call
)

func batchConfig(modes []string) engine.BatchConfig {
	config := engine.BatchConfig{Size: batchSize, Wait: 10 * time.Millisecond}
	if slices.Contains(modes, fullBatches) {
		config.Wait = time.Hour
	}
	if slices.Contains(modes, oneCall) {
		config.Calls = 1
	}
	return config
}

func handleBatch(ctx context.Context, jobs []*engine.Job[script]) (engine.BatchResults[json.RawMessage], error) {
	for _, job := range jobs {
		(&attempt{facts: facts{ID: job.ID}, Args: job.Args}).record(fmt.Sprint("batch of ", len(jobs)))
	}
	results := engine.BatchResults[json.RawMessage]{}
	for _, job := range jobs {
		value, err := handle(ctx, job, nil)
		if err != nil && (ctx.Err() != nil || strings.Contains(err.Error(), wholeCall)) {
			return nil, err
		}
		results[job.ID] = engine.BatchResult[json.RawMessage]{Value: value, Err: err}
	}
	return results, nil
}

func TestRunInBatches(t *testing.T) {
	begin(t)
	for _, mode := range []string{"plain", "encrypted", inProcesses} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			c, paths := newCluster(t, mode == "encrypted"), []path{inGo, python, typescript}
			c.modes = []string{inBatches, mode}
			c.serve(t, 1)
			scenarios := []runScenario{
				{"own outcomes", batchOutcomes},
				{"failed call", badJobInBatch(do("retry", wholeCall), tree.ReasonAttemptsSpent)},
				{"fatal call", badJobInBatch(do("fatal", wholeCall), tree.ReasonFatal)},
				{"never batched", neverBatched},
				{"cancellation", cancellationInBatch},
				{"hold", holdInBatch},
				{"hold before the call", holdBeforeCall},
				{"limit lowered before the call", limitLoweredBeforeCall},
				{"killed before the call", killedBeforeCall},
				{"shutdown", shutdownOfBatch},
				{"groups and limits", limitedBatches},
				{"dead letters", deadLettersOfBatch},
				{"as single jobs", batchedLikeSingleJobs},
			}
			switch mode {
			case "encrypted":
				scenarios = scenarios[:1]
			case inProcesses:
				paths, scenarios = paths[1:], append(scenarios, runScenario{"crash", badJobInBatch(do("crash"), tree.ReasonAttemptsSpent)})
			}
			runAll(t, c, paths, scenarios)
		})
	}
}

// startBatchWorker starts a worker with one process, or with room for two batches.
func (r *trial) startBatchWorker(queue string, modes ...string) *process {
	r.t.Helper()
	if slices.Contains(r.modes, inProcesses) {
		return r.startWorker(r.t, r.path, queue, 1, modes...)
	}
	return r.startWorker(r.t, r.path, queue, 2*batchSize, modes...)
}

// batchQueue returns a new queue whose worker waits for full batches.
func (r *trial) batchQueue() tree.Option {
	r.t.Helper()
	queue := rand.Text()
	r.startBatchWorker(queue, fullBatches)
	return tree.Queue(queue)
}

// batchSizes lists the sizes of a job's calls.
func (r *trial) batchSizes(id tree.ID) (sizes []int) {
	for _, e := range r.journal() {
		if size, ok := strings.CutPrefix(e.Event, "batch of "); ok && e.ID == id {
			sizes = append(sizes, fromJSON[int]([]byte(size)))
		}
	}
	return sizes
}

func batchOutcomes(r *trial) {
	queue := r.batchQueue()
	parent := r.insert(r.job().finalizing(do("sum")).node(queue).Add(r.job(do("complete", 7)).node(queue)))
	retried := r.begin(r.job(do("retry", "no").inAttempt(1)).withAttempts(2), queue)
	dead, cancelled := r.begin(r.job(do("fatal", "no")), queue), r.begin(r.job(do("cancel", "no")), queue)
	r.result(parent[0])
	sum, err := engine.Wait[int](r.t.Context(), r.client, parent[0])
	assert.Equal(r.t, 7, sum, err)
	r.result(retried)
	r.dies(dead, tree.ReasonFatal)
	r.reaches(cancelled, tree.Cancelled)
	assert.Equal(r.t, [][]int{{4}, {4, 1}, {4}}, [][]int{r.batchSizes(parent[1]), r.batchSizes(retried), r.batchSizes(dead)})
}

func badJobInBatch(fault step, reason tree.Reason) func(*trial) {
	return func(r *trial) {
		queue := r.batchQueue()
		for _, sizes := range [][]int{{1}, {4, 1}, {4, 2, 1}} {
			good, bad := r.job().withAttempts(len(sizes)), r.job(fault).withAttempts(len(sizes))
			ids := []tree.ID{r.begin(bad, queue), r.begin(good, queue), r.begin(good, queue), r.begin(good, queue)}
			r.dies(ids[0], reason)
			assert.Equal(r.t, sizes, r.batchSizes(ids[0]))
			for _, id := range ids[1:] {
				r.result(id)
			}
		}
	}
}

func neverBatched(r *trial) {
	queue, slow := r.batchQueue(), tree.WithBackoff(tree.Backoff{Base: 2 * time.Hour, Cap: 2 * time.Hour})
	for _, option := range []tree.Option{tree.MaxAttempts(1), tree.OnLost(tree.LostDeadLetter), tree.MaxAge(time.Hour)} {
		r.result(r.insert(r.job().node(queue, slow, option))[0])
	}
}

// The second call is interrupted by the cancellation of all its jobs, so the worker then knows of the earlier one too.
func cancellationInBatch(r *trial) {
	queue, slots := rand.Text(), 2*batchSize
	if slices.Contains(r.modes, inProcesses) {
		slots = 2
	}
	r.startWorker(r.t, r.path, queue, slots, fullBatches)
	var ids []tree.ID
	for _, gate := range []string{"first", "second"} {
		for range batchSize {
			ids = append(ids, r.begin(r.job(do("wait", gate)).inQueue(queue)))
		}
		r.await(0, "waiting "+gate)
	}
	for _, id := range slices.Concat(ids[:3], ids[4:]) {
		r.coppice(r.t, "job", "cancel", fmt.Sprint(id), "--yes")
	}
	for _, id := range ids[4:] {
		r.reaches(id, tree.Cancelled)
	}
	r.open("first")
	r.result(ids[3])
	assert.Equal(r.t, []int{4}, r.batchSizes(ids[3]))
}

func holdInBatch(r *trial) {
	queue, job := r.batchQueue(), r.job(do("wait", "held"), do("retry", wholeCall).inAttempt(1)).withAttempts(2)
	ids := []tree.ID{r.begin(job, queue), r.begin(job, queue), r.begin(job, queue), r.begin(job, queue)}
	r.await(0, "waiting held")
	r.coppice(r.t, "job", "hold", fmt.Sprint(ids[0]), "--yes")
	r.open("held")
	for _, id := range ids[1:] {
		r.result(id)
	}
	assert.Equal(r.t, []int{4}, r.batchSizes(ids[0]))
	r.coppice(r.t, "job", "release", fmt.Sprint(ids[0]), "--yes")
	r.result(ids[0])
}

// busyBatchWorker starts a worker whose only call waits for the gate "busy", with a job that has one attempt.
func (r *trial) busyBatchWorker(queue string) (*process, tree.ID) {
	r.t.Helper()
	worker, id := r.startWorker(r.t, r.path, queue, batchSize, oneCall), r.begin(r.job(do("wait", "busy")).inQueue(queue).withAttempts(1))
	r.await(id, "waiting busy")
	return worker, id
}

// uncheckedWait is how long a job may wait for its call before a remote worker asks the server whether it may start.
const uncheckedWait = 100 * time.Millisecond

func limitLoweredBeforeCall(r *trial) {
	queue, key := rand.Text(), rand.Text()
	r.coppice(r.t, "limit", "set", key, "--max", "2")
	r.busyBatchWorker(queue)
	ids := []tree.ID{r.begin(r.job().inQueue(queue), tree.Limit(key)), r.begin(r.job().inQueue(queue), tree.Limit(key))}
	for _, id := range ids {
		r.reaches(id, tree.Running)
	}
	r.awaitArrivals(queue)
	r.coppice(r.t, "limit", "set", key, "--max", "1")
	r.open("busy")
	for _, id := range ids {
		assert.Equal(r.t, 1, r.reaches(id, tree.Completed).Attempt)
		assert.Equal(r.t, []int{1}, r.batchSizes(id))
	}
}

func holdBeforeCall(r *trial) {
	queue := rand.Text()
	r.busyBatchWorker(queue)
	held, other := r.begin(r.job().inQueue(queue)), r.begin(r.job().inQueue(queue))
	r.awaitArrivals(queue)
	r.coppice(r.t, "job", "hold", fmt.Sprint(held), "--yes")
	time.Sleep(uncheckedWait) // a worker asks only about jobs that have waited this long
	r.open("busy")
	r.result(other)
	assert.Zero(r.t, r.reaches(held, tree.Ready).Attempt)
	assert.Empty(r.t, r.batchSizes(held))
}

func killedBeforeCall(r *trial) {
	queue := rand.Text()
	worker, called := r.busyBatchWorker(queue)
	job := r.job().inQueue(queue)
	waiting := []tree.ID{r.begin(job.withAttempts(1)), r.begin(job, tree.OnLost(tree.LostDeadLetter))}
	r.awaitArrivals(queue)
	for _, id := range waiting {
		r.reaches(id, tree.Running)
	}
	worker.kill()
	r.rescue(r.t, r.row(called).Worker)
	r.dies(called, tree.ReasonLost)
	r.startBatchWorker(queue)
	for _, id := range waiting {
		assert.Equal(r.t, 1, r.reaches(id, tree.Completed).Attempt)
		assert.Equal(r.t, []int{1}, r.batchSizes(id))
	}
}

// awaitArrivals returns when a queue's worker has received its ready jobs. It runs a finalizer, which needs no call, after them.
func (r *trial) awaitArrivals(queue string) {
	r.t.Helper()
	r.result(r.insert(r.job().node(tree.Queue(queue)).Add(tree.NewGroup(tree.Queue(queue))))[0])
}

func shutdownOfBatch(r *trial) {
	queue := rand.Text()
	worker, job := r.startBatchWorker(queue, fullBatches, longGrace), r.job().inQueue(queue)
	flushed, cancelled := r.begin(job), r.begin(job)
	r.result(r.begin(job.withAttempts(1))) // so the earlier ones have arrived
	r.coppice(r.t, "job", "cancel", fmt.Sprint(cancelled), "--yes")
	r.reaches(cancelled, tree.Cancelled)
	worker.stop(r.t)
	assert.Equal(r.t, [][]int{{1}, nil}, [][]int{r.batchSizes(flushed), r.batchSizes(cancelled)})
}

func limitedBatches(r *trial) {
	queue, key := r.batchQueue(), rand.Text()
	r.coppice(r.t, "limit", "set", key, "--max", "2")
	for most, option := range map[int]tree.Option{1: tree.Group(key), 2: tree.Limit(key), 3: tree.MaxRunning(3)} {
		parent, child := []tree.Option{queue}, []tree.Option{queue, option}
		if most == 3 {
			parent, child = child, parent
		}
		root := r.job().node(parent...)
		for range 5 {
			root.Add(r.job().node(child...))
		}
		ids := r.insert(root)
		r.result(ids[0])
		for _, id := range ids[1:] {
			assert.LessOrEqual(r.t, slices.Max(r.batchSizes(id)), most)
		}
	}
}

// Of four jobs that died in one call, one is retried, one reopens its parent, one is deleted and one purged.
func deadLettersOfBatch(r *trial) {
	name := rand.Text()
	worker, queue := r.startBatchWorker(name, fullBatches), tree.Queue(name)
	trees := make([][]tree.ID, 0, batchSize)
	for _, option := range []tree.Option{tree.OnDead(tree.Wait), tree.OnDead(tree.Proceed), tree.OnDead(tree.Wait), tree.OnDead(tree.Wait)} {
		child := r.job(do("fatal", "down").until("fixed"), do("complete", 5)).node(queue)
		trees = append(trees, r.insert(r.job().finalizing(do("sum")).node(queue, option).Add(child)))
	}
	for _, ids := range trees {
		r.dies(ids[1], tree.ReasonFatal)
	}
	r.result(trees[1][0])
	worker.stop(r.t)
	r.open("fixed")
	r.coppice(r.t, "dlq", "retry", fmt.Sprint(trees[0][1]), "--yes")
	r.coppice(r.t, "dlq", "retry", fmt.Sprint(trees[1][1]), "--reopen", "--yes")
	r.coppice(r.t, "dlq", "delete", fmt.Sprint(trees[2][1]), "--yes")
	r.coppice(r.t, "queue", "retention", name, "--dead", "1d", "--yes")
	query[int](r.t, r.cluster, `UPDATE coppice.dead_jobs SET failed_at = now() - interval '2 days' WHERE id = $1 RETURNING 1`, trees[3][1])
	eventually(r.t, "the dead letter is purged", func() bool {
		r.coppice(r.t, "reaper", "run", "--drain")
		return r.countChildren(trees[3][0]) == 0
	})
	r.startBatchWorker(name)
	for i, want := range []string{"5", "5", "0", "0"} {
		assert.Equal(r.t, want, string(r.result(trees[i][0])))
	}
}

func batchedLikeSingleJobs(r *trial) {
	r.startBatchWorker(tree.DefaultQueue)
	for _, scenario := range []func(*trial){result, noResult, fanOutInRounds, invalidFanOut, oversizedResult, progress, timeout} {
		scenario(r.newTrial(r.t, r.path))
	}
}
