package engine_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

type Letter struct{ To string }

func (Letter) Kind() string { return "letter" }

// A mail server is down. After three failures the circuit opens, and 100 letters wait instead of using up their
// attempts. When the server is back, all are sent.
func ExampleCircuit() {
	defer databaseOfExample()()
	ctx, stop := context.WithCancel(context.Background())
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()

	handlers := engine.NewRegistry()
	var failed, sent atomic.Int32
	engine.MustWork(handlers, engine.NoResult(func(context.Context, *engine.Job[Letter]) error {
		if failed.Load() < 3 {
			failed.Add(1)
			return errors.New("smtp: connection refused")
		}
		if sent.Add(1) == 100 {
			stop()
		}
		return nil
	}), engine.Circuit(engine.CircuitConfig{Failures: 3, Cooldown: 100 * time.Millisecond}),
		engine.HandlerBackoff(tree.Backoff{Base: 50 * time.Millisecond, Factor: 1, Cap: 50 * time.Millisecond}))

	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	letters := make([]*tree.Node, 100)
	for i := range letters {
		letters[i] = tree.New(Letter{To: fmt.Sprint(i)}, tree.MaxAttempts(3))
	}
	_, err = client.InsertMany(ctx, letters...)
	orExit(err)
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{
		Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 1}},
	})
	orExit(err)
	orExit(worker.Run(ctx))
	fmt.Printf("%d attempts failed, %d letters were sent\n", failed.Load(), sent.Load())
	// Output:
	// 3 attempts failed, 100 letters were sent
}
