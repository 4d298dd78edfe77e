package engine_test

import (
	"context"
	"fmt"
	"os"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

type Invoice struct{ Tenant string }

func (Invoice) Kind() string { return "invoice" }

type PriceCall struct{ ID int64 }

func (PriceCall) Kind() string { return "price_call" }

// An invoice prices each of a tenant's calls in a job of its own, 1,000 at a time, and adds them up.
func ExamplePaged() {
	defer databaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	_, err = pool.Exec(ctx, `CREATE TABLE calls AS SELECT generate_series(1, 1200) AS id, 'acme' AS tenant`)
	orExit(err)

	handlers := engine.NewRegistry()
	page := func(ctx context.Context, job *engine.Job[Invoice], after int64) (children []*tree.Node, next int64, err error) {
		rows, _ := pool.Query(ctx, `SELECT id FROM calls WHERE tenant = $1 AND id > $2 ORDER BY id LIMIT 1000`, job.Args.Tenant, after)
		ids, err := pgx.CollectRows(rows, pgx.RowTo[int64])
		for _, id := range ids {
			children, next = append(children, tree.New(PriceCall{id})), id
		}
		return children, next, err // without rows, next is 0, which ends the job
	}
	total := func(ctx context.Context, _ *engine.Job[Invoice], kids *engine.Children) (cents int, err error) {
		for kid, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return 0, err
			}
			cents += kid.Value
		}
		return cents, nil
	}
	engine.MustPaged(handlers, page, total)
	engine.MustWork(handlers, func(context.Context, *engine.Job[PriceCall]) (int, error) { return 3, nil })

	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)
	orExit(worker.Start(ctx))
	for _, tenant := range []string{"acme", "globex"} {
		invoice, err := client.Insert(ctx, tree.New(Invoice{tenant}))
		orExit(err)
		cents, err := engine.Wait[int](ctx, client, invoice.ID)
		orExit(err)
		fmt.Println(tenant, cents)
	}
	orExit(worker.Stop(ctx))
	// Output:
	// acme 3600
	// globex 0
}
