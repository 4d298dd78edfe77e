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

type Campaign struct{}

func (Campaign) Kind() string { return "campaign" }

type MailRecipient struct{ ID int }

func (MailRecipient) Kind() string { return "mail_recipient" }

// Each round marks a page of rows as queued and adds a job for each, in one transaction. No crash can leave a row without its job.
func ExampleFanOutTx() {
	defer databaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	_, err = pool.Exec(ctx, `CREATE TABLE recipients AS SELECT generate_series(1, 250) AS id, false AS queued`)
	orExit(err)

	handlers := engine.NewRegistry()
	nextPage := func(ctx context.Context) error {
		return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			rows, _ := tx.Query(ctx, `UPDATE recipients SET queued = true
				WHERE id = ANY (ARRAY(SELECT id FROM recipients WHERE NOT queued ORDER BY id LIMIT 100 FOR UPDATE)) RETURNING id`)
			ids, err := pgx.CollectRows(rows, pgx.RowTo[int])
			if err != nil || len(ids) == 0 {
				return err // without a fan-out, nil completes the job
			}
			var children []*tree.Node
			for _, id := range ids {
				children = append(children, tree.New(MailRecipient{id}))
			}
			return engine.FanOutTx(ctx, tx, children...)
		})
	}
	engine.MustWork(handlers, func(ctx context.Context, _ *engine.Job[Campaign]) (int, error) {
		return 0, nextPage(ctx)
	})
	engine.MustFinalize(handlers, func(ctx context.Context, _ *engine.Job[Campaign], kids *engine.Children) (int, error) {
		return kids.Completed, nextPage(ctx) // only the last round's result is stored
	})
	engine.MustWork(handlers, engine.NoResult(func(context.Context, *engine.Job[MailRecipient]) error { return nil }))

	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)
	orExit(worker.Start(ctx))
	campaign, err := client.Insert(ctx, tree.New(Campaign{}))
	orExit(err)
	mails, err := engine.Wait[int](ctx, client, campaign.ID)
	orExit(err)
	fmt.Println("mails:", mails)
	orExit(worker.Stop(ctx))
	// Output: mails: 250
}
