// Program gue is gue under measurement.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/vgarvardt/gue/v5"
	"github.com/vgarvardt/gue/v5/adapter/pgxv5"

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/bench/wire"
)

const (
	module = "github.com/vgarvardt/gue/v5"
	queue  = "bench"
	job    = "noop"
	// workers is how many jobs run at once. Each holds a connection while it does, and inserts need some too.
	workers = 20
	poll    = 20 * time.Millisecond
)

func main() {
	drive.Main(drive.Program{Module: module, Variants: []drive.Variant{{
		Variant: wire.Variant{
			Name:     "gue",
			Settings: fmt.Sprintf("%d workers, each with a transaction of its own; polling every %v, in order of run_at", workers, poll),
			Can:      map[string]int{wire.Flat: 5_000, wire.Steady: 2_500, wire.Latency: 1_000},
		},
		Open: open,
	}}})
}

type system struct {
	env    drive.Env
	client *gue.Client
}

func open(ctx context.Context, env drive.Env) (drive.System, error) {
	// Its schema is an SQL file in its module.
	folder, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", module).Output()
	if err != nil {
		return nil, fmt.Errorf("find the tables of gue: %w", err)
	}
	tables, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(folder)), "migrations", "schema.sql"))
	if err != nil {
		return nil, err
	}
	if _, err := env.Pool.Exec(ctx, string(tables)); err != nil {
		return nil, err
	}
	client, err := gue.NewClient(pgxv5.NewConnPool(env.Pool))
	return &system{env, client}, err
}

func (s *system) job(n int) *gue.Job {
	return &gue.Job{Type: job, Queue: queue, Args: fmt.Appendf(nil, `{"n":%d}`, n)}
}

func (s *system) Insert(ctx context.Context, from, to int) error {
	jobs := make([]*gue.Job, 0, to-from)
	for n := from; n < to; n++ {
		jobs = append(jobs, s.job(n))
	}
	return s.client.EnqueueBatch(ctx, jobs)
}

func (s *system) InsertOne(ctx context.Context, n int) error { return s.client.Enqueue(ctx, s.job(n)) }

func (s *system) Work(ctx context.Context, h drive.Handler) (func(context.Context) error, error) {
	handlers := gue.WorkMap{job: func(_ context.Context, j *gue.Job) error {
		var args struct{ N int }
		if err := json.Unmarshal(j.Args, &args); err != nil {
			return err
		}
		return h.Run(args.N)
	}}
	// The default strategy orders by priority, which gue's index does not, so each fetch would sort the backlog.
	pool, err := gue.NewWorkerPool(s.client, handlers, workers, gue.WithPoolQueue(queue), gue.WithPoolPollInterval(poll),
		gue.WithPoolPollStrategy(gue.RunAtPollStrategy))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- pool.Run(ctx) }()
	return func(context.Context) error {
		cancel()
		return <-ended
	}, nil
}

func (s *system) Busy(ctx context.Context) (busy bool, err error) {
	err = s.env.Pool.QueryRow(ctx, "SELECT EXISTS (SELECT FROM gue_jobs)").Scan(&busy)
	return busy, err
}

func (s *system) Close() {}
