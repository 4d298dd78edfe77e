// Command cmd sends mailings, simulates an outage of the mail server, and recovers from it step by step.
// It takes about five seconds.
//
//	go run ./examples/outage/cmd # on a private PostgreSQL, or on COPPICE_DATABASE_URL, in a temporary schema
package main

import (
	"context"
	"os"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/internal/tests/compat/testdata/0.6.0/programs/examples/internal/exampledb"
	"github.com/coppicehq/coppice/internal/tests/compat/testdata/0.6.0/programs/examples/outage"
)

// schema is dropped at the end.
const schema = "coppice_outage"

func main() {
	exampledb.Main("outage", func(ctx context.Context) error {
		return exampledb.WithTemporarySchema(ctx, schema, func(pool *pgxpool.Pool) error {
			return outage.Run(ctx, pool, schema, os.Stdout)
		})
	})
}
