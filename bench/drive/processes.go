package drive

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/coppicehq/coppice/bench/wire"
)

// serve runs a worker in a child process, from the reply to its first mark until the reply to its second.
func serve(ctx context.Context, r *run) (*wire.Figures, error) {
	if err := r.mark(ctx, wire.Begin); err != nil {
		return nil, err
	}
	h := r.handler()
	times := newStartTimes()
	if r.task.InTx {
		h = r.timedHandler(times)
	}
	stop, err := r.system.Work(ctx, h)
	if err != nil {
		return nil, err
	}
	err = errors.Join(r.mark(ctx, wire.End), stop(ctx))
	return &wire.Figures{Jobs: int(r.ledger.ran.Load() + r.ledger.repeats.Load()), Starts: times.starts}, err
}

// drainInProcesses is drain with several workers, each in a process that is ready when the clock starts.
func (r *run) drainInProcesses(ctx context.Context, jobs int) (_ *wire.Figures, err error) {
	if err := r.updateStatistics(ctx); err != nil {
		return nil, err
	}
	workers := make([]*workerProcess, max(r.task.Processes, 1))
	for i := range workers {
		if workers[i], err = r.startProcess(ctx); err != nil {
			return nil, err
		}
		defer workers[i].kill()
	}
	if err := r.mark(ctx, wire.Begin); err != nil {
		return nil, err
	}
	began := time.Now()
	for _, s := range workers {
		if err := s.answer(); err != nil {
			return nil, err
		}
	}
	interval := 10 * time.Millisecond
	if r.task.Compute > 0 { // the checks would take processor time from the handlers
		interval *= 5
	}
	var took float64
	var memory []float64
	for busy := true; busy; {
		if err := wait(ctx, interval); err != nil {
			return nil, err
		}
		if busy, took, err = r.check(ctx, began); err != nil {
			return nil, err
		}
		if r.task.Memory {
			memory = append(memory, residentMB(workers[0].cmd.Process.Pid))
		}
		if time.Since(began) > 5*stuckAfter {
			return nil, errors.New("jobs are left after five minutes")
		}
	}
	if err := r.mark(ctx, wire.End); err != nil {
		return nil, err
	}
	ran := 0
	for _, s := range workers {
		figures, err := s.stop()
		if err != nil {
			return nil, err
		}
		ran += figures.Jobs
	}
	if ran != jobs {
		return nil, fmt.Errorf("%d runs of %d jobs", ran, jobs)
	}
	values := memoryValues(memory)
	values[wire.Rate] = float64(jobs) / took
	return &wire.Figures{Jobs: jobs, Seconds: took, Values: values}, nil
}

// workerProcess is a child process that runs serve.
type workerProcess struct {
	cmd      *exec.Cmd
	in       io.WriteCloser
	out      *os.File
	messages *bufio.Reader
}

// startProcess starts a process, and returns when it is ready to work.
func (r *run) startProcess(ctx context.Context) (*workerProcess, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, program, "run")
	if external, ok := r.system.(ExternalWorker); ok {
		cmd = external.WorkerCommand(ctx)
	}
	cmd.Stderr, cmd.ExtraFiles = os.Stderr, []*os.File{writer}
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	err = cmd.Start()
	_ = writer.Close() // the process has its own
	if err != nil {
		return nil, err
	}
	s := &workerProcess{cmd, in, reader, bufio.NewReader(reader)}
	task := r.task
	task.Workload = wire.Serve
	if err = json.NewEncoder(in).Encode(task); err == nil {
		_, err = s.next()
	}
	if err != nil {
		s.kill()
		return nil, fmt.Errorf("start a worker's process: %w", err)
	}
	return s, nil
}

// next reads the next message.
func (s *workerProcess) next() (m wire.Message, err error) {
	line, err := s.messages.ReadBytes('\n')
	if err == nil {
		err = json.Unmarshal(line, &m)
	}
	if err == nil && m.Error != "" {
		err = errors.New(m.Error)
	}
	return m, err
}

func (s *workerProcess) answer() error {
	_, err := io.WriteString(s.in, "\n")
	return err
}

// stop stops the worker, and returns what it ran.
func (s *workerProcess) stop() (*wire.Figures, error) {
	if _, err := s.next(); err != nil { // the second mark
		return nil, err
	}
	if err := s.answer(); err != nil {
		return nil, err
	}
	m, err := s.next()
	if err != nil || m.Figures == nil {
		return nil, errors.Join(errors.New("a worker's process ended without a count"), err)
	}
	return m.Figures, nil
}

// kill ends the process if it is still running.
func (s *workerProcess) kill() {
	_ = s.in.Close()
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait()
	_ = s.out.Close()
}
