// Command cmd imports the price lists in a folder every night, until it is interrupted.
//
//	go run ./examples/nightlyimport/cmd [-zone ZONE] [-listen ADDRESS] FOLDER # on a private PostgreSQL, or on COPPICE_DATABASE_URL
//
// It creates the tables nightlyimport_products and nightlyimport_staged, and the schedule nightly-import, and leaves them.
package main

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/engine/telemetry"
	"github.com/coppicehq/coppice/internal/tests/compat/testdata/0.6.0/programs/examples/internal/exampledb"
	"github.com/coppicehq/coppice/internal/tests/compat/testdata/0.6.0/programs/examples/nightlyimport"
)

func main() {
	zone := flag.String("zone", "UTC", "the time `zone` in which the import starts at 02:00")
	listen := flag.String("listen", "127.0.0.1:9464", "the `address` of /metrics and /health")
	flag.Parse()
	exampledb.Main("nightlyimport", func(ctx context.Context) error {
		if flag.NArg() != 1 {
			return errors.New("name one folder with CSV files, after any flags")
		}
		folder, err := filepath.Abs(flag.Arg(0))
		if err == nil {
			_, err = os.ReadDir(folder) // report a typo now, not at night
		}
		if err != nil {
			return err
		}
		return exampledb.With(ctx, func(pool *pgxpool.Pool, schema string) error { return run(ctx, pool, schema, folder, *zone, *listen) })
	})
}

func run(ctx context.Context, pool *pgxpool.Pool, schema, folder, zone, listen string) error {
	importer, handlers := &nightlyimport.Importer{Pool: pool, Logger: slog.Default()}, engine.NewRegistry()
	if err := errors.Join(importer.Prepare(ctx), importer.Register(handlers)); err != nil {
		return err
	}
	svc, err := service.New(service.Config{
		Pool: pool, Migrate: true, Handlers: handlers, Client: engine.ClientConfig{Schema: schema},
		Schedule: schedule.Config{Schedules: []schedule.Definition{importer.Schedule(folder, zone)}},
	})
	if err != nil {
		return err
	}
	tel, err := telemetry.New(svc.Client(), telemetry.Config{})
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", tel.MetricsHandler())
	mux.Handle("GET /health", tel.HealthHandler())
	return svc.Run(ctx, func(ctx context.Context) error {
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", listen)
		if err != nil {
			return err
		}
		importer.Logger.InfoContext(ctx, "waiting for the night", "folder", folder, "metrics", "http://"+listener.Addr().String()+"/metrics",
			"run_now", "coppice schedule trigger nightly-import")
		server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
		defer context.AfterFunc(ctx, func() { _ = server.Close() })()
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	})
}
