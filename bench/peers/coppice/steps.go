package main

import (
	"context"
	"errors"
	"strconv"

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/bench/wire"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/pipeline"
	"github.com/coppicehq/coppice/tree"
)

// The variants that run a chain of nested jobs as siblings.
const (
	asSteps  = "coppice-after"
	asStages = "coppice-pipeline"
)

func stepVariants() []drive.Variant {
	return []drive.Variant{
		{Variant: wire.Variant{Name: asSteps, Settings: "defaults, with a chain as dependencies in a group", Minor: true}, Open: open},
		{Variant: wire.Variant{Name: asStages, Settings: "defaults, with a chain as the stages of a pipeline", Minor: true}, Open: open},
	}
}

// step is the job at a place in a chain, whose first job has the number N.
type step struct {
	N     int `json:"n"`
	Place int `json:"place"`
}

// Kind returns the job's kind.
func (step) Kind() string { return "step" }

// newSteps returns the jobs of a chain as dependencies.
func (s *system) newSteps(n int) *tree.Node {
	group := tree.NewGroup().Add(tree.New(step{n, 0}, tree.Key("0")))
	for i := range s.env.Task.Levels {
		group.Add(tree.New(step{n, i + 1}, tree.Key(strconv.Itoa(i+1)), tree.After(strconv.Itoa(i))))
	}
	return group
}

// registerSteps adds handlers that check the result of the step before them.
func (s *system) registerSteps(handlers *engine.Registry, h drive.Handler) {
	run := func(at step, input int) (int, error) {
		if input != at.Place {
			return 0, engine.Fatal(errors.New("wrong input"))
		}
		return input + 1, h.Run(at.N + at.Place)
	}
	switch s.env.Task.Variant {
	case asSteps:
		engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[step]) (input int, err error) {
			if job.Args.Place > 0 {
				if input, err = engine.Input[int](ctx, strconv.Itoa(job.Args.Place-1)); err != nil {
					return 0, err
				}
			}
			return run(job.Args, input)
		})
	case asStages:
		stages := pipeline.Then(pipeline.New[step](), "0", func(_ context.Context, job *engine.Job[step], _ engine.None) (int, error) {
			return run(job.Args, 0)
		})
		for i := range s.env.Task.Levels {
			stages = pipeline.Then(stages, strconv.Itoa(i+1), func(_ context.Context, job *engine.Job[step], input int) (int, error) {
				return run(step{job.Args.N, i + 1}, input)
			})
		}
		stages.MustRegister(handlers)
	}
}
