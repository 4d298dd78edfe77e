package engine_test

import (
	"context"
	"fmt"
	"log"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// The queue "reports" has one slot, so its jobs run strictly by priority.
func ExampleNewWorker() {
	ran := make(chan string, 2)
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(_ context.Context, job *engine.Job[Report]) error {
		ran <- job.Args.Title
		return nil
	}))
	client, stop := workerOfExample(handlers)
	defer stop()
	ctx := context.Background()

	_, err := client.InsertMany(ctx,
		tree.New(Report{"routine"}, tree.Queue("reports")),
		tree.New(Report{"urgent"}, tree.Queue("reports"), tree.Priority(-1))) // starts first
	if err != nil {
		log.Fatal(err)
	}
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{
		Queues: map[string]engine.QueueConfig{"mail": {MaxRunning: 50}, "reports": {MaxRunning: 1}},
	})
	if err != nil {
		log.Fatal(err)
	}
	err = worker.Start(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(<-ran, <-ran, worker.Stop(ctx))
	// Output: urgent routine <nil>
}

func Example_groups() {
	ran := make(chan int, 2)
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(_ context.Context, job *engine.Job[Deposit]) error {
		ran <- job.Args.Cents
		return nil
	}))
	client, stop := workerOfExample(handlers)
	defer stop()
	ctx := context.Background()

	account := tree.Group("account:42")
	_, err := client.InsertMany(ctx, tree.New(Deposit{500}, account), tree.New(Deposit{-200}, account))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(<-ran, <-ran)
	// Output: 500 -200
}

// At most five jobs with the key run at a time, and at most 20 start per second.
func Example_limits() {
	handlers := greetHandlers()
	client, stop := workerOfExample(handlers)
	defer stop()
	ctx := context.Background()

	job := tree.New(Greet{"Ada"}, tree.Limit("smtp"))
	err := client.Store().SetLimit(ctx, "smtp", store.Limit{MaxRunning: 5, Rate: 20}, store.By{Actor: "ann"})
	if err != nil {
		log.Fatal(err)
	}
	receipt, err := client.Insert(ctx, job)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(engine.Wait[string](ctx, client, receipt.ID))
	// Output: Hello, Ada <nil>
}

// Each recipient has a circuit of its own.
func ExampleCircuitKey() {
	deliver := func(_ context.Context, job *engine.Job[Letter]) (string, error) { return "sent to " + job.Args.To, nil }
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, deliver, engine.Circuit(engine.CircuitConfig{}),
		engine.CircuitKey(func(job *engine.Job[Letter]) string { return job.Args.To }))
	fmt.Println(resultOfExample[string](handlers, tree.New(Letter{To: "example.org"})))
	// Output: sent to example.org
}
