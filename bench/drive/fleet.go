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

// serve is a worker in a process of its own. It starts when the first mark is answered, and stops when the second is.
func serve(ctx context.Context, r *run) (*wire.Figures, error) {
	if err := r.mark(ctx, wire.Begin); err != nil {
		return nil, err
	}
	stop, err := r.system.Work(ctx, r.handler())
	if err != nil {
		return nil, err
	}
	err = errors.Join(r.mark(ctx, wire.End), stop(ctx))
	return &wire.Figures{Jobs: int(r.ledger.ran.Load() + r.ledger.repeats.Load())}, err
}

// fleet is drain with several workers, each in a process that is ready when the clock starts.
func (r *run) fleet(ctx context.Context, jobs int) (_ *wire.Figures, err error) {
	ships := make([]*ship, r.task.Processes)
	for i := range ships {
		if ships[i], err = launch(ctx, r.task); err != nil {
			return nil, err
		}
		defer ships[i].sink()
	}
	if err := r.mark(ctx, wire.Begin); err != nil {
		return nil, err
	}
	began := time.Now()
	for _, s := range ships {
		if err := s.answer(); err != nil {
			return nil, err
		}
	}
	var took float64
	for busy := true; busy; {
		if err := wait(ctx, 10*time.Millisecond); err != nil {
			return nil, err
		}
		if busy, took, err = r.check(ctx, began); err != nil {
			return nil, err
		}
		if time.Since(began) > 5*stuckAfter {
			return nil, errors.New("jobs are left after five minutes")
		}
	}
	if err := r.mark(ctx, wire.End); err != nil {
		return nil, err
	}
	ran := 0
	for _, s := range ships {
		n, err := s.recall()
		if err != nil {
			return nil, err
		}
		ran += n
	}
	if ran != jobs {
		return nil, fmt.Errorf("%d runs of %d jobs", ran, jobs)
	}
	return &wire.Figures{Jobs: jobs, Seconds: took, Values: map[string]float64{wire.Rate: float64(jobs) / took}}, nil
}

// ship is a process of a fleet, from the outside.
type ship struct {
	cmd      *exec.Cmd
	in       io.WriteCloser
	out      *os.File
	messages *bufio.Reader
}

// launch starts a process, and returns when it is ready to work.
func launch(ctx context.Context, task wire.Task) (*ship, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	ours, theirs, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, program, "run")
	cmd.Stderr, cmd.ExtraFiles = os.Stderr, []*os.File{theirs}
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	err = cmd.Start()
	_ = theirs.Close() // the process has its own
	if err != nil {
		return nil, err
	}
	s := &ship{cmd, in, ours, bufio.NewReader(ours)}
	task.Workload = wire.Serve
	if err = json.NewEncoder(in).Encode(task); err == nil {
		_, err = s.next()
	}
	if err != nil {
		s.sink()
		return nil, fmt.Errorf("start a worker's process: %w", err)
	}
	return s, nil
}

// next reads the next message.
func (s *ship) next() (m wire.Message, err error) {
	line, err := s.messages.ReadBytes('\n')
	if err == nil {
		err = json.Unmarshal(line, &m)
	}
	if err == nil && m.Error != "" {
		err = errors.New(m.Error)
	}
	return m, err
}

func (s *ship) answer() error {
	_, err := io.WriteString(s.in, "\n")
	return err
}

// recall has the worker stop, and says how many jobs it ran.
func (s *ship) recall() (int, error) {
	if _, err := s.next(); err != nil { // the second mark
		return 0, err
	}
	if err := s.answer(); err != nil {
		return 0, err
	}
	m, err := s.next()
	if err != nil || m.Figures == nil {
		return 0, errors.Join(errors.New("a worker's process ended without a count"), err)
	}
	return m.Figures.Jobs, nil
}

// sink ends the process, if it has not ended.
func (s *ship) sink() {
	_ = s.in.Close()
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait()
	_ = s.out.Close()
}
