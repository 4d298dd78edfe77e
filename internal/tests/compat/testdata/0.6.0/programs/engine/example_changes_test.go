package engine_test

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

type Index struct{ Product string }

func (Index) Kind() string { return "index" }

// reindex is called with each change of a product, in its transaction if it has one. A run that has not begun stands for
// all changes until it does; one that has may have missed this change, so another follows it.
func reindex(ctx context.Context, jobs engine.Inserter, product string) error {
	group := "index " + product
	for range 5 { // repeats only if one job ends and the other starts between the two inserts
		for _, key := range []string{group, group + "/next"} {
			job := tree.New(Index{product}, tree.Group(group), tree.Dedup(key), tree.OnDuplicate(tree.Replace))
			receipt, err := jobs.Insert(ctx, job)
			if err != nil {
				return err
			}
			if !receipt.Duplicate || receipt.Replaced {
				return nil // this job has not started, so it will see the change
			}
		}
	}
	return fmt.Errorf("reindex %s: running jobs kept both dedup keys busy", product)
}

// Many changes need few runs, and none may be missed: a dedup key alone drops those that come while the job runs.
func Example_changes() {
	defer databaseOfExample()()
	ctx, stop := context.WithCancel(context.Background())
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()

	var price atomic.Int64
	begun, changed := make(chan struct{}, 2), make(chan struct{})
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(_ context.Context, job *engine.Job[Index]) error {
		now := price.Load()
		begun <- struct{}{}
		<-changed
		fmt.Printf("%s costs %d\n", job.Args.Product, now)
		if now == 100 {
			stop()
		}
		return nil
	}))
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)
	ended := make(chan error, 1)
	go func() { ended <- worker.Run(ctx) }()

	price.Store(1)
	orExit(reindex(ctx, client.Inserter, "tea"))
	<-begun
	for price.Load() < 100 {
		price.Add(1)
		orExit(reindex(ctx, client.Inserter, "tea"))
	}
	close(changed)
	orExit(<-ended)
	// Output:
	// tea costs 1
	// tea costs 100
}
