// This command is a service with a typed pipeline and a declared schedule. It reads COPPICE_DATABASE_URL and COPPICE_ENCRYPTION_KEYS.
//
//	work QUEUE          a worker, a scheduler and a reaper, until SIGTERM
//	outage QUEUE        the same, but jobs show their faults
//	insert QUEUE ARGS   inserts a run of the pipeline, and prints its ID
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/engine/pipeline"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	sums "github.com/coppicehq/coppice/internal/tests/compat/upgrade/pipeline"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

// report is a run of the pipeline. Its fields name the stage that fails in an outage.
type report struct{ Dies, Hangs string }

// Kind implements [tree.Args].
func (report) Kind() string { return "report" }

type job = engine.Job[report]

// newPipeline has every kind of stage. A run has 13 jobs, and returns 2*(1+4+9 + 1 + 2) plus the payload of its approval.
func newPipeline(outage bool) *pipeline.Pipeline[report, int] {
	fault := func(ctx context.Context, j *job, stage string) error {
		switch {
		case outage && j.Args.Dies == stage:
			return engine.Fatal(errors.New("connection refused"))
		case outage && j.Args.Hangs == stage:
			err := j.SetProgress(ctx, 0.5, stage)
			<-ctx.Done()
			return errors.Join(err, ctx.Err())
		}
		return nil
	}
	add := func(ctx context.Context, j *job, results *pipeline.Results[int]) (total int, err error) {
		for result, err := range results.All(ctx) {
			if err != nil {
				return 0, err
			}
			total += result.Value
		}
		return total, fault(ctx, j, "sum")
	}
	listed := pipeline.Then(pipeline.New[report](), "list", func(ctx context.Context, j *job, _ engine.None) ([]int, error) {
		return []int{1, 2, 3}, fault(ctx, j, "list")
	})
	squares := pipeline.Each(listed, "square", func(ctx context.Context, j *job, n int) (int, error) {
		return n * n, fault(ctx, j, fmt.Sprint("square ", n))
	})
	spread := pipeline.Stream(pipeline.Merge(squares, "sum", add), "spread", func(ctx context.Context, j *job, sum int, emit func(string, int) error) error {
		for i, n := range []int{sum, 1, 2} {
			if err := errors.Join(emit(strconv.Itoa(i), n), fault(ctx, j, "spread")); err != nil {
				return err
			}
		}
		return nil
	})
	doubles := pipeline.Each(spread, "double", func(ctx context.Context, j *job, n int) (int, error) {
		return 2 * n, fault(ctx, j, fmt.Sprint("double ", n))
	})
	approved := pipeline.Await[int](pipeline.Merge(doubles, "total", add), "approve", 0, tree.Prompt("Publish?"))
	return pipeline.Then(approved, "publish", func(ctx context.Context, j *job, s pipeline.Signal[int, int]) (int, error) {
		return s.Input + s.Payload, fault(ctx, j, "publish")
	})
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) (err error) {
	if len(args) < 2 {
		return errors.New("usage: work QUEUE | outage QUEUE | insert QUEUE ARGS")
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	outage, queue := args[0] == "outage", args[1]
	p, handlers := newPipeline(outage), sums.Handlers(func() bool { return outage })
	p.MustRegister(handlers)
	const often = "@every 1s"
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	config := service.Config{
		URL: os.Getenv("COPPICE_DATABASE_URL"), Migrate: true, Handlers: handlers, Client: engine.ClientConfig{Logger: log},
		Worker: engine.WorkerConfig{Queues: map[string]engine.QueueConfig{queue: {}}, PollInterval: 200 * time.Millisecond},
		Reaper: reaper.Config{Rescue: often, Upkeep: often, Logger: log},
		Schedule: schedule.Config{Owner: queue, Logger: log, Schedules: []schedule.Definition{
			{Name: queue, Cron: "0 0 29 2 *", Missed: schedule.MissedSkip, Job: p.Node(report{}, tree.Queue(queue))},
		}},
	}
	if keys := os.Getenv("COPPICE_ENCRYPTION_KEYS"); keys != "" {
		if config.Client.Codec, err = encryption.ParseKeyring(keys); err != nil {
			return err
		}
	}
	svc, err := service.New(config)
	if err != nil {
		return err
	}
	defer svc.Close()
	if args[0] != "insert" {
		return svc.Run(ctx)
	}
	var r report
	if err := json.Unmarshal([]byte(args[len(args)-1]), &r); err != nil {
		return err
	}
	receipt, err := svc.Client().Insert(ctx, p.Node(r, tree.Queue(queue), tree.MaxRunning(2)))
	if err == nil {
		_, err = fmt.Fprintln(os.Stdout, int64(receipt.ID))
	}
	return err
}
