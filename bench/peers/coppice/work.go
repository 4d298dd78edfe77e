package main

import (
	"context"
	"errors"
	"strconv"

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/bench/wire"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

// front is the queue beside the default one.
const front = "front"

// frontJob is a job of the front queue.
type frontJob struct {
	N int `json:"n"`
}

// Kind returns the job's kind.
func (frontJob) Kind() string { return "visit" }

func (s *system) InsertFront(ctx context.Context, n int) error {
	_, err := s.client.Insert(ctx, tree.New(frontJob{n}, tree.Queue(front)))
	return err
}

func (s *system) Work(ctx context.Context, h drive.Handler) (func(context.Context) error, error) {
	handlers := engine.NewRegistry()
	s.registerSteps(handlers, h)
	inTrees := s.env.Task.Levels > 0
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[leaf]) (*int, error) {
		if err := h.Run(job.Args.N); err != nil {
			return nil, engine.Fatal(err)
		}
		if !inTrees {
			return nil, nil
		}
		one := 1
		return &one, nil
	})
	if s.fansOut() {
		engine.MustWork(handlers, func(_ context.Context, job *engine.Job[branch]) (int, error) {
			children := make([]*tree.Node, s.env.Task.Children)
			for i := range children {
				children[i] = s.job(job.Args.N + 1 + i)
			}
			return 0, engine.FanOut(children...)
		})
	}
	engine.MustFinalize(handlers, func(ctx context.Context, job *engine.Job[branch], kids *engine.Children) (int, error) {
		results, sum := 0, 0
		for kid, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return 0, err
			}
			results++
			sum += kid.Value
		}
		if err := h.Gather(job.Args.N, results, sum); err != nil {
			return 0, engine.Fatal(err)
		}
		return 1 + sum, nil
	})
	queues := map[string]engine.QueueConfig{}
	if h.Front != nil {
		queues[front] = engine.QueueConfig{}
		engine.MustWork(handlers, func(_ context.Context, job *engine.Job[frontJob]) (engine.None, error) {
			h.Front(job.Args.N)
			return engine.None{}, nil
		})
	}
	if !h.FrontOnly {
		queues[tree.DefaultQueue] = engine.QueueConfig{MaxRunning: s.env.Task.Slots}
	}
	for i := 1; i < s.env.Task.Queues; i++ {
		queues["queue"+strconv.Itoa(i)] = engine.QueueConfig{}
	}
	if s.env.Task.Workload == wire.Service {
		return startService(ctx, service.Config{Pool: s.env.Pool, Handlers: handlers, Worker: engine.WorkerConfig{Queues: queues}})
	}
	worker, err := engine.NewWorker(s.client, handlers, engine.WorkerConfig{Queues: queues})
	if err != nil {
		return nil, err
	}
	upkeep, err := reaper.New(s.client.Store(), reaper.Config{})
	if err != nil {
		return nil, err
	}
	if err := worker.Start(ctx); err != nil {
		return nil, err
	}
	return func(ctx context.Context) error { return errors.Join(worker.Stop(ctx), upkeep.Stop(ctx)) }, upkeep.Start()
}

// startService starts a worker, a scheduler and a reaper.
func startService(ctx context.Context, config service.Config) (stop func(context.Context) error, err error) {
	running, err := service.New(config)
	if err != nil {
		return nil, err
	}
	return running.Stop, running.Start(ctx)
}
