package engine_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

type OrderRefund struct{ Order int }

func (OrderRefund) Kind() string { return "order.refund" }

// A refund is paid once. Its rerun is skipped.
func Example_onceOnlyJob() {
	defer databaseOfExample()()
	ctx, stop := context.WithCancel(context.Background())
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()

	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[OrderRefund]) (string, error) {
		fmt.Println("refunding order", job.Args.Order)
		return "re_81", nil
	})
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)
	stopped := make(chan error)
	go func() { stopped <- worker.Run(ctx) }()

	refund := tree.New(OrderRefund{Order: 7}, tree.Dedup("refund:7"), tree.OnceFor(90*24*time.Hour))
	receipt, err := client.Insert(ctx, refund)
	orExit(err)
	_, err = engine.Wait[string](ctx, client, receipt.ID)
	orExit(err)

	rerun, err := client.Store().RerunTree(ctx, receipt.ID, store.RerunOptions{}, engine.By{Actor: "ann"})
	orExit(err)
	_, err = engine.Wait[string](ctx, client, rerun.Tree)
	fmt.Println("skipped:", errors.As(err, new(*engine.SkippedError)))
	stop()
	orExit(<-stopped)
	// Output:
	// refunding order 7
	// skipped: true
}
