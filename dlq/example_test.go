package dlq_test

import (
	"context"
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

// Three charges die during an outage of the bank, and are retried after it.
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
	groups, _, err := letters.Groups(ctx, dlq.Filter{Kind: "charge"})
	orExit(err)
	for _, g := range groups {
		fmt.Println(g.Count, "of", g.Kind, "died:", g.Error)
	}
	by := dlq.By{Actor: "ann", Reason: "the bank is back"}
	bulk, err := letters.Start(ctx, by, dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{Fingerprint: groups[0].Fingerprint}})
	orExit(err)
	bulk, err = letters.Run(ctx, bulk.ID, nil) // or leave it to the reapers
	orExit(err)
	fmt.Println(bulk.State, "with", bulk.Jobs, "jobs restored")
	// Output:
	// 3 of charge died: the bank is closed
	// done with 3 jobs restored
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
