package dlq_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/tree"
)

type Charge struct{ Card string }

func (Charge) Kind() string { return "charge" }

// Three charges die during an outage of the bank. One is dismissed, and the others are retried.
func Example() {
	defer testcheck.DatabaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	failCharges(ctx, client, Charge{"amex"}, Charge{"visa"}, Charge{"visa"})

	letters := dlq.New(client.Store())
	found, err := letters.Causes(ctx, dlq.Filter{Kind: "charge"}, 10)
	orExit(err)
	for _, cause := range found.Causes { // largest first
		fmt.Println(cause.Count, "died:", cause.Headline)
	}
	outage := dlq.Filter{Kind: "charge", Causes: []string{found.Causes[0].ID}}

	stolen := dlq.Decision{Filter: dlq.Filter{Args: json.RawMessage(`{"Card": "amex"}`)}}
	decided, err := letters.Dismiss(ctx, dlq.By{Actor: "ann", Reason: "the card was stolen"}, stolen)
	orExit(err)
	fmt.Println(decided.Changed, "dismissed")

	by := dlq.By{Actor: "ann", Reason: "the bank is back"}
	bulk, err := letters.Start(ctx, by, dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: outage, Pace: 100})
	orExit(err)
	bulk, err = letters.Run(ctx, bulk.ID, nil) // or leave it to the reapers
	orExit(err)
	err = bulk.Err() // not nil if it stopped, or left work undone
	orExit(err)
	fmt.Println(bulk.State, "with", bulk.Jobs, "jobs restored")
	// Output:
	// 3 died: the bank is closed
	// 1 dismissed
	// done with 2 jobs restored
}

// failCharges inserts charges and runs a worker that fails them permanently.
func failCharges(ctx context.Context, client *engine.Client, charges ...Charge) {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(context.Context, *engine.Job[Charge]) (engine.None, error) {
		return engine.None{}, engine.Fatal(errors.New("the bank is closed"))
	})
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)
	orExit(worker.Start(ctx))
	for _, c := range charges {
		job, err := client.Insert(ctx, tree.New(c))
		orExit(err)
		_, err = engine.Wait[engine.None](ctx, client, job.ID)
		if dead := (*engine.DeadError)(nil); !errors.As(err, &dead) {
			log.Fatal(err)
		}
	}
	orExit(worker.Stop(ctx))
}

func orExit(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
