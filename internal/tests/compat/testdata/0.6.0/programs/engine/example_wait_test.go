package engine_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

type Price struct{ Of string }

func (Price) Kind() string { return "price" }

// A request waits for its job for a limited time, and then responds that the job is still running.
func ExampleWait() {
	defer databaseOfExample()()
	ctx, stop := context.WithCancel(context.Background())
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()

	appraised := make(chan struct{})
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[Price]) (int, error) {
		switch job.Args.Of {
		case "love":
			return 0, engine.Fatal(errors.New("not for sale"))
		case "castle":
			<-appraised
		}
		return 3, nil
	})
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)
	ended := make(chan error, 1)
	go func() { ended <- worker.Run(ctx) }()

	request := func(of string, timeout time.Duration) {
		receipt, err := client.Insert(ctx, tree.New(Price{of}))
		orExit(err)
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		price, err := engine.Wait[int](ctx, client, receipt.ID)
		var dead *engine.DeadError
		switch {
		case errors.Is(err, context.DeadlineExceeded):
			fmt.Printf("202 %s: ask again later\n", of) // Wait takes the id at any time, in any process
		case errors.As(err, &dead):
			fmt.Printf("500 %s: %s\n", of, dead.Text)
		default:
			orExit(err)
			fmt.Printf("200 %s: %d\n", of, price)
		}
	}
	request("tea", time.Minute)
	request("love", time.Minute)
	request("castle", 100*time.Millisecond)

	close(appraised)
	stop()
	orExit(<-ended)
	// Output:
	// 200 tea: 3
	// 500 love: not for sale
	// 202 castle: ask again later
}
