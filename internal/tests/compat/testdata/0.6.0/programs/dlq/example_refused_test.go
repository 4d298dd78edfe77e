package dlq_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/store"
)

// A retry that refuses an entry succeeds. Err makes the refusal an error.
func ExampleRefusedError() {
	defer testcheck.DatabaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	defer pool.Close()
	st, _ := store.New(pool, store.DefaultSchema)

	retried, err := dlq.New(st).Retry(ctx, dlq.By{Actor: "ann"}, dlq.Options{}, 4711)
	fmt.Println(errors.Join(err, retried.Err()))
	// Output: coppice: job 4711 is not in the dead-letter queue, and neither live nor in the history
}
