// Package drive runs the workloads against a [System]. The programs of the peers in Go are a System and a call to
// [Main]; those for Node have the same in peers/node.
//
// Rates are of the measured part alone, which ends at the start of the first check that finds no job left, not when the
// last handler has returned. A run has no figures unless every job ran.
package drive

import (
	"bufio"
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
	if err := p.main(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func (p Program) main(args []string) error {
	switch {
	case len(args) == 1 && args[0] == "describe":
		return json.NewEncoder(os.Stdout).Encode(p.describe())
	case len(args) == 1 && args[0] == "run":
		return p.run(os.Stdin, os.NewFile(3, "messages"))
	}
	return errors.New("this program is a part of the benchmarks: see bench/README.md")
}

func (p Program) describe() wire.Description {
	d := wire.Description{Version: "this repository"}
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

// run does the one task that comes in.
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
		defer cancel() // nobody is there to measure for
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
		r, err := open(ctx, v, task, s)
		if err != nil {
			return nil, err
		}
		defer r.close()
		work, ok := workloads()[task.Workload]
		if !ok {
			return nil, fmt.Errorf("there is no workload %q", task.Workload)
		}
		return work(ctx, r)
	}
	return nil, fmt.Errorf("there is no variant %q", task.Variant)
}

// workloads are the functions that run one each.
func workloads() map[string]func(context.Context, *run) (*wire.Figures, error) {
	return map[string]func(context.Context, *run) (*wire.Figures, error){
		wire.Flat: flat, wire.Trees: trees, wire.Steady: steady, wire.Burst: burst, wire.Latency: latency,
		wire.Restore: restore, wire.Outage: outage, wire.Last: last,
		wire.Serve: serve, wire.Own: own,
	}
}

// own has the system measure by itself.
func own(ctx context.Context, r *run) (*wire.Figures, error) {
	m, ok := r.system.(Measurer)
	if !ok {
		return nil, errors.New("this system measures nothing by itself")
	}
	return m.Measure(ctx)
}

// session is the connection to the harness.
type session struct {
	out     *json.Encoder
	answers chan struct{}
}

// mark tells the harness where the measured part begins or ends, and lets it look at the servers.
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
