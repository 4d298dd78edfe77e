package cli

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/internal/external"
	"github.com/coppicehq/coppice/internal/workconfig"
)

func (a *App) workCommand() *cobra.Command {
	var path string
	cmd := &cobra.Command{
		Use:     "work",
		Short:   "Run jobs with programs or webhooks",
		Long:    `Run jobs with programs or webhooks.`,
		Example: `  coppice work --config coppice.yaml`,
		Args:    operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			config, err := workconfig.Load(path, a.Env)
			if err != nil {
				return usage(cmd, "%v", err)
			}
			return a.work(cmd.Context(), config)
		},
	}
	cmd.Flags().StringVar(&path, "config", "", "YAML or JSON file that says how each kind runs")
	return cmd
}

func (a *App) work(ctx context.Context, config *workconfig.Config) error {
	handlers := engine.NewRegistry()
	for _, kind := range config.Kinds {
		if kind.Webhook == nil {
			return fmt.Errorf("kind %q: this version cannot run commands", kind.Name)
		}
		if err := external.Register(handlers, kind.Name, kind.Webhook, kind.Options()...); err != nil {
			return err
		}
	}
	db, err := a.connect(ctx, true)
	if err != nil {
		return err
	}
	if db.codec, err = a.codec(); err != nil {
		return err
	}
	if _, err := db.store(ctx); err != nil {
		return err
	}
	worker := engine.WorkerConfig{Queues: map[string]engine.QueueConfig{}, Timeout: config.Timeout, Lease: config.Lease}
	for name, concurrency := range config.Queues {
		worker.Queues[name] = engine.QueueConfig{MaxRunning: cmp.Or(concurrency, config.Concurrency)}
	}
	svc, err := service.New(service.Config{
		Pool: db.pool, Handlers: handlers, Worker: worker,
		Client: engine.ClientConfig{Schema: db.schema, Codec: db.codec, Logger: slog.New(slog.NewTextHandler(a.Err, nil))},
	})
	if err != nil {
		return err
	}
	return svc.Run(ctx)
}
