//go:build unix

package chaos_test

import (
	"context"
	"log/slog"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/tree"
)

// hostProcess is the main function of a worker host: a worker, a reaper, and a scheduler that inserts a tree every second.
// The worker also serves a queue named after the host. It practically never polls, so it depends on notifications.
func hostProcess(ctx context.Context, url string) error {
	j, err := openJournal(os.Getenv(journalEnv))
	if err != nil {
		return err
	}
	lease, err := time.ParseDuration(os.Getenv(leaseEnv))
	if err != nil {
		return err
	}
	name, log := os.Getenv(hostEnv), slog.NewTextHandler(os.Stderr, nil)
	config := service.Config{
		URL: url, Handlers: newRegistry(), Client: engine.ClientConfig{Logger: slog.New(log)},
		Worker: engine.WorkerConfig{
			Name: name, Lease: lease, PollInterval: time.Hour,
			Queues:     map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: 8}, name: {MaxRunning: 2}},
			Middleware: []engine.Middleware{j.recordRuns}, Logger: slog.New(settleLog{log, j}),
		},
		Schedule: schedule.Config{Schedules: []schedule.Definition{{
			Name: "second", Cron: "* * * * * *", Missed: schedule.MissedAll, Overlap: schedule.OverlapAllow,
			Job: tree.New(sum{}, withRetries(tree.Meta("leaves", "1"))...).Add(tree.New(leaf{}, withRetries()...)),
		}}},
	}
	if os.Getenv(ownPoolEnv) != "" {
		if config.Pool, err = pgxpool.New(ctx, url); err != nil {
			return err
		}
		config.URL = ""
	}
	s, err := service.New(config)
	if err != nil {
		return err
	}
	return s.Run(ctx)
}
