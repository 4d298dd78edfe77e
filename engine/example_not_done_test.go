package engine_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

func sendRefund(ctx context.Context, bank string, order int) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprint(bank, "/refunds/", order), nil)
	if err != nil {
		return engine.NotDone(err)
	}
	response, err := http.DefaultTransport.RoundTrip(request) // a client would follow a redirect, whose errors say nothing of the refund
	if errors.Is(err, syscall.ECONNREFUSED) {
		return engine.NotDone(err) // nothing was sent
	} else if err != nil {
		return err // the bank may have the request
	}
	defer func() { _ = response.Body.Close() }()
	switch response.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusTooManyRequests:
		return engine.NotDone(engine.RetryAfter(time.Minute, errors.New(response.Status)))
	}
	return errors.New(response.Status)
}

// A refund is tried again if the bank is down or busy. After any other error, it waits for an operator.
func ExampleNotDone() {
	defer databaseOfExample()()
	ctx, stop := context.WithCancel(context.Background())
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()

	bank := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadGateway)
	}))
	defer bank.Close()
	down := httptest.NewServer(nil)
	down.Close()

	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(ctx context.Context, job *engine.Job[OrderRefund]) error {
		fmt.Println("attempt", job.Attempt)
		if job.Attempt == 1 {
			return sendRefund(ctx, down.URL, job.Args.Order)
		}
		return sendRefund(ctx, bank.URL, job.Args.Order)
	}))
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{Backoff: &tree.Backoff{Base: time.Millisecond, Cap: time.Millisecond}})
	orExit(err)
	stopped := make(chan error)
	go func() { stopped <- worker.Run(ctx) }()

	receipt, err := client.Insert(ctx, tree.New(OrderRefund{Order: 8}, tree.Dedup("refund:8"), tree.OnceFor(90*24*time.Hour)))
	orExit(err)
	_, err = engine.Wait[engine.None](ctx, client, receipt.ID)
	var dead *engine.DeadError
	if errors.As(err, &dead) {
		fmt.Println(dead.Reason)
	}
	stop()
	orExit(<-stopped)
	// Output:
	// attempt 1
	// attempt 2
	// effect_in_flight
}
