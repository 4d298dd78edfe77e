//go:build unix

package paging_test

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

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

// With these variables, the test's program runs as the service.
const (
	databaseEnv = "COPPICE_PAGING_DATABASE"
	providerEnv = "COPPICE_PAGING_PROVIDER"
)

const pageSize = 100

func TestMain(m *testing.M) {
	if url := os.Getenv(databaseEnv); url != "" {
		fmt.Fprintln(os.Stderr, runService(url))
		os.Exit(1)
	}
	testdb.Main(m)
}

type campaign struct{ ID int }

func (campaign) Kind() string { return "campaign" }

type mail struct{ Row int }

func (mail) Kind() string { return "mail" }

// newJob returns a job that no number of kills in this test can make a dead letter.
func newJob(args tree.Args) *tree.Node { return tree.New(args, tree.MaxAttempts(100)) }

func runService(url string) error {
	const slots = 20
	http.DefaultTransport.(*http.Transport).MaxIdleConnsPerHost = slots
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[campaign]) (int, error) { return 0, nextPage(ctx, job) })
	engine.MustFinalize(handlers, func(ctx context.Context, job *engine.Job[campaign], kids *engine.Children) (int, error) {
		return kids.Completed, nextPage(ctx, job)
	})
	engine.MustWork(handlers, engine.NoResult(func(_ context.Context, job *engine.Job[mail]) error {
		return call(atMail, job.Args.Row, job.ID)
	}))
	registerInvoices(handlers)
	registerStatements(handlers)
	svc, err := service.New(service.Config{URL: url, Handlers: handlers, Worker: engine.WorkerConfig{
		Lease: 3 * time.Second, Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: slots}, singlesQueue: {MaxRunning: slots}},
		Backoff: &tree.Backoff{Base: time.Millisecond, Cap: time.Millisecond},
	}})
	if err != nil {
		return err
	}
	return svc.Run(context.Background())
}

// nextPage marks a page of rows as queued. The children have no keys, so only the transaction prevents a second job for a row.
func nextPage(ctx context.Context, job *engine.Job[campaign]) error {
	reach := func(p point) error { return call(p, 0, job.ID) }
	err := pgx.BeginFunc(ctx, job.Client().Store().Pool(), func(tx pgx.Tx) error {
		rows, _ := tx.Query(ctx, `UPDATE recipients SET queued = true WHERE id = ANY (ARRAY(
			SELECT id FROM recipients WHERE campaign = $1 AND NOT queued ORDER BY id LIMIT $2 FOR UPDATE)) RETURNING id`, job.Args.ID, pageSize)
		ids, err := pgx.CollectRows(rows, pgx.RowTo[int])
		if err != nil || len(ids) == 0 {
			return err
		}
		var children []*tree.Node
		for _, id := range ids {
			children = append(children, newJob(mail{id}))
		}
		return errors.Join(reach(afterMarking), engine.FanOutTx(ctx, tx, children...), reach(afterFanOut))
	})
	return errors.Join(err, reach(afterCommit))
}

// call tells the provider that the process has reached a point, where it may be killed.
func call(at point, row int, job tree.ID) error {
	response, err := http.Get(fmt.Sprintf("%s/"+pathFormat, os.Getenv(providerEnv), at, os.Getpid(), row, job))
	if err != nil {
		return err
	}
	if err := response.Body.Close(); err != nil || response.StatusCode == http.StatusOK {
		return err
	}
	return engine.Fatal(errors.New(response.Status))
}

// supervise keeps two processes of the service running until the test ends.
func supervise(t *testing.T, database, provider string) {
	t.Helper()
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for range 2 {
		running.Go(func() {
			for {
				cmd := exec.CommandContext(t.Context(), os.Args[0])
				cmd.Env = append(os.Environ(), databaseEnv+"="+database, providerEnv+"="+provider)
				out, err := cmd.CombinedOutput()
				assert.NotContains(t, string(out), "DATA RACE")
				if t.Context().Err() != nil || !assert.EqualError(t, err, "signal: killed", "%s", out) {
					return
				}
			}
		})
	}
}
