package engine_test

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// One hook labels every job with the caller's tenant, and another reports dead letters.
func ExampleHooks() {
	defer databaseOfExample()()
	ctx, stop := context.WithCancel(context.Background())
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)

	client.AddHooks(engine.Hooks{
		BeforeInsert: func(ctx context.Context, in *engine.Insertion) (context.Context, error) {
			tenant, ok := ctx.Value(tenantKey{}).(string)
			if !ok {
				return ctx, errors.New("no tenant")
			}
			for i := range in.Jobs() {
				if err := in.Apply(i, tree.Meta("tenant", tenant)); err != nil {
					return ctx, err
				}
			}
			return ctx, nil
		},
		OnDeadLetter: func(dead engine.DeadLetter) {
			fmt.Printf("%s of %s died: %s\n", dead.Kind, dead.Meta["tenant"], dead.Error)
			stop()
		},
	})

	_, err = client.Insert(ctx, tree.New(Greet{"Ada"}))
	fmt.Println(err)
	_, err = client.Insert(context.WithValue(ctx, tenantKey{}, "Acme"), tree.New(Greet{"Ada"}))
	orExit(err)

	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(context.Context, *engine.Job[Greet]) error {
		return engine.Fatal(errors.New("nobody is there"))
	}))
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)
	orExit(worker.Run(ctx))
	// Output:
	// coppice: insert refused by a hook: no tenant
	// greet of Acme died: nobody is there
}
