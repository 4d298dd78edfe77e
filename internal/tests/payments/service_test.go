//go:build unix

package payments_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/tree"
)

// With these variables, the test's program runs as the service.
const (
	databaseEnv = "COPPICE_PAYMENTS_DATABASE"
	bankEnv     = "COPPICE_PAYMENTS_BANK"
)

func TestMain(m *testing.M) {
	if url := os.Getenv(databaseEnv); url != "" {
		fmt.Fprintln(os.Stderr, runService(url))
		os.Exit(1)
	}
	os.Exit(m.Run())
}

type payment struct{ Order, Shop int }

func (payment) Kind() string { return "payment" }

// newPayment returns a job with attempts to spare, so that only OnceFor keeps it from running again after a kill.
func newPayment(order int) *tree.Node {
	return tree.New(payment{order, order % shops}, tree.DedupByArgs(), tree.OnceFor(24*time.Hour), tree.MaxAttempts(100))
}

func runService(url string) error {
	const slots = 8
	http.DefaultTransport.(*http.Transport).MaxIdleConnsPerHost = slots
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(pay))
	svc, err := service.New(service.Config{URL: url, Handlers: handlers, Worker: engine.WorkerConfig{
		Lease: 3 * time.Second, Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: slots}},
		Backoff: &tree.Backoff{Base: time.Millisecond, Cap: time.Millisecond},
	}})
	if err != nil {
		return err
	}
	return svc.Run(context.Background())
}

// pay knows that this bank has not paid if it answers with an error.
func pay(_ context.Context, job *engine.Job[payment]) error {
	response, err := http.Post(os.Getenv(bankEnv)+fmt.Sprintf(pathFormat, os.Getpid(), job.Args.Order), "", nil)
	if err != nil {
		return err
	}
	_ = response.Body.Close() // it is empty
	if response.StatusCode != http.StatusOK {
		return engine.NotDone(engine.Fatal(errors.New(response.Status)))
	}
	return nil
}

// supervise keeps two processes of the service running until the test ends.
func supervise(t *testing.T, database string, b *bank) {
	t.Helper()
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for range 2 {
		running.Go(func() {
			for {
				cmd := exec.CommandContext(t.Context(), os.Args[0])
				cmd.Env = append(os.Environ(), databaseEnv+"="+database, bankEnv+"="+b.url)
				out, err := cmd.CombinedOutput()
				assert.NotContains(t, string(out), "DATA RACE")
				if t.Context().Err() != nil || !assert.EqualError(t, err, "signal: killed", "%s", out) {
					return
				}
			}
		})
	}
}
