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

type Deposit struct{ Cents int }

func (Deposit) Kind() string { return "deposit" }

// The balance changes in the transaction that completes the job, so the deposit is made exactly once.
func ExampleCompleteTx() {
	defer databaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	_, err = pool.Exec(ctx, `CREATE TABLE account AS SELECT 100 AS cents`)
	orExit(err)

	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[Deposit]) (balance int, err error) {
		err = pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			err := tx.QueryRow(ctx, `UPDATE account SET cents = cents + $1 RETURNING cents`, job.Args.Cents).Scan(&balance)
			if err != nil {
				return err
			}
			return engine.CompleteTx(ctx, tx, balance)
		})
		return balance, err
	})

	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)
	orExit(worker.Start(ctx))
	receipt, err := client.Insert(ctx, tree.New(Deposit{25}))
	orExit(err)
	balance, err := engine.Wait[int](ctx, client, receipt.ID)
	orExit(err)
	fmt.Println("balance:", balance)
	orExit(worker.Stop(ctx))
	// Output: balance: 125
}
