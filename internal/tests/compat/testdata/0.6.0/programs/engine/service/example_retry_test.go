package service_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"sync/atomic"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/tree"
)

// A job dies during an outage. A bulk retry restores it afterward, and the service runs it again.
func Example_bulkRetry() {
	defer databaseOfExample()()
	var repaired atomic.Bool
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(context.Context, *engine.Job[Report]) (string, error) {
		if !repaired.Load() {
			return "", engine.Fatal(errors.New("the mail server is down"))
		}
		return "sent", nil
	})
	svc, err := service.New(service.Config{
		URL: os.Getenv("COPPICE_DATABASE_URL"), Migrate: true, Handlers: handlers,
		Worker: engine.WorkerConfig{Queues: map[string]engine.QueueConfig{"mail": {}}},
	})
	if err != nil {
		log.Fatal(err)
	}
	err = svc.Run(context.Background(), func(ctx context.Context) error {
		job, err := svc.Client().Insert(ctx, tree.New(Report{"Poems"}, tree.Queue("mail")))
		if err != nil {
			return err
		}
		_, err = engine.Wait[string](ctx, svc.Client(), job.ID)
		if dead := (*engine.DeadError)(nil); !errors.As(err, &dead) {
			return err
		}
		repaired.Store(true)

		bulk, err := dlq.New(svc.Client().Store()).Start(ctx, dlq.By{Actor: "ann"}, dlq.BulkSpec{
			Kind: dlq.BulkRetry, Filter: dlq.Filter{Queue: "mail"}, Canary: &dlq.Canary{Trees: 20}, Pace: 500,
		})
		if err != nil {
			return err
		}

		if _, err = dlq.New(svc.Client().Store()).Wait(ctx, bulk.ID, nil); err != nil {
			return err
		}
		result, err := engine.Wait[string](ctx, svc.Client(), job.ID)
		fmt.Println(result)
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: sent
}
