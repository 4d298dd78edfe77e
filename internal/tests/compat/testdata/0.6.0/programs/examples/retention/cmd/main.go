// Command cmd sends letters, sets how long dead letters and finished jobs are kept, runs a reaper, and prints
// what it purged and what it kept. It takes about ten seconds.
//
//	go run ./examples/retention/cmd # on a private PostgreSQL, or on COPPICE_DATABASE_URL, in a temporary schema
package main

import (
	"context"
	"os"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/internal/tests/compat/testdata/0.6.0/programs/examples/internal/exampledb"
	"github.com/coppicehq/coppice/internal/tests/compat/testdata/0.6.0/programs/examples/retention"
)

// schema is dropped at the end.
const schema = "coppice_retention"

func main() {
	exampledb.Main("retention", func(ctx context.Context) error {
		return exampledb.WithTemporarySchema(ctx, schema, func(pool *pgxpool.Pool) error {
			return retention.Run(ctx, pool, schema, os.Stdout)
		})
	})
}
