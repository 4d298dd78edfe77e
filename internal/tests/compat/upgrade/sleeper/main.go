// This command is a program that does not notice an upgrade. It reads COPPICE_DATABASE_URL, logs to standard output, and runs until
// its standard input ends.
//
//	work     runs a worker, a scheduler and a reaper. Each job waits for a line of input, and then ends in the way that its args name
//	insert   inserts plain jobs in Go and in SQL, without a pause
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

type nap struct{ Then string }

// Kind implements [tree.Args].
func (nap) Kind() string { return "nap" }

func main() {
	if err := run(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(mode string) error {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	lines := make(chan struct{}, 100)
	go func() {
		defer stop()
		for input := bufio.NewScanner(os.Stdin); input.Scan(); {
			lines <- struct{}{}
		}
	}()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	if err != nil {
		return err
	}
	if mode == "insert" {
		return insert(ctx, pool)
	}
	return work(ctx, pool, lines)
}

// insert prints the number of its jobs.
func insert(ctx context.Context, pool *pgxpool.Pool) error {
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	lasting, n := context.WithoutCancel(ctx), 0
	for ; err == nil && ctx.Err() == nil; n += 3 {
		_, plainErr := client.Insert(lasting, tree.New(nap{}))
		_, keyedErr := client.Insert(lasting, tree.New(nap{}, tree.Dedup(fmt.Sprint(n))))
		_, sqlErr := pool.Exec(lasting, `SELECT coppice.insert_job($1)`, "nap")
		err = errors.Join(plainErr, keyedErr, sqlErr)
	}
	fmt.Fprintln(os.Stdout, n)
	return err
}

func work(ctx context.Context, pool *pgxpool.Pool, lines <-chan struct{}) error {
	logger := slog.New(slog.NewTextHandler(os.Stdout, nil))
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[nap]) (_ string, err error) {
		if job.Args.Then != "" {
			logger.Info("napping")
			<-lines
			defer func() { logger.Info("woke", "then", job.Args.Then, "error", err) }()
		}
		ctx = context.WithoutCancel(ctx)
		switch job.Args.Then {
		case "retry":
			return "", errors.New("failed")
		case "die":
			return "", engine.Fatal(errors.New("failed"))
		case "fan out":
			return "", engine.FanOut(tree.New(nap{}))
		case "complete in a transaction":
			return "old", pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error { return engine.CompleteTx(ctx, tx, "old") })
		case "pay":
			return engine.Effect(ctx, engine.Once, "pay", func(context.Context) (string, error) {
				logger.Info("paid")
				return "old", nil
			})
		}
		return "old", nil
	})
	svc, err := service.New(service.Config{
		Pool: pool, Handlers: handlers, Client: engine.ClientConfig{Logger: logger},
		Worker: engine.WorkerConfig{Name: "sleeper", Lease: time.Hour, PollInterval: 100 * time.Millisecond},
		Reaper: reaper.Config{Rescue: "@every 1s"},
		Schedule: schedule.Config{Schedules: []schedule.Definition{
			{Name: "tick", Cron: "@every 1s", Job: tree.New(nap{}, tree.Queue("ticks")), Overlap: schedule.OverlapAllow},
		}},
	})
	if err != nil {
		return err
	}
	err = svc.Run(ctx)
	logger.Info("the rest of a pass", "error", rescue(context.WithoutCancel(ctx), pool))
	return err
}

// rescue does what a reaper has left to do if it was frozen just after its check of the version. Only the release has that method.
func rescue(ctx context.Context, pool *pgxpool.Pool) any {
	st, err := store.New(pool, "coppice")
	if err != nil {
		return err
	}
	const limit = 100
	return reflect.ValueOf(st).MethodByName("Rescue").Call([]reflect.Value{reflect.ValueOf(ctx), reflect.ValueOf(limit)})[1].Interface()
}
