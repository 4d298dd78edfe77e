// Program dbos is DBOS Transact for Go under measurement: a job is a workflow on a queue, and a parent a workflow that
// starts its children and waits for their results.
package main

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/dbos-inc/dbos-transact-golang/dbos"

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/bench/wire"
)

const (
	queue = "bench"
	poll  = 5 * time.Millisecond
	// producers is how many goroutines insert a batch: there is no call for one.
	producers = 25
	stopTime  = 10 * time.Second
)

func main() {
	drive.Main(drive.Program{Module: "github.com/dbos-inc/dbos-transact-golang", Variants: []drive.Variant{{
		Variant: wire.Variant{
			Name:     "dbos",
			Settings: fmt.Sprintf("a queue without limits that is polled every %v; parents start their children when they run", poll),
			Can:      map[string]int{wire.Flat: 2_400, wire.Trees: 500, wire.Steady: 1_000, wire.Latency: 1_000},
		},
		Open: open,
	}}})
}

type system struct {
	env    drive.Env
	client dbos.Client
}

func open(ctx context.Context, env drive.Env) (drive.System, error) {
	s := &system{env: env}
	// The first context creates the tables.
	worker, err := s.context(ctx)
	if err != nil {
		return nil, err
	}
	if err := dbos.Shutdown(worker, stopTime); err != nil {
		return nil, err
	}
	s.client, err = dbos.NewClient(ctx, dbos.ClientConfig{SystemDBPool: env.Pool, Logger: slog.New(slog.DiscardHandler)})
	return s, err
}

func (s *system) context(ctx context.Context) (dbos.Context, error) {
	return dbos.NewContext(ctx, dbos.Config{AppName: "bench", SystemDBPool: s.env.Pool, Logger: slog.New(slog.DiscardHandler)})
}

// parent is the input of a job with children.
type parent struct{ Node drive.Node }

func (s *system) Insert(ctx context.Context, from, to int) error {
	return drive.InsertEach(ctx, s, producers, from, to)
}

func (s *system) InsertOne(_ context.Context, n int) error {
	_, err := dbos.Enqueue[int](s.client, queue, "leaf", n)
	return err
}

func (s *system) InsertTrees(_ context.Context, roots []drive.Node) error {
	for _, root := range roots {
		if _, err := dbos.Enqueue[int](s.client, queue, "branch", parent{root}); err != nil {
			return err
		}
	}
	return nil
}

func (s *system) Work(ctx context.Context, h drive.Handler) (func(context.Context) error, error) {
	worker, err := s.context(ctx)
	if err != nil {
		return nil, err
	}
	jobs, err := dbos.RegisterQueue(worker, queue, dbos.WithQueueBasePollingInterval(poll))
	if err != nil {
		return nil, err
	}
	leaf := func(_ dbos.Context, n int) (int, error) { return 1, h.Run(n) }
	var branch dbos.Workflow[parent, int]
	branch = func(ctx dbos.Context, p parent) (int, error) {
		handles := make([]dbos.WorkflowHandle[int], len(p.Node.Children))
		for i, child := range p.Node.Children {
			var err error
			if len(child.Children) > 0 {
				handles[i], err = dbos.RunWorkflow(ctx, branch, parent{child}, dbos.WithQueue(jobs))
			} else {
				handles[i], err = dbos.RunWorkflow(ctx, leaf, child.N, dbos.WithQueue(jobs))
			}
			if err != nil {
				return 0, err
			}
		}
		sum := 0
		for _, handle := range handles {
			size, err := handle.GetResult()
			if err != nil {
				return 0, err
			}
			sum += size
		}
		return 1 + sum, h.Gather(p.Node.N, len(handles), sum)
	}
	dbos.RegisterWorkflow(worker, leaf, dbos.WithWorkflowName("leaf"))
	dbos.RegisterWorkflow(worker, branch, dbos.WithWorkflowName("branch"))
	if err := dbos.Launch(worker); err != nil {
		return nil, err
	}
	return func(context.Context) error { return dbos.Shutdown(worker, stopTime) }, nil
}

func (s *system) Busy(ctx context.Context) (busy bool, err error) {
	err = s.env.Pool.QueryRow(ctx, `SELECT EXISTS (SELECT FROM dbos.workflow_status
		WHERE status IN ('ENQUEUED', 'PENDING', 'DELAYED'))`).Scan(&busy)
	return busy, err
}

func (s *system) Close() { _ = dbos.Shutdown(s.client, stopTime) }
