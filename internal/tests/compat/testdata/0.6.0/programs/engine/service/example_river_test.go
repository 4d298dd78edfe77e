package service_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/tree"
)

type SyncArgs struct{}

func (SyncArgs) Kind() string { return "sync" }

type SyncWorker struct{ ran chan string }

func (w *SyncWorker) Work(_ context.Context, job *engine.Job[SyncArgs]) error {
	w.ran <- job.Kind
	return nil
}

// A worker and a periodic job that were written for River; see docs/guides/river.md.
func Example_fromRiver() {
	defer testcheck.DatabaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	defer pool.Close()
	worker := &SyncWorker{ran: make(chan string, 2)} // a tick may follow the first run

	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(worker.Work), engine.HandlerTimeout(time.Minute))
	svc, err := service.New(service.Config{
		Pool: pool, Handlers: handlers,
		Worker: engine.WorkerConfig{Queues: map[string]engine.QueueConfig{"default": {MaxRunning: 10}}},
		Schedule: schedule.Config{Schedules: []schedule.Definition{
			{Name: "sync", Cron: "@every 15m", RunOnStart: true, Job: tree.New(SyncArgs{})},
		}},
	})
	if err != nil {
		log.Fatal(err)
	}
	if err := svc.Start(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println(<-worker.ran, "ran")
	if err := svc.Stop(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: sync ran
}
