package telemetry_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/telemetry"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/tree"
)

type Welcome struct{ To string }

func (Welcome) Kind() string { return "welcome" }

// A program serves Prometheus metrics.
func Example() {
	client, stop := connect()
	defer stop()
	mux := http.NewServeMux()

	tel, err := telemetry.New(client, telemetry.Config{})
	if err != nil {
		log.Fatal(err)
	}
	mux.Handle("/metrics", tel.MetricsHandler())

	sendWelcome(client)
	page := httptest.NewRecorder()
	mux.ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for line := range strings.Lines(page.Body.String()) {
		if strings.HasPrefix(line, "coppice_attempts_total") && strings.Contains(line, "completed") {
			fmt.Print(line)
		}
	}
	// Output:
	// coppice_attempts_total{kind="welcome",outcome="completed",queue="default",schema="coppice"} 1
}

// An attempt's span links to the insert.
func Example_traces() {
	client, stop := connect()
	defer stop()
	spans := tracetest.NewSpanRecorder() // a real program has an exporter
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))

	_, err := telemetry.New(client, telemetry.Config{TracerProvider: provider})
	orExit(err)

	sendWelcome(client)
	for _, span := range spans.Started() {
		fmt.Printf("%s: %s with %d links\n", span.Name(), span.SpanKind(), len(span.Links()))
	}
	// Output:
	// send default: producer with 0 links
	// process default: consumer with 1 links
}

func ExampleTelemetry_Health() {
	client, stop := connect()
	defer stop()
	ctx, mux := context.Background(), http.NewServeMux()

	tel, err := telemetry.New(client, telemetry.Config{DegradedLag: 30 * time.Second, UnhealthyLag: 5 * time.Minute})
	orExit(err)
	mux.Handle("/health", tel.HealthHandler())

	_, err = client.Insert(ctx, tree.New(Welcome{"ann@example.com"}, tree.Delay(time.Hour)))
	orExit(err)
	health := tel.Health(ctx)
	fmt.Println(health.Status, health.Lag) // a job does not count until it is due
	// Output: healthy 0s
}

func connect() (client *engine.Client, stop func()) {
	drop := testcheck.DatabaseOfExample()
	pool, err := pgxpool.New(context.Background(), os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	client, err = engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	return client, func() {
		orExit(client.Close(context.Background()))
		pool.Close()
		drop()
	}
}

// sendWelcome inserts a job and runs it.
func sendWelcome(client *engine.Client) {
	ctx, handlers := context.Background(), engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(context.Context, *engine.Job[Welcome]) error { return nil }))
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)
	orExit(worker.Start(ctx))
	job, err := client.Insert(ctx, tree.New(Welcome{"ann@example.com"}))
	orExit(err)
	_, err = engine.Wait[engine.None](ctx, client, job.ID)
	orExit(err)
	orExit(worker.Stop(ctx))
}

func orExit(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
