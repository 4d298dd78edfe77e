package reaper_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// A program that does not use package engine/service runs its own reaper.
func Example() {
	defer testcheck.DatabaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	st, err := store.New(pool, "")
	orExit(err)

	r, err := reaper.New(st, reaper.Config{Logger: slog.Default()})
	orExit(err)
	err = r.Start()
	orExit(err)

	// The program does its work here.

	orExit(r.Stop(ctx))
	// Output:
}

// A dead letter that has expired is written to a file, and then purged.
func ExampleDirectory() {
	defer testcheck.DatabaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	st, err := store.New(pool, "")
	orExit(err)
	folder, err := os.MkdirTemp("", "archive")
	orExit(err)
	defer func() { orExit(os.RemoveAll(folder)) }()
	addOldDeadLetter(ctx, pool)

	letters := dlq.New(st)
	_, err = letters.RequireArchive(ctx, dlq.By{Actor: "ann"}, "mail", true)
	orExit(err)
	_, err = letters.SetRetention(ctx, dlq.By{Actor: "ann"}, "mail", 30*24*time.Hour)
	orExit(err)

	r, err := reaper.New(st, reaper.Config{Archiver: reaper.Directory(folder)})
	orExit(err)
	err = r.Drain(ctx, reaper.DrainOptions{})
	orExit(err)

	archived, err := os.ReadDir(folder)
	orExit(err)
	left, err := letters.Count(ctx, dlq.Filter{Queue: "mail"})
	orExit(err)
	fmt.Println(len(archived), "archived,", left, "left")
	// Output: 1 archived, 0 left
}

// addOldDeadLetter gives the queue "mail" a job that died a year ago.
func addOldDeadLetter(ctx context.Context, pool *pgxpool.Pool) {
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	receipt, err := client.Insert(ctx, tree.New(job{}, tree.Queue("mail")))
	orExit(err)
	_, err = client.DeadLetter(ctx, receipt.ID, engine.ScopeJob, engine.By{Actor: "ann"})
	orExit(err)
	orExit(client.Close(ctx))
	_, err = pool.Exec(ctx, `UPDATE coppice.dead_jobs SET failed_at = now() - interval '1 year'`)
	orExit(err)
}

func orExit(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
