// Package drive runs the workloads against a [System]. A Go peer's program is a System and a call to [Main]; peers/node
// has the equivalent for Node.
//
// Rates cover only the measured part, which ends at the start of the first check that finds no job left, not when the
// last handler returns. A run has no figures unless every job ran.
package drive

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"

	"github.com/coppicehq/coppice/bench/wire"
)

// Main is the main function of a peer's program. It does not return.
func Main(p Program) {
	if err := p.Execute(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// Execute runs the program with the given arguments.
func (p Program) Execute(args []string) error {
	switch {
	case len(args) == 1 && args[0] == "describe":
		return json.NewEncoder(os.Stdout).Encode(p.describe())
	case len(args) == 1 && args[0] == "run":
		return p.run(os.Stdin, os.NewFile(3, "messages"))
	}
	return errors.New("this program is a part of the benchmarks: see bench/README.md")
}

func (p Program) describe() wire.Description {
	d := wire.Description{Protocol: wire.Protocol, Version: cmp.Or(p.Version, "this repository")}
	if info, ok := debug.ReadBuildInfo(); ok && p.Module != "" {
		for _, m := range info.Deps {
			if m.Path == p.Module {
				d.Version = m.Version
			}
		}
	}
	for _, v := range p.Variants {
		d.Variants = append(d.Variants, v.Variant)
	}
	return d
}

// run reads one task and runs it.
func (p Program) run(in io.Reader, out io.WriteCloser) error {
	defer out.Close() //nolint:errcheck // the harness has read all there is
	answers := bufio.NewReader(in)
	line, err := answers.ReadBytes('\n')
	if err != nil {
		return fmt.Errorf("read the task: %w", err)
	}
	var task wire.Task
	if err := json.Unmarshal(line, &task); err != nil {
		return fmt.Errorf("read the task: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	s := &session{out: json.NewEncoder(out), answers: make(chan struct{})}
	go func() {
		defer cancel() // the harness has exited
		for {
			if _, err := answers.ReadBytes('\n'); err != nil {
				return
			}
			s.answers <- struct{}{}
		}
	}()
	figures, err := p.do(ctx, task, s)
	if err != nil {
		return s.out.Encode(wire.Message{Error: err.Error()})
	}
	return s.out.Encode(wire.Message{Figures: figures})
}

func (p Program) do(ctx context.Context, task wire.Task, s *session) (*wire.Figures, error) {
	for _, v := range p.Variants {
		if v.Name != task.Variant {
			continue
		}
		r, err := open(ctx, v, task, s, nil)
		if err != nil {
			return nil, err
		}
		defer r.close()
		if v.Measure != nil {
			return v.Measure(ctx, Env{Task: task, Pool: r.pool}, s.mark)
		}
		work, ok := workloads()[task.Workload]
		if !ok {
			return nil, fmt.Errorf("unknown workload %q", task.Workload)
		}
		return work(ctx, r)
	}
	return nil, fmt.Errorf("unknown variant %q", task.Variant)
}

// workloads maps the name of each workload to its function.
func workloads() map[string]func(context.Context, *run) (*wire.Figures, error) {
	return map[string]func(context.Context, *run) (*wire.Figures, error){
		wire.Flat: flat, wire.Trees: trees, wire.Steady: steady, wire.Burst: burst, wire.Latency: latency,
		wire.Restore: restore, wire.Outage: outage, wire.Last: last, wire.Commit: commitLatency,
		wire.Inserts: inserts, wire.Idle: idle, wire.Service: service, wire.Serve: serve, wire.Own: own,
	}
}

// own runs a measurement that the system implements itself.
func own(ctx context.Context, r *run) (*wire.Figures, error) {
	m, ok := r.system.(Measurer)
	if !ok {
		return nil, errors.New("this system has no measurements of its own")
	}
	return m.Measure(ctx)
}

// session is the connection to the harness.
type session struct {
	out     *json.Encoder
	answers chan struct{}
}

// mark notifies the harness that the measured part begins or ends, and waits while it samples the servers.
func (s *session) mark(ctx context.Context, mark string) error {
	if err := s.out.Encode(wire.Message{Mark: mark}); err != nil {
		return err
	}
	select {
	case <-s.answers:
		return nil
	case <-ctx.Done():
		return errors.New("the harness is gone")
	}
}
