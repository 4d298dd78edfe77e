package dlq_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
)

// Of three dead letters, one is retried, one is edited and retried, and the last is retried by a bulk operation.
func ExampleLetters_Retry() {
	defer testcheck.DatabaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	failCharges(ctx, client, Charge{"amex"}, Charge{"vsia"}, Charge{"visa"})

	letters := dlq.New(client.Store())
	entries, _, err := letters.List(ctx, dlq.Filter{Kind: "charge", Text: "closed"}, dlq.Page{})
	orExit(err)

	by := dlq.By{Actor: "ann", Reason: "the bank is back"} // for the audit log
	retried, err := letters.Retry(ctx, by, dlq.Options{}, entries[0].ID)
	orExit(err)
	fmt.Println(retried.Jobs, "restored,", len(retried.Refused), "refused")

	edit := dlq.Edit{Args: json.RawMessage(`{"Card": "visa"}`)}
	retried, err = letters.EditAndRetry(ctx, by, entries[1].ID, edit, dlq.Options{})
	orExit(err)
	fmt.Println(retried.Jobs, "edited and restored")

	bulk, err := letters.Start(ctx, by, dlq.BulkSpec{
		Kind:   dlq.BulkRetry,
		Filter: dlq.Filter{Kind: "charge"},
		Pace:   500,
		Canary: &dlq.Canary{Trees: 20, Within: 5 * time.Minute},
		Stop:   &dlq.BulkStop{Share: 0.2},
	})
	orExit(err)
	bulk, err = letters.Run(ctx, bulk.ID, nil) // or leave it to the reapers
	orExit(err)
	err = bulk.Err() // not nil if it stopped, or left work undone
	orExit(err)
	fmt.Println(bulk.State, "with", bulk.Jobs, "restored")
	// Output:
	// 1 restored, 0 refused
	// 1 edited and restored
	// done with 1 restored
}
