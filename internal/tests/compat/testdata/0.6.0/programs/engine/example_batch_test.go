package engine_test

import (
	"context"
	"fmt"
	"os"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

type Embed struct{ Text string }

func (Embed) Kind() string { return "embed" }

type Vector []float32

// embedAll stands for a service that takes many texts in one request.
func embedAll(ctx context.Context, texts []string) (vectors []Vector, err error) {
	for _, text := range texts {
		vectors = append(vectors, Vector{float32(len(text))})
	}
	return vectors, ctx.Err()
}

func ExampleWorkBatch() {
	defer databaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)

	handlers := engine.NewRegistry()
	config := engine.BatchConfig{Size: 100, Calls: 4}
	engine.MustWorkBatch(handlers, config, func(ctx context.Context, jobs []*engine.Job[Embed]) (engine.BatchResults[Vector], error) {
		texts := make([]string, len(jobs))
		for i, job := range jobs {
			texts[i] = job.Args.Text
		}
		vectors, err := embedAll(ctx, texts)
		if err != nil {
			return nil, err // every job is retried, in smaller batches
		}
		results := engine.BatchResults[Vector]{}
		for i, job := range jobs {
			results[job.ID] = engine.BatchResult[Vector]{Value: vectors[i]}
		}
		return results, nil
	})
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{
		Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 800}},
	})
	orExit(err)
	orExit(worker.Start(ctx))

	receipts, err := client.InsertMany(ctx, tree.New(Embed{"oak"}), tree.New(Embed{"hazel"}))
	orExit(err)
	for _, receipt := range receipts {
		vector, err := engine.Wait[Vector](ctx, client, receipt.ID)
		orExit(err)
		fmt.Println(vector)
	}
	orExit(worker.Stop(ctx))
	// Output:
	// [3]
	// [5]
}
