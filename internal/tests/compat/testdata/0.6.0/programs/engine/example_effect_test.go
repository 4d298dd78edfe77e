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

type Purchase struct{ Cents int }

func (Purchase) Kind() string { return "purchase" }

// A card is charged once, however often the job is attempted: the next attempt gets the receipt of the first. If an
// attempt ended during the charge, the job would become a dead letter for an operator to check.
func ExampleEffect() {
	defer databaseOfExample()()
	ctx, stop := context.WithCancel(context.Background())
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()

	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[Purchase]) (string, error) {
		receipt, err := engine.Effect(ctx, engine.Once, "charge card", func(context.Context) (string, error) {
			fmt.Printf("charging %d cents\n", job.Args.Cents)
			return "ch_81", nil
		})
		if err != nil {
			return "", err
		}
		if job.Attempt == 1 {
			return "", errors.New("the warehouse does not respond")
		}
		fmt.Printf("attempt %d: shipped, paid with %s\n", job.Attempt, receipt)
		stop()
		return receipt, nil
	}, engine.HandlerBackoff(tree.Backoff{Base: time.Millisecond, Factor: 1, Cap: time.Millisecond}))

	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	_, err = client.Insert(ctx, tree.New(Purchase{995}))
	orExit(err)
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)
	orExit(worker.Run(ctx))
	// Output:
	// charging 995 cents
	// attempt 2: shipped, paid with ch_81
}
