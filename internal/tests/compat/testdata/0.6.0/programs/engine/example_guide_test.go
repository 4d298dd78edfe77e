package engine_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

type SendMail struct{ To string }

func (SendMail) Kind() string { return "send_mail" }

func send(_ context.Context, to string) error {
	fmt.Println("sent to", to) //nolint:forbidigo // the examples show this output
	return nil
}

// A job is inserted together with a row of the application, and runs on a queue of its own.
func Example_gettingStarted() {
	defer databaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	_, err = pool.Exec(ctx, `CREATE SCHEMA app CREATE TABLE users (email text PRIMARY KEY)`)
	orExit(err)
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)

	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(ctx context.Context, job *engine.Job[SendMail]) error {
		if !strings.Contains(job.Args.To, "@") {
			return engine.Fatal(errors.New("invalid address")) // not retried
		}
		return send(ctx, job.Args.To) // any other error is retried
	}))
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{
		Queues: map[string]engine.QueueConfig{"mail": {MaxRunning: 10}},
	})
	orExit(err)
	orExit(worker.Start(ctx))

	var receipt engine.Receipt
	err = pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, `INSERT INTO app.users (email) VALUES ('ada@example.com')`)
		if err != nil {
			return err
		}
		receipt, err = client.InTx(tx).Insert(ctx, tree.New(SendMail{"ada@example.com"},
			tree.Queue("mail"), tree.MaxAttempts(5), tree.Timeout(time.Minute)))
		return err
	})
	orExit(err)

	_, err = engine.Wait[engine.None](ctx, client, receipt.ID)
	orExit(err)
	orExit(worker.Stop(ctx))
	// Output: sent to ada@example.com
}

type Gallery struct{}

func (Gallery) Kind() string { return "gallery" }

type Thumbnail struct{ Path string }

func (Thumbnail) Kind() string { return "thumbnail" }

// A finalizer that tolerates a dead child runs without it, and can list what is missing.
func ExampleChildren_DeadJobs() {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(_ context.Context, job *engine.Job[Thumbnail]) error {
		if !strings.HasSuffix(job.Args.Path, ".png") {
			return engine.Fatal(errors.New("not an image"))
		}
		return nil
	}))
	engine.MustFinalize(handlers, func(ctx context.Context, _ *engine.Job[Gallery], kids *engine.Children) (int, error) {
		for dead, err := range kids.DeadJobs(ctx) {
			if err != nil {
				return 0, err
			}
			fmt.Printf("missing %s: %s\n", dead.Key, dead.Error)
		}
		return kids.Completed, nil
	})
	gallery := tree.New(Gallery{}, tree.Tolerate(1)).Add(
		tree.New(Thumbnail{"a.png"}, tree.Key("a")),
		tree.New(Thumbnail{"b.txt"}, tree.Key("b")))

	fmt.Println("thumbnails:", resultOfExample[int](handlers, gallery))
	// Output:
	// missing b: not an image
	// thumbnails: 1
}

type Digest struct{}

func (Digest) Kind() string { return "digest" }

type Download struct{ URL string }

func (Download) Kind() string { return "download" }

// A step waits for two of its siblings, and reads their results.
func ExampleInput() {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[Download]) (string, error) {
		return "text of " + job.Args.URL, nil
	})
	engine.MustWork(handlers, func(ctx context.Context, _ *engine.Job[Digest]) (string, error) {
		news, err := engine.Input[string](ctx, "news")
		if err != nil {
			return "", err
		}
		weather, err := engine.Input[string](ctx, "weather")
		return news + ", " + weather, err
	})
	client, stop := workerOfExample(handlers)
	defer stop()
	ctx := context.Background()

	run := tree.NewGroup(tree.OnMissing(tree.MissingCancel)).Add(
		tree.New(Download{"/news"}, tree.Key("news")),
		tree.New(Download{"/weather"}, tree.Key("weather")),
		tree.New(Digest{}, tree.Key("digest"), tree.After("news", "weather")))
	receipt, err := client.Insert(ctx, run)
	orExit(err)

	digest, err := engine.Wait[string](ctx, client, receipt.IDs[3]) // the parent comes first, then its children
	orExit(err)
	fmt.Println(digest)
	// Output: text of /news, text of /weather
}

// workerOfExample starts a worker with handlers on a new database, and returns its client.
func workerOfExample(handlers *engine.Registry) (client *engine.Client, stop func()) {
	release := databaseOfExample()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	client, err = engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)
	orExit(worker.Start(ctx))
	return client, func() {
		orExit(worker.Stop(ctx))
		orExit(client.Close(ctx))
		pool.Close()
		release()
	}
}

// resultOfExample runs a tree on a new database, and returns the result of its root.
func resultOfExample[R any](handlers *engine.Registry, root *tree.Node) R {
	client, stop := workerOfExample(handlers)
	defer stop()
	ctx := context.Background()
	receipt, err := client.Insert(ctx, root)
	orExit(err)
	result, err := engine.Wait[R](ctx, client, receipt.ID)
	orExit(err)
	return result
}
