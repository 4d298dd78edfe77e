package service_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/tree"
)

type Refresh struct{ Table string }

func (Refresh) Kind() string { return "refresh" }

type Cache struct{ refreshed chan string }

func (c *Cache) Refresh(_ context.Context, job *engine.Job[Refresh]) error {
	c.refreshed <- job.Args.Table
	return nil
}

// A program with its own lifecycle refreshes a cache when it starts, and every night.
func ExampleService_Start() {
	defer databaseOfExample()()
	ctx := context.Background()
	cache := &Cache{refreshed: make(chan string, 1)}
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(cache.Refresh))
	svc, err := service.New(service.Config{
		URL: os.Getenv("COPPICE_DATABASE_URL"), Migrate: true, Handlers: handlers,
		Schedule: schedule.Config{Schedules: []schedule.Definition{
			{Name: "prices", Cron: "@daily", RunOnStart: true, Job: tree.New(Refresh{"prices"})},
		}},
	})
	if err != nil {
		log.Fatal(err)
	}

	if err := svc.Start(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println("refreshed", <-cache.refreshed)
	fmt.Println("stopped:", svc.Stop(ctx))
	// Output:
	// refreshed prices
	// stopped: <nil>
}
