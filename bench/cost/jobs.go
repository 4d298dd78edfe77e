package cost

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

// item is one of a trial's jobs, which are numbered from 0.
type item struct {
	N       int    `json:"n"`
	Padding string `json:"padding,omitempty"`
}

// Kind returns the job's kind.
func (item) Kind() string { return "item" }

// parent has the jobs from From up to but excluding To as its children.
type parent struct {
	From int `json:"from"`
	To   int `json:"to"`
}

// Kind returns the job's kind.
func (parent) Kind() string { return "parent" }

type (
	job     = engine.Job[item]
	handler = func(ctx context.Context, j *job) (any, error)
)

// insertBatch is the usual number of jobs in one insert.
const insertBatch = 10_000

func (t *trial) item(n int) item { return item{N: n, Padding: t.padding.Text(n)} }

func (t *trial) node(n int) *tree.Node {
	node := tree.New(t.item(n))
	for _, option := range t.options {
		node = node.With(option(n))
	}
	return node
}

func (t *trial) children(p parent) []*tree.Node {
	nodes := make([]*tree.Node, p.To-p.From)
	for i := range nodes {
		nodes[i] = t.node(p.From + i)
	}
	return nodes
}

// root returns the tree whose first job is n.
func (t *trial) root(n int) *tree.Node {
	if t.perTree == 0 {
		return t.node(n)
	}
	p := parent{n, min(n+t.perTree, t.jobs)}
	if t.fanOut {
		return tree.New(p, t.parentOptions...)
	}
	return tree.New(p, t.parentOptions...).Add(t.children(p)...)
}

func (t *trial) insert(ctx context.Context) error {
	for n := 0; n < t.jobs; {
		var roots []*tree.Node
		for end := min(n+t.batch, t.jobs); n < end; n += max(t.perTree, 1) {
			roots = append(roots, t.root(n))
		}
		if _, err := t.client.InsertMany(ctx, roots...); err != nil {
			return err
		}
	}
	return nil
}

// work is the default handler.
func (t *trial) work(_ context.Context, j *job) (any, error) {
	t.workOn(j.Args.N)
	return nil, nil
}

// workOn takes the time of job n.
func (t *trial) workOn(n int) {
	began, sleep := time.Now(), t.sleep
	if t.uneven { // multiples of the golden ratio spread evenly, and never repeat
		sleep = time.Duration(float64(sleep) * (0.5 + math.Mod(float64(n)*math.Phi, 1)))
	}
	time.Sleep(sleep) // it stands for the handler's work
	t.slept.Add(int64(time.Since(began)))
}

// count records a run of job n.
func (t *trial) count(n int) {
	t.runs[n].Add(1)
	t.ran.Add(1)
}

// handle runs a job. An error ends the trial, unless the worker is stopping.
func (t *trial) handle(ctx context.Context, j *job) (any, error) {
	t.startClock()
	result, err := t.handler(ctx, j)
	if err != nil && ctx.Err() == nil {
		t.fail(fmt.Errorf("job %d: %w", j.Args.N, err))
	}
	t.count(j.Args.N)
	return result, err
}

func (t *trial) registerSingle(handlers *engine.Registry) error {
	return engine.Work(handlers, t.handle, t.handlerOptions...)
}

func (t *trial) registerParents(handlers *engine.Registry) {
	engine.MustWork(handlers, func(ctx context.Context, j *engine.Job[parent]) (engine.None, error) {
		t.startClock()
		children := t.children(j.Args)
		if t.duplicates != nil {
			children = append(children, t.duplicates[j.Args.From:j.Args.To]...)
		}
		if t.addChildren != nil {
			return engine.None{}, t.addChildren(ctx, j.Args, children)
		}
		return engine.None{}, engine.FanOut(children...)
	})
	engine.MustFinalize(handlers, func(_ context.Context, j *engine.Job[parent], kids *engine.Children) (engine.None, error) {
		if want := j.Args.To - j.Args.From; kids.Completed != want {
			t.fail(fmt.Errorf("a parent ran after %d of its %d children", kids.Completed, want))
		}
		t.finalized.Add(1)
		return engine.None{}, nil
	})
}

// startBackground runs the trial's background until stop is called.
func (t *trial) startBackground(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		err := t.background(ctx)
		if ctx.Err() == nil {
			t.fail(errors.Join(errors.New("the work in the background ended before the jobs"), err))
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// withWorker starts a worker and a reaper, and runs do, all as the measured part.
func (t *trial) withWorker(ctx context.Context, do action) error {
	handlers := engine.NewRegistry()
	t.registerParents(handlers)
	engine.MustWork(handlers, t.handleOther)
	if err := t.register(handlers); err != nil {
		return err
	}
	worker, err := engine.NewWorker(t.client, handlers, t.workerConfig)
	if err != nil {
		return err
	}
	upkeep, err := reaper.New(t.client.Store(), reaper.Config{})
	if err != nil {
		return err
	}
	err = t.measured(ctx, func(ctx context.Context) error {
		if err := errors.Join(worker.Start(ctx), upkeep.Start()); err != nil {
			return err
		}
		if t.background != nil {
			defer t.startBackground(ctx)()
		}
		return do(ctx)
	})
	return errors.Join(err, worker.Stop(ctx), upkeep.Stop(ctx))
}
