package engine_test

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/tree"
)

// A service runs a single job, and then a tree.
func Example_overview() {
	defer databaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()

	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[CountWords]) (int, error) {
		return len(strings.Fields(job.Args.Text)), nil
	})
	engine.MustFinalize(handlers, func(ctx context.Context, _ *engine.Job[Report], kids *engine.Children) (int, error) {
		total := 0
		for kid, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return 0, err
			}
			total += kid.Value
		}
		return total, nil
	})

	svc, err := service.New(service.Config{Pool: pool, Migrate: true, Handlers: handlers})
	orExit(err)
	err = svc.Start(ctx)
	orExit(err)

	client := svc.Client()
	receipt, err := client.Insert(ctx, tree.New(CountWords{"dark and deep"}))
	orExit(err)
	words, err := engine.Wait[int](ctx, client, receipt.ID)
	orExit(err)
	fmt.Println("one job:", words)

	receipt, err = client.Insert(ctx, tree.New(Report{"Poems"}).Add(
		tree.New(CountWords{"the woods are lovely"}),
		tree.New(CountWords{"dark and deep"})))
	orExit(err)
	words, err = engine.Wait[int](ctx, client, receipt.ID)
	orExit(err)
	fmt.Println("a tree:", words)

	err = svc.Stop(ctx)
	orExit(err)
	// Output:
	// one job: 3
	// a tree: 7
}
