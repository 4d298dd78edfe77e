package democmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/servecmd"
	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/internal/demo/nightly"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/reaper"
)

const (
	shopConnections = 10              // for the shop's worker, reaper and inserts; the API has its own pool
	shopInterval    = 2 * time.Second // between routine trees
	dropTimeout     = 30 * time.Second
)

// consoleDemo is "demo --serve": a shop's pipeline after an outage, and the console. It has a temporary schema, so that
// its worker cannot claim the jobs of a service.
type consoleDemo struct {
	enabled bool
	listen  string
	small   bool
}

func (d *consoleDemo) declare(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&d.enabled, "serve", false, "serve the web console on a running pipeline with an outage to fix")
	cmd.Flags().StringVar(&d.listen, "listen", "", "with --serve, the port or loopback address (default: a free port)")
	cmd.Flags().BoolVar(&d.small, "small", false, "with --serve, create about 100 dead letters instead of 20,000")
}

// checkFlags rejects the flags of the other demo.
func (d *consoleDemo) checkFlags(cmd *cobra.Command) error {
	others, problem := []string{"listen", "small"}, "--%s requires --serve"
	if d.enabled {
		others, problem = []string{"path", "files", "resume", "no-outage", "json", "schema", "reveal"}, "--%s cannot be combined with --serve"
	}
	for _, name := range others {
		if cmd.Flags().Changed(name) {
			return app.Usage(cmd, problem, name)
		}
	}
	return nil
}

func (d *consoleDemo) run(cmd *cobra.Command, a *app.App) error {
	ctx := cmd.Context()
	server := &servecmd.Server{App: a, Timeout: api.DefaultTimeout, LoginLink: true, OpenMetrics: true}
	if err := server.SetAddress(cmp.Or(d.listen, "0")); err != nil {
		return app.Usage(cmd, "%v", err)
	}
	if !server.Loopback {
		return app.Usage(cmd, "the demo listens only on loopback")
	}
	schema := fmt.Sprintf("coppice_demo_%s_%d", time.Now().Format("20060102_150405"), os.Getpid())
	a.Flags.Schema = schema
	a.PinEnvironment()
	db, err := a.Connect(ctx, true)
	if err != nil {
		return err
	}
	if _, err := db.Pool.Exec(ctx, "CREATE SCHEMA "+pgx.Identifier{schema}.Sanitize()); err != nil {
		return &app.DatabaseError{Err: fmt.Errorf("create the demo's schema: %w", err), Next: "the role needs CREATE on the database"}
	}
	defer dropDemoSchema(ctx, a, db)
	if err := db.Migrate(ctx); err != nil {
		return err
	}
	st, err := db.Store(ctx)
	if err != nil {
		return err
	}
	server.Sites = []*servecmd.Site{{Name: schema, Schema: schema, DB: db, Store: st}}

	config := db.Pool.Config()
	config.MaxConns = shopConnections
	pool, err := app.OpenPool(ctx, config)
	if err != nil {
		return err
	}
	defer pool.Close()
	shop, pipelines, err := d.createShop(ctx, a, pool, schema)
	if err != nil {
		return err
	}
	return serveBesideShop(ctx, server, shop, pipelines)
}

// createShop runs the outage, and says what the visitor can do.
func (d *consoleDemo) createShop(ctx context.Context, a *app.App, pool *pgxpool.Pool, schema string) (*incident.Incident, *nightly.Pipelines, error) {
	size, nights := incident.Full(), 12
	if d.small {
		size, nights = incident.Small(), 5
	}
	fmt.Fprintln(a.Err, "simulating an outage at an online shop ...")
	shop, err := incident.Create(ctx, pool, incident.Config{Schema: schema, Size: size})
	if err != nil {
		return nil, nil, err
	}
	payouts, err := shop.AddPayouts(ctx)
	if err != nil {
		return nil, nil, err
	}
	pipelines, err := nightly.Create(ctx, shop.Client, schema, nights)
	if err != nil {
		return nil, nil, err
	}
	fmt.Fprintf(a.Err, `
The outage is over and new work is flowing, but it left %s in %s.
Open the console and clean up. Most jobs only need a retry. Some trees are held, some finished without
their mails, newer jobs have replaced some mails, five addresses are mistyped, and one kind never succeeds.
Tree %d is a pipeline, with a graph of its steps and their logs.

Six scheduled pipelines need each other too. One of their nights has failed, and the sales team says that
the revenue of an earlier day is far too low, although its runs are green. Find both, and repair them.

Commands work too, for example:
  %s

Press Ctrl-C to stop. The demo then drops its schema.

`, human.Plural(size.DeadLetters()+2, "dead letter"), human.Plural(size.Trees()+2, "tree"), payouts, a.Invocation.Command("status"))
	return shop, pipelines, nil
}

// serveBesideShop runs the server, the shop's worker, its routine work, its pipelines and a reaper, until ctx ends or one of them fails.
func serveBesideShop(ctx context.Context, server *servecmd.Server, shop *incident.Incident, pipelines *nightly.Pipelines) error {
	worker, err := shop.NewWorker()
	if err != nil {
		return err
	}
	upkeep, err := reaper.New(shop.Client.Store(), ReaperConfig())
	if err != nil {
		return err
	}
	if err := upkeep.Start(); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	parts := []func(context.Context) error{
		server.Run, worker.Run, pipelines.Run, func(ctx context.Context) error { return shop.Trickle(ctx, shopInterval) },
	}
	errs := make([]error, len(parts))
	var running sync.WaitGroup
	for i, run := range parts {
		running.Go(func() {
			defer stop()
			if err := run(ctx); ctx.Err() == nil {
				errs[i] = err
			}
		})
	}
	running.Wait()
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	_, _ = upkeep.Stop(cleanup), shop.Client.Close(cleanup) // the schema is dropped next
	return errors.Join(errs...)
}

func dropDemoSchema(ctx context.Context, a *app.App, db *app.Database) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dropTimeout)
	defer cancel()
	drop := "DROP SCHEMA " + pgx.Identifier{db.Schema}.Sanitize() + " CASCADE"
	if _, err := db.Pool.Exec(ctx, drop); err != nil {
		fmt.Fprintf(a.Err, "warning: could not drop the demo's schema (%v); run: %s\n", err, drop)
	}
}
