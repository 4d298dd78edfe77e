package engine_test

import (
	"context"
	"fmt"
	"os"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// Level is a job of a binary tree that is discovered as it runs.
type Level struct {
	Path  string
	Below int
}

func (Level) Kind() string { return "level" }

// A tree with a limit on its running jobs finishes one branch before it opens the next.
func Example_maxRunning() {
	defer databaseOfExample()()
	ctx, stop := context.WithCancel(context.Background())
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()

	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(_ context.Context, job *engine.Job[Level]) error {
		path, below := job.Args.Path, job.Args.Below
		fmt.Print(path, " ")
		if below == 0 {
			return nil
		}
		return engine.FanOut(tree.New(Level{path + "a", below - 1}), tree.New(Level{path + "b", below - 1}))
	}))
	engine.MustFinalize(handlers, engine.NoResultFinalizer(func(_ context.Context, job *engine.Job[Level], _ *engine.Children) error {
		if job.ParentID == 0 {
			stop()
		}
		return nil
	}))

	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	receipt, err := client.Insert(ctx, tree.New(Level{Below: 3}, tree.MaxRunning(1)))
	orExit(err)
	fmt.Printf("tree %d:", receipt.ID)
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)
	orExit(worker.Run(ctx))
	// Output: tree 1: a aa aaa aab ab aba abb b ba baa bab bb bba bbb
}
