package engine_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

func greetHandlers() *engine.Registry {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[Greet]) (string, error) {
		return "Hello, " + job.Args.Name, nil
	})
	return handlers
}

func ExampleInserter_Insert() {
	handlers := greetHandlers()
	client, stop := workerOfExample(handlers)
	defer stop()
	ctx := context.Background()

	receipt, err := client.Insert(ctx, tree.New(Greet{"Ada"}, tree.Priority(-1), tree.Tags("signup")))
	if err != nil {
		log.Fatal(err)
	}
	greeting, err := engine.Wait[string](ctx, client, receipt.ID)
	fmt.Println(greeting, err)
	// Output: Hello, Ada <nil>
}

// The second insert finds the key held, and returns the first job.
func Example_dedup() {
	handlers := greetHandlers()
	client, stop := workerOfExample(handlers)
	defer stop()
	ctx := context.Background()

	for range 2 {
		receipt, err := client.Insert(ctx, tree.New(Greet{"Ada"}, tree.Dedup("greet:ada"), tree.Delay(time.Hour)))
		fmt.Println(receipt.ID, receipt.Duplicate, err)
	}
	// Output:
	// 1 false <nil>
	// 1 true <nil>
}

func Example_retries() {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[Greet]) (int, error) {
		if job.Attempt < 3 {
			return 0, errors.New("connection refused")
		}
		return job.Attempt, nil
	})
	job := tree.New(Greet{"Ada"},
		tree.MaxAttempts(5), tree.Timeout(time.Minute), tree.MaxAge(time.Hour),
		tree.WithBackoff(tree.Backoff{Base: 10 * time.Millisecond, Cap: time.Minute}))
	fmt.Println("completed at attempt", resultOfExample[int](handlers, job))
	// Output: completed at attempt 3
}

// Each attempt continues where the previous one stopped.
func ExampleJobInfo_SetProgress() {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[Report]) (int, error) {
		const pages = 3
		export := func(page int) error {
			if page == 2 && job.Attempt == 1 {
				return engine.RetryAfter(time.Millisecond, errors.New("disk full"))
			}
			fmt.Printf("attempt %d: page %d\n", job.Attempt, page)
			return nil
		}
		var page int
		_, err := job.Checkpoint(&page)
		for ; err == nil && page < pages; page++ {
			if err = export(page); err == nil {
				err = job.SetProgress(ctx, float64(page+1)/float64(pages), page+1)
			}
		}
		return page, err
	})
	resultOfExample[int](handlers, tree.New(Report{}))
	// Output:
	// attempt 1: page 0
	// attempt 1: page 1
	// attempt 2: page 2
}

func ExampleGuard() {
	unsubscribed := map[string]bool{"Ada": true}
	guard := engine.Guard(func(_ context.Context, job *engine.Job[Greet]) (string, error) {
		if unsubscribed[job.Args.Name] {
			return "unsubscribed", nil
		}
		return "", nil
	})
	handlers := engine.NewRegistry()
	greet := func(_ context.Context, job *engine.Job[Greet]) (engine.None, error) {
		fmt.Println("Hello,", job.Args.Name)
		return engine.None{}, nil
	}
	engine.MustWork(handlers, greet, guard)
	engine.MustFinalize(handlers, func(_ context.Context, _ *engine.Job[Report], kids *engine.Children) (string, error) {
		return fmt.Sprint(kids.Completed, " completed"), nil
	})
	fmt.Println(resultOfExample[string](handlers, tree.New(Report{}).Add(tree.New(Greet{"Ada"}), tree.New(Greet{"Bob"}))))
	// Output:
	// Hello, Bob
	// 2 completed
}

func ExampleClient_Hold() {
	handlers := greetHandlers()
	client, stop := workerOfExample(handlers)
	defer stop()
	ctx := context.Background()

	receipt, err := client.Insert(ctx, tree.New(Greet{"Ada"}, tree.Delay(time.Hour)))
	if err != nil {
		log.Fatal(err)
	}
	_, err = client.Hold(ctx, receipt.ID, engine.ScopeTree, engine.By{Actor: "ann"})
	if err != nil {
		log.Fatal(err)
	}
	explanation, err := client.Store().Explain(ctx, receipt.ID)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(explanation.Reasons[0].Because)
	// Output: held
}
