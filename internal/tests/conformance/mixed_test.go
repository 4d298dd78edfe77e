//go:build unix

package conformance

import (
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

// mixed is one tree whose jobs run on every path. Each leaf returns another power of two, so the total shows a result
// that is missing or counted twice.
type mixed struct {
	*trial
	workers map[path]*process
	leaves  int
	jobs    int
}

// jobOn counts the jobs that the tree will have.
func (m *mixed) jobOn(p path, steps ...step) document {
	m.jobs++
	return m.trial.jobOn(p, steps...)
}

func (m *mixed) leaf(p path, steps ...step) document {
	m.leaves++
	return m.jobOn(p, append(steps, do("complete", 1<<(m.leaves-1)))...)
}

// gated returns a leaf that stops at a gate, under a parent that keeps it from starting before its turn. It would
// otherwise be among the jobs that an earlier kill interrupts.
func (m *mixed) gated(p path, gate string) document {
	return m.jobOn(inGo, do("wait", "before "+gate), do("fan_out", []document{m.leaf(p, do("wait", gate))})).finalizing(do("sum"))
}

// inMidJob lets the job with a gate start, and returns once it is there.
func (m *mixed) inMidJob(gate string) event {
	m.t.Helper()
	m.open("before " + gate)
	return m.await(0, "waiting "+gate)
}

// killWorker kills the worker that runs a job, starts another, and lets the job through its gate.
func (m *mixed) killWorker(p path, gate string) {
	at := m.inMidJob(gate)
	worker := m.row(at.ID).Worker
	m.workers[p].kill()
	if p == webhook {
		m.await(at.ID, "interrupted")
	} else {
		eventually(m.t, "no handler outlives its worker", func() bool { return !isRunning(at.PID) })
	}
	m.open(gate)
	m.rescue(m.t, worker)
	m.workers[p] = m.startWorker(m.t, p, tree.DefaultQueue, 20)
	assert.Equal(m.t, 1, m.reaches(at.ID, tree.Completed).Lost, gate)
	assert.Len(m.t, m.events(at.ID, "waiting "+gate), 2, gate)
}

// plant inserts the tree. The root has a child on each path, which fans out to all paths and to a leaf for each kill, and
// then adds up their results.
func (m *mixed) plant() tree.ID {
	root := m.jobOn(inGo).finalizing(do("sum")).node()
	for _, p := range runPaths() {
		children := []document{m.gated(p, "worker of "+string(p))}
		for _, other := range runPaths() {
			children = append(children, m.leaf(other))
		}
		if p == command || p == webhook {
			children = append(children, m.gated(p, "handler of "+string(p)))
		} else if p != inGo {
			children = append(children, m.gated(p, "one server for "+string(p)), m.gated(p, "both servers for "+string(p)))
		}
		gate := "finalizer of " + string(p)
		children = append(children, m.jobOn(inGo, do("wait", "before "+gate)))
		root.Add(m.jobOn(p, do("fan_out", children)).finalizing(do("wait", gate), do("sum")).node())
	}
	return m.insert(root)[0]
}

// killHandler kills the program or the receiver under a worker that stays alive. That costs an attempt.
func (m *mixed) killHandler(p path) {
	gate := "handler of " + string(p)
	at := m.inMidJob(gate)
	require.NoError(m.t, syscall.Kill(at.PID, syscall.SIGKILL))
	eventually(m.t, "the attempt has failed", func() bool { return len(m.failures(at.ID)) > 0 })
	m.open(gate)
	if p == webhook {
		m.startReceiver(m.t)
	}
	got := m.reaches(at.ID, tree.Completed)
	assert.Equal(m.t, []int{2, 0}, []int{got.Attempt, got.Lost}, gate)
}

// killOneServer kills a server after it has committed an outcome, and before the worker has its answer. The worker
// repeats the request to the other server.
func (m *mixed) killOneServer(p path) {
	gate := "one server for " + string(p)
	at := m.inMidJob(gate)
	var answers [][]byte
	m.api.locked(func() {
		m.api.onSettled = func(from *server, answer []byte) (drop bool) {
			if answers = append(answers, answer); len(answers) == 1 {
				from.kill()
			}
			return len(answers) == 1
		}
	})
	m.open(gate)
	eventually(m.t, "the outcome is sent again", func() (done bool) {
		m.api.locked(func() { done = len(answers) > 1 })
		return done
	})
	m.api.locked(func() { m.api.onSettled = nil })
	assert.Contains(m.t, string(answers[0]), `"recorded"`)
	assert.Contains(m.t, string(answers[1]), `"already_recorded"`)
	m.ranOnce(at.ID)
	m.serve(m.t, 2)
}

// killBothServers leaves the remote workers without a server while their handlers finish.
func (m *mixed) killBothServers(paths ...path) {
	var ids []tree.ID
	for _, p := range paths {
		ids = append(ids, m.inMidJob("both servers for "+string(p)).ID)
	}
	for _, s := range m.servers {
		s.kill()
	}
	m.api.locked(func() { clear(m.api.failedSettles) })
	for _, p := range paths {
		m.open("both servers for " + string(p))
	}
	eventually(m.t, "every worker has failed to send its outcome", func() (done bool) {
		m.api.locked(func() { done = len(m.api.failedSettles) == len(paths) })
		return done
	})
	m.serve(m.t, 2)
	for _, id := range ids {
		m.ranOnce(id)
	}
}

func (m *mixed) ranOnce(id tree.ID) {
	m.t.Helper()
	m.result(id)
	assert.Len(m.t, m.events(id, "start"), 1)
	assert.Empty(m.t, m.failures(id))
}

func TestAMixedTreeSurvivesTheKillOfEveryProcess(t *testing.T) {
	begin(t)
	c := newCluster(t, false)
	m := &mixed{trial: c.newTrial(t, inGo), workers: c.startAll(t)}
	root := m.plant()
	eventually(t, "the leaves without a gate have completed", func() bool {
		return query[int](t, c, `SELECT count(*) FROM coppice.history`) == len(runPaths())*len(runPaths())
	})
	for _, p := range runPaths() {
		m.killWorker(p, "worker of "+string(p))
	}
	m.killHandler(command)
	m.killHandler(webhook)
	m.killOneServer(python)
	m.killOneServer(typescript)
	m.killBothServers(python, typescript)
	// The Go worker is last. Its jobs hold back the other finalizers, and after a second loss they would run one at a time.
	for _, p := range slices.Backward(runPaths()) {
		m.killWorker(p, "finalizer of "+string(p))
	}

	assert.Equal(t, strconv.Itoa(1<<m.leaves-1), string(m.result(root)))
	assert.Zero(t, query[int](t, c, `SELECT count(*) FROM (SELECT id FROM coppice.jobs UNION ALL SELECT id FROM coppice.dead_jobs
		UNION ALL SELECT child_id FROM coppice.results) left_over`))
	assert.Equal(t, []int{m.jobs, m.jobs}, query[[]int](t, c,
		`SELECT ARRAY[count(*), count(DISTINCT id) FILTER (WHERE state = 'completed')] FROM coppice.history`))
}
