package service_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/engine/telemetry"
)

// Telemetry takes one call, and a task serves its metrics for as long as the service runs.
func Example_telemetry() {
	defer databaseOfExample()()
	svc, err := service.New(service.Config{URL: os.Getenv("COPPICE_DATABASE_URL"), Handlers: counting()})
	if err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}

	tel, err := telemetry.New(svc.Client(), telemetry.Config{})
	if err != nil {
		log.Fatal(err)
	}
	serve := func(ctx context.Context) error {
		server := &http.Server{Handler: tel.MetricsHandler(), ReadHeaderTimeout: time.Minute}
		failed := make(chan error, 1)
		go func() { failed <- server.Serve(listener) }()
		select {
		case err := <-failed:
			return err
		case <-ctx.Done():
			return server.Shutdown(context.WithoutCancel(ctx))
		}
	}

	scrape := func(ctx context.Context) error {
		if err := oneJob(svc)(ctx); err != nil {
			return err
		}
		if err := svc.Client().Close(ctx); err != nil { // which waits for hooks
			return err
		}
		response, err := http.Get("http://" + listener.Addr().String())
		if err != nil {
			return err
		}
		defer response.Body.Close() //nolint:errcheck // it was only read
		metrics, err := io.ReadAll(response.Body)
		fmt.Println("inserts are counted:", strings.Contains(string(metrics), "messaging_client_sent_messages_total"))
		return err
	}
	fmt.Println("stopped:", svc.Run(context.Background(), serve, scrape))
	// Output:
	// inserts are counted: true
	// stopped: <nil>
}
