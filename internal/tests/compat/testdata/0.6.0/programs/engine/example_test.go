package engine_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

type CountWords struct{ Text string }

func (CountWords) Kind() string { return "count_words" }

type Report struct{ Title string }

func (Report) Kind() string { return "report" }

// The parts of a program, started one by one. Package engine/service does this in one call.
func Example() {
	defer databaseOfExample()()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	tables, err := migrations.ForPool(pool, migrations.DefaultSchema)
	orExit(err)
	_, err = tables.Up(ctx) // does nothing if the schema is current
	orExit(err)

	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[CountWords]) (int, error) {
		return len(strings.Fields(job.Args.Text)), nil
	})
	engine.MustFinalize(handlers, func(ctx context.Context, job *engine.Job[Report], kids *engine.Children) (int, error) {
		total := 0
		for kid, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return 0, err
			}
			total += kid.Value
		}
		fmt.Printf("%s: %d words in %d texts\n", job.Args.Title, total, kids.Completed)
		stop() // a service would keep running
		return total, nil
	})

	client, err := engine.NewClient(pool, engine.ClientConfig{Logger: slog.Default()}) // without a logger, nothing is logged
	orExit(err)
	_, err = client.Insert(ctx, tree.New(Report{"Poems"}).Add(
		tree.New(CountWords{"the woods are lovely"}), tree.New(CountWords{"dark and deep"})))
	orExit(err)
	upkeep, err := reaper.New(client.Store(), reaper.Config{Logger: slog.Default()}) // rescues the jobs of crashed workers, and purges
	orExit(err)
	orExit(upkeep.Start())
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)
	orExit(worker.Run(ctx)) // returns when ctx has ended and the last handler has returned
	orExit(upkeep.Stop(context.Background()))
	// Output: Poems: 7 words in 2 texts
}

func orExit(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
