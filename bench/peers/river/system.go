package main

import (
	"context"
	"log/slog"

	"github.com/jackc/pgx/v5"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/bench/wire"
)

type system struct {
	env    drive.Env
	config river.Config
	client *river.Client[pgx.Tx] // for inserts; workers have their own
}

func opener(config river.Config) func(context.Context, drive.Env) (drive.System, error) {
	return func(ctx context.Context, env drive.Env) (drive.System, error) {
		config.Logger = slog.New(slog.DiscardHandler)
		migrator, err := rivermigrate.New(riverpgxv5.New(env.Pool), &rivermigrate.Config{Logger: config.Logger})
		if err != nil {
			return nil, err
		}
		if _, err := migrator.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
			return nil, err
		}
		client, err := river.NewClient(riverpgxv5.New(env.Pool), &river.Config{
			Logger: config.Logger, FetchCooldown: config.FetchCooldown, FetchPollInterval: config.FetchPollInterval,
		})
		if err != nil {
			return nil, err
		}
		return &system{env: env, config: config, client: client}, nil
	}
}

// noop is a job that does nothing.
type noop struct {
	N int `json:"n"`
}

// Kind returns the job's kind.
func (noop) Kind() string { return "noop" }

// options returns the insert options. Jobs that must become dead get one attempt.
func (s *system) options() *river.InsertOpts {
	if s.env.Task.Workload == wire.Restore || s.env.Task.Workload == wire.Outage {
		return &river.InsertOpts{MaxAttempts: 1}
	}
	return nil
}

func (s *system) Insert(ctx context.Context, from, to int) error {
	jobs := make([]river.InsertManyParams, 0, to-from)
	for n := from; n < to; n++ {
		jobs = append(jobs, river.InsertManyParams{Args: noop{n}, InsertOpts: s.options()})
	}
	_, err := s.client.InsertManyFast(ctx, jobs)
	return err
}

func (s *system) InsertOne(ctx context.Context, n int) error {
	_, err := s.client.Insert(ctx, noop{n}, nil)
	return err
}

func (s *system) Work(ctx context.Context, h drive.Handler) (func(context.Context) error, error) {
	config := s.config
	config.Workers = river.NewWorkers()
	river.AddWorker(config.Workers, river.WorkFunc(func(_ context.Context, job *river.Job[noop]) error { return h.Run(job.Args.N) }))
	if h.Front != nil {
		river.AddWorker(config.Workers, river.WorkFunc(func(_ context.Context, job *river.Job[frontJob]) error {
			h.Front(job.Args.N)
			return nil
		}))
		queue := config.Queues[river.QueueDefault]
		config.Queues = map[string]river.QueueConfig{front: queue}
		if !h.FrontOnly {
			config.Queues[river.QueueDefault] = queue
		}
	}
	client, err := river.NewClient(riverpgxv5.New(s.env.Pool), &config)
	if err != nil {
		return nil, err
	}
	if err := client.Start(ctx); err != nil {
		return nil, err
	}
	return client.Stop, nil
}

func (s *system) Busy(ctx context.Context) (busy bool, err error) {
	err = s.env.Pool.QueryRow(ctx, `SELECT EXISTS (SELECT FROM river_job
		WHERE state IN ('available', 'running', 'retryable', 'scheduled', 'pending'))`).Scan(&busy)
	return busy, err
}

func (s *system) Close() {}
