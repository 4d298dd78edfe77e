// Command cmd sends mailings, has the mail server go down and come back, and does what one does then, step
// by step. It takes some five seconds.
//
//	go run ./examples/outage/cmd # on a private PostgreSQL, or on COPPICE_DATABASE_URL, in a schema of its own
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/examples/outage"
	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/migrations"
)

// schema is dropped at the end.
const schema = "coppice_outage"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "outage:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out io.Writer) (err error) {
	url := os.Getenv("COPPICE_DATABASE_URL")
	if url == "" {
		server, err := pglocal.Start(ctx, pglocal.Options{})
		if err != nil {
			return err
		}
		defer server.Close(context.WithoutCancel(ctx)) //nolint:errcheck // the next program adopts a server that did not stop
		url = server.URL()
	}
	pool, err := pgxpool.New(ctx, url)
	if err != nil {
		return err
	}
	defer pool.Close()
	if _, err := pool.Exec(ctx, `DROP SCHEMA IF EXISTS `+schema+` CASCADE`); err != nil { // of a run that was killed
		return err
	}
	defer func() {
		_, dropped := pool.Exec(context.WithoutCancel(ctx), `DROP SCHEMA IF EXISTS `+schema+` CASCADE`)
		err = errors.Join(err, dropped)
	}()
	m, err := migrations.ForPool(pool, schema)
	if err != nil {
		return err
	}
	if _, err := m.Up(ctx); err != nil {
		return err
	}
	return outage.Run(ctx, pool, schema, out)
}
