// Package exampledb gives the example programs a database, so that they run without any setup. A real program has its own,
// and passes its URL to service.New.
package exampledb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/migrations"
)

// Main calls run with a context that a signal ends, and exits if it fails.
func Main(name string, run func(context.Context) error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		os.Exit(1)
	}
}

// With calls f with the database of COPPICE_DATABASE_URL, or else a private server, and the schema of COPPICE_SCHEMA, or
// else the default.
func With(ctx context.Context, f func(pool *pgxpool.Pool, schema string) error) error {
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
	return f(pool, cmp.Or(os.Getenv("COPPICE_SCHEMA"), migrations.DefaultSchema))
}

// WithTemporarySchema is like [With], but drops the given schema before and after the call.
func WithTemporarySchema(ctx context.Context, schema string, f func(pool *pgxpool.Pool) error) error {
	drop := `DROP SCHEMA IF EXISTS ` + pgx.Identifier{schema}.Sanitize() + ` CASCADE`
	return With(ctx, func(pool *pgxpool.Pool, _ string) error {
		if _, err := pool.Exec(ctx, drop); err != nil { // left by a run that was killed
			return err
		}
		err := f(pool)
		_, dropErr := pool.Exec(context.WithoutCancel(ctx), drop)
		return errors.Join(err, dropErr)
	})
}
