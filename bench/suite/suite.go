// Package suite runs the benchmarks: it starts the servers, runs every case on every peer in several rounds, and
// records the results. Within a round the peers take turns at each case (A B C, A B C), so that a slowdown of the
// machine affects all of them. A calibration precedes each run.
//
// Servers listen only on unix sockets or the loopback address. When a benchmark run ends, even by Ctrl-C, its programs
// and servers are stopped and their data is deleted.
package suite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

// Options select what to measure.
type Options struct {
	Short      bool         // small sizes, to check that everything works
	Long       bool         // add the cases that take hours
	Rounds     int          // 0: 1 if Short, else 3
	Workloads  []string     // names of cases, or their beginnings up to a slash; none: all
	Peers      []string     // names of peers, or their beginnings up to a dash; none: all
	Folder     string       // parent of the servers' data folder; "": DefaultFolder
	Statements bool         // record the costliest statements, which slows the server a little
	Progress   func(string) // receives progress lines; must not be nil
}

// Run runs the selected benchmarks. With an error it returns the results so far, or nil.
func Run(ctx context.Context, o Options) (out *record.Results, err error) {
	if o.Rounds == 0 {
		o.Rounds = 3
		if o.Short {
			o.Rounds = 1
		}
	}
	size := o.size()
	list := cases(size)
	if len(o.Workloads) > 0 {
		list = slices.DeleteFunc(allCases(size), func(c testCase) bool { return !selected(o.Workloads, c.Name) })
	}
	if len(list) == 0 {
		return nil, fmt.Errorf(`no workload %s at this size: see "bench list"`, strings.Join(o.Workloads, ", "))
	}
	s, err := startServers(ctx, o)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.stop(context.WithoutCancel(ctx))) }()
	tools := newTools(ctx, s.folder, o.Progress)
	ready, unavailable := prepare(ctx, s.folder, tools, o)
	if len(ready) == 0 {
		return nil, errors.Join(errors.New("none of the peers can be measured"), reasons(unavailable))
	}
	out = &record.Results{Began: time.Now(), Size: size.String(), Rounds: o.Rounds, Commit: commit(ctx), Machine: machine(ctx, ready)}
	if out.Settings, err = s.settings(ctx); err != nil {
		return nil, err
	}
	for _, c := range list {
		out.Cases = append(out.Cases, c.Case)
	}
	for _, p := range ready {
		out.Peers = append(out.Peers, p.peers()...)
	}
	for _, m := range unavailable {
		out.Peers = append(out.Peers, record.Peer{Name: m.peer, Missing: m.why.Error()})
	}
	steps, err := tools.supply(plan(list, ready, size, o.Rounds), out.Peers)
	if err != nil {
		return nil, err
	}
	var total time.Duration
	for _, step := range steps {
		total += step.estimate()
	}
	o.Progress(fmt.Sprintf("%d runs, about %v on an idle machine", len(steps), max(total.Round(time.Minute), time.Minute)))
	for i, step := range steps {
		run := s.run(ctx, step)
		if ctx.Err() != nil {
			return out, ctx.Err()
		}
		out.Runs = append(out.Runs, run)
		out.Ended = time.Now()
		o.Progress(fmt.Sprintf("%3d of %d  %-18s %-18s %s", i+1, len(steps), run.Case, run.Peer, outcome(run, step.testCase)))
	}
	return out, nil
}

func (o Options) size() size {
	switch {
	case o.Short:
		return short
	case o.Long:
		return long
	}
	return full
}

// step is one run that is to be done.
type step struct {
	testCase
	round   int
	program program
	variant wire.Variant
	task    wire.Task
}

// plan lists all runs, in their order.
func plan(list []testCase, ready []program, s size, rounds int) []step {
	var steps []step
	for round := 1; round <= rounds; round++ {
		for _, c := range list {
			if c.once && round > 1 {
				continue
			}
			for _, p := range ready {
				for _, v := range p.variants {
					if task, can := c.taskFor(v, s); can {
						steps = append(steps, step{c, round, p, v, task})
					}
				}
			}
		}
	}
	return steps
}

// run measures once.
func (s *servers) run(ctx context.Context, step step) record.Run {
	out := record.Run{Case: step.Name, Peer: step.variant.Name, Round: step.round}
	task := step.task
	task.Folder = s.folder
	err := s.resetStore(ctx, step.variant, &task)
	if err == nil {
		out.Calibration, err = calibrate(s.folder)
	}
	if err == nil {
		m := &meter{servers: s, snapshot: step.snapshot, database: task.Database}
		if step.network {
			out.Figures, err = runTaskOverNetwork(ctx, step.program, task, m)
		} else {
			out.Figures, err = runTask(ctx, step.program, task, m)
		}
		out.Cost = m.cost
	}
	if err != nil {
		out.Error = err.Error()
	}
	return out
}

// outcome summarizes a run for the progress line.
func outcome(r record.Run, c testCase) string {
	if r.Error != "" {
		return "failed: " + r.Error
	}
	return fmt.Sprintf("%10.1f %s", r.Figures.Values[c.Value], wire.Unit(c.Value))
}

func reasons(unavailable []missing) error {
	var all []error
	for _, m := range unavailable {
		all = append(all, fmt.Errorf("%s: %w", m.peer, m.why))
	}
	return errors.Join(all...)
}
