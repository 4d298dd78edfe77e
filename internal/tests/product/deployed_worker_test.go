//go:build unix

package product

import (
	"fmt"
	"os"
	"strings"
	"syscall"
)

// workerApplication is the application_name of the worker's connections.
const workerApplication = "worker under test"

// workerProcess is a running "coppice work".
type workerProcess struct {
	process *os.Process
	log     sharedText
	patient bool // at a shutdown, its programs have time to finish
	exited  chan struct{}
	err     error // set before exited is closed
}

func (w *workerProcess) hasExited() bool {
	select {
	case <-w.exited:
		return true
	default:
		return false
	}
}

func (d *deployment) workerActions() []action {
	return []action{
		{"end a program", 16, d.endAnyProgram},
		{"end all programs", 6, d.endAllPrograms},
		{"restart the worker", 2, d.restartWorker},
		{"change the file", 2, d.changeFile},
		{"change the rows", 2, d.changeRows},
		{"let the history expire", 2, d.expireHistory},
	}
}

func (d *deployment) startWorker() {
	w := &workerProcess{patient: d.chance(0.3), exited: make(chan struct{})}
	grace := "1ms"
	if w.patient {
		grace = "1h"
	}
	d.logf("start a worker with a grace of %s", grace)
	cmd := d.process("work", "--config", d.path(pipelinePath), "--concurrency", "200", "--grace", grace,
		"--app-version", fmt.Sprint(d.file.version))
	cmd.Env = append(cmd.Env, "PGAPPNAME="+workerApplication)
	cmd.Stderr = &w.log
	d.check(nil, cmd.Start())
	w.process = cmd.Process
	go func() {
		w.err = cmd.Wait()
		close(w.exited)
	}()
	d.t.Cleanup(func() { <-w.exited })
	d.worker = w
	d.await("the worker starts", func() bool { return strings.Contains(w.log.String(), "Ctrl-C") })
}

// stopWorker shuts the worker down, as a service manager would.
func (d *deployment) stopWorker() {
	d.logf("stop the worker")
	w := d.worker
	d.check(nil, w.process.Signal(syscall.SIGTERM))
	d.await("the worker begins to stop", func() bool { return strings.Contains(w.log.String(), "stopping") })
	for _, j := range d.jobsWhere(d.isWaiting) {
		if w.patient {
			d.endProgram(j)
		} else {
			d.count(eventInterrupted)
		}
	}
	d.await("the worker exits", w.hasExited)
	d.check(nil, w.err)
	d.observe(nil)
}

func (d *deployment) restartWorker() bool {
	d.stopWorker()
	d.startWorker()
	return true
}

// endProgram lets a waiting program succeed or fail. A cleanup fails more often, since only a dead one can run late.
func (d *deployment) endProgram(j *storedJob) {
	code := 0
	if d.chance(d.failureRate) || (j.isFailureJob() && d.chance(d.failureRate)) {
		code = 1
	}
	d.logf("%v exits with %d", j, code)
	pipe, err := os.OpenFile(d.path(fmt.Sprintf("pipe.%d.%d", j.ID, j.Claim)), os.O_WRONLY|syscall.O_NONBLOCK, 0)
	d.check(nil, err)
	d.check(fmt.Fprintln(pipe, code))
	d.check(nil, pipe.Close())
	delete(d.waiting, claimOfJob{j.ID, j.Claim})
	d.observe(nil)
}

func (d *deployment) endAnyProgram() bool {
	return d.onAny(d.isWaiting, func(j *storedJob) bool {
		d.endProgram(j)
		return true
	})()
}

// endAllPrograms goes on until every run has ended or needs an operator.
func (d *deployment) endAllPrograms() (ended bool) {
	for d.work(); d.endAnyProgram(); d.work() {
		for d.endAnyProgram() {
			continue
		}
		ended = true
	}
	return ended
}
