package engine_test

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

type Refund struct{ Cents int }

func (Refund) Kind() string { return "refund" }

type Approval struct{ Cents int }

// A refund waits for an approval, which may change the amount. No worker is occupied meanwhile.
func ExampleInserter_SendSignal() {
	defer databaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)

	handlers := engine.NewRegistry()
	engine.MustFinalize(handlers, func(ctx context.Context, job *engine.Job[Refund], kids *engine.Children) (int, error) {
		cents := job.Args.Cents
		for approval, err := range engine.Results[Approval](ctx, kids) { // none if the signal had no payload
			if err != nil {
				return 0, err
			}
			cents = approval.Value.Cents
		}
		return cents, nil
	})
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)
	orExit(worker.Start(ctx))

	step := tree.WaitFor("approve", 48*time.Hour, tree.Prompt("Refund $9.95?"))
	refund, err := client.Insert(ctx, tree.New(Refund{995}).Add(step))
	orExit(err)
	for range 2 {
		sent, err := client.SendSignal(ctx, refund.ID, engine.Delivery{Name: "approve", Payload: Approval{500}, Actor: "ada"})
		orExit(err)
		fmt.Println(sent.Status)
	}

	cents, err := engine.Wait[int](ctx, client, refund.ID)
	orExit(err)
	fmt.Println("refunded", cents)
	orExit(worker.Stop(ctx))
	// Output:
	// delivered
	// repeated
	// refunded 500
}
