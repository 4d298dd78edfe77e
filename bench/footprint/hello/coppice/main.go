// Command coppice migrates the database of DATABASE_URL, inserts a job and works it.
package main

import (
	"context"
	"log"
	"os"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/tree"
)

type greeting struct{ Name string }

// Kind names the job.
func (greeting) Kind() string { return "greeting" }

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	pool, err := pgxpool.New(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	defer pool.Close()
	worked := make(chan string, 1)
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[greeting]) (struct{}, error) {
		worked <- job.Args.Name
		return struct{}{}, nil
	})
	svc, err := service.New(service.Config{Pool: pool, Migrate: true, Handlers: handlers})
	if err != nil {
		return err
	}
	return svc.Run(ctx, func(ctx context.Context) error {
		if _, err := svc.Client().Insert(ctx, tree.New(greeting{"world"})); err != nil {
			return err
		}
		log.Println("hello,", <-worked)
		return nil
	})
}
