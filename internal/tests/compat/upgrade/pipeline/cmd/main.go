// This command leaves jobs in every state in the database that COPPICE_DATABASE_URL names, and exits as a crashed worker does.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/tests/compat/upgrade/pipeline"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	if err != nil {
		return err
	}
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	if err != nil {
		return err
	}
	worker, err := engine.NewWorker(client, pipeline.Handlers(func() bool { return true }), engine.WorkerConfig{Queues: pipeline.Queues()})
	if err != nil {
		return err
	}
	if err := worker.Start(ctx); err != nil {
		return err
	}
	return pipeline.Seed(ctx, client)
}
