// Package pipeline is an application that the upgrade tests run. Its jobs add up numbers.
package pipeline

import (
	"context"
	"errors"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// Sum adds up its children's results.
type Sum struct {
	Want int // the right result, for the tests to compare
	Fan  int // how many items of value 1 it fans out, if it has no children
}

// Kind implements [tree.Args].
func (Sum) Kind() string { return "sum" }

// Item returns its value.
type Item struct {
	Value int
	Fault Fault  `json:",omitempty"`
	Note  string `json:",omitempty"`
}

// Kind implements [tree.Args].
func (Item) Kind() string { return "item" }

// Fault is what happens to an item during an outage.
type Fault string

// The faults.
const (
	Dies   Fault = "dies"   // it becomes a dead letter
	Fails  Fault = "fails"  // it is retried
	Panics Fault = "panics" // it is retried, with a stack trace
	Hangs  Fault = "hangs"  // it completes a once-only effect, saves a checkpoint and does not return
)

// Handlers returns the pipeline's handlers. outage reports whether items show their faults.
func Handlers(outage func() bool) *engine.Registry {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[Sum]) (int, error) {
		items := make([]*tree.Node, job.Args.Fan)
		for i := range items {
			items[i] = tree.New(Item{Value: 1})
		}
		return 0, engine.FanOut(items...)
	})
	engine.MustFinalize(handlers, func(ctx context.Context, _ *engine.Job[Sum], kids *engine.Children) (total int, err error) {
		for kid, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return 0, err
			}
			total += kid.Value
		}
		return total, nil
	})
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[Item]) (int, error) {
		switch fault := job.Args.Fault; {
		case fault == Hangs:
			return hang(ctx, job, outage())
		case fault == "" || !outage():
			return job.Args.Value, nil
		case fault == Dies:
			return 0, engine.Fatal(errors.New("dial tcp 192.0.2.7:5432: connection refused (Größe überschritten)"))
		case fault == Panics:
			panic("index out of range")
		}
		return 0, errors.New("HTTP 503")
	})
	return handlers
}

// hang returns the job's value after the outage only if its step and its checkpoint are still there.
func hang(ctx context.Context, job *engine.Job[Item], outage bool) (int, error) {
	value, err := engine.Effect(ctx, engine.Once, "charge", func(context.Context) (int, error) {
		if !outage {
			return 0, errors.New("the step ran twice")
		}
		return job.Args.Value, nil
	})
	if err != nil {
		return 0, err
	}
	if outage {
		if err := job.SetProgress(ctx, 0.5, "page 7"); err != nil {
			return 0, err
		}
		<-ctx.Done()
		return 0, ctx.Err()
	}
	var page string
	if _, err := job.Checkpoint(&page); err != nil || page != "page 7" {
		return 0, engine.Fatal(errors.Join(err, errors.New("the checkpoint is lost")))
	}
	return value, nil
}

// Total returns a [Sum] whose right result is want.
func Total(want int, children []*tree.Node, options ...tree.Option) *tree.Node {
	return tree.New(Sum{Want: want}, options...).Add(children...)
}
