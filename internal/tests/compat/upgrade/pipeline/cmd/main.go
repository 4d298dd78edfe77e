// This command runs the pipeline on the database that COPPICE_DATABASE_URL names:
//
//	work FILE   a worker and a reaper, until SIGTERM; there is an outage while FILE exists
//	load        inserts trees until SIGTERM, and prints the number of jobs that they will have
//	seed        leaves jobs in every state, and exits as a crashed worker does
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/tests/compat/upgrade/pipeline"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	if err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	client, err := engine.NewClient(pool, engine.ClientConfig{Logger: log})
	if err != nil {
		return err
	}
	switch {
	case len(args) == 2 && args[0] == "work":
		return work(ctx, client, log, args[1])
	case len(args) == 1 && args[0] == "load":
		return load(ctx, client)
	case len(args) == 1 && args[0] == "seed":
		return seed(ctx, client)
	}
	return errors.New("usage: work FILE | load | seed")
}

func work(ctx context.Context, client *engine.Client, log *slog.Logger, outageFile string) error {
	outage := func() bool {
		_, err := os.Stat(outageFile) //nolint:gosec // the caller names its own file
		return err == nil
	}
	worker, err := engine.NewWorker(client, pipeline.Handlers(outage), engine.WorkerConfig{Queues: pipeline.Queues(), PollInterval: 100 * time.Millisecond})
	if err != nil {
		return err
	}
	const often = "@every 1s"
	upkeep, err := reaper.New(client.Store(), reaper.Config{Rescue: often, Upkeep: often, Purge: often, History: often, Logger: log})
	if err != nil {
		return err
	}
	if err := upkeep.Start(); err != nil {
		return err
	}
	err = worker.Run(ctx)
	return errors.Join(err, upkeep.Stop(context.WithoutCancel(ctx)))
}

func load(ctx context.Context, client *engine.Client) error {
	tick := time.Tick(100 * time.Millisecond) // slow enough for the workers to keep up on a busy machine
	for jobs := 0; ; {
		select {
		case <-ctx.Done():
			_, err := fmt.Fprintln(os.Stdout, jobs)
			return err
		case <-tick:
		}
		const fan = 10
		got, err := client.Insert(context.WithoutCancel(ctx), pipeline.Total(fan+8, []*tree.Node{
			tree.New(pipeline.Sum{Want: fan, Fan: fan}),
			failingFast(4),
			tree.New(pipeline.Item{Value: 1, Fault: pipeline.Dies}),
			tree.New(pipeline.Item{Value: 2}, tree.Group(fmt.Sprint(jobs%7))),
			tree.New(pipeline.Item{Value: 4}),
		}))
		if err != nil {
			return err
		}
		jobs += len(got.IDs) + fan
	}
}

// failingFast returns a chain that fails level by level in an outage. Workers and reapers of any version may close a level.
func failingFast(depth int) *tree.Node {
	if depth == 0 {
		return tree.New(pipeline.Item{Value: 1, Fault: pipeline.Dies})
	}
	return pipeline.Total(1, []*tree.Node{failingFast(depth - 1)}, tree.OnDead(tree.Fail))
}

func seed(ctx context.Context, client *engine.Client) error {
	worker, err := engine.NewWorker(client, pipeline.Handlers(func() bool { return true }), engine.WorkerConfig{Queues: pipeline.Queues()})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := worker.Start(ctx); err != nil {
		return err
	}
	return pipeline.Seed(ctx, client)
}
