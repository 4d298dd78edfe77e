package encryption_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/tree"
)

type Greet struct{ Name string }

func (Greet) Kind() string { return "greet" }

// Handlers and Wait see plaintext, and the database has only ciphertext.
func Example() {
	defer testcheck.DatabaseOfExample()()
	orExit(os.Setenv("COPPICE_ENCRYPTION_KEYS", "2026-01:b25seSBhbiBleGFtcGxlOiBuZXZlciB1c2UgdGhpcy4="))
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()

	keyring, err := encryption.ParseKeyring(os.Getenv("COPPICE_ENCRYPTION_KEYS"))
	if err != nil {
		log.Fatal(err)
	}
	client, err := engine.NewClient(pool, engine.ClientConfig{Codec: keyring})
	orExit(err)

	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[Greet]) (string, error) {
		return "Hello, " + job.Args.Name, nil
	})
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)
	orExit(worker.Start(ctx))
	receipt, err := client.Insert(ctx, tree.New(Greet{Name: "world"}))
	orExit(err)
	greeting, err := engine.Wait[string](ctx, client, receipt.ID)
	orExit(err)
	fmt.Println(greeting)
	orExit(worker.Stop(ctx))

	uses, err := encryption.KeysInUse(ctx, client.Store())
	orExit(err)
	for _, use := range uses {
		fmt.Printf("%d payloads in %s use key %s\n", use.Payloads, use.Table, use.KeyID)
	}
	// Output:
	// Hello, world
	// 2 payloads in history use key 2026-01
}

func orExit(err error) {
	if err != nil {
		panic(err)
	}
}
