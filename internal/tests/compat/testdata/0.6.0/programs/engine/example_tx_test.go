package engine_test

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

type Welcome struct{ User string }

func (Welcome) Kind() string { return "welcome" }

// A job inserted in the caller's transaction is committed together with the rest of it. For database/sql, use
// [engine.Client.InSQLTx].
func ExampleClient_InTx() {
	defer databaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	_, err = pool.Exec(ctx, `CREATE SCHEMA app CREATE TABLE users (name text PRIMARY KEY)`)
	orExit(err)
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)

	signUp := func(name string) error {
		return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			// The key allows only one live job, however often it is inserted.
			r, err := client.InTx(tx).Insert(ctx, tree.New(Welcome{name}, tree.Dedup("welcome:"+name)))
			if err != nil {
				return err
			}
			fmt.Printf("%s: a duplicate is %t\n", name, r.Duplicate)
			_, err = tx.Exec(ctx, `INSERT INTO app.users (name) VALUES ($1)`, name)
			return err
		})
	}
	fmt.Println("committed:", signUp("ada") == nil)
	fmt.Println("committed:", signUp("ada") == nil)
	fmt.Println("committed:", signUp("bob") == nil)
	orExit(client.Close(ctx))

	queues, err := client.Store().Queues(ctx, store.QueueFilter{})
	orExit(err)
	for _, q := range queues {
		fmt.Printf("queue %s: %d ready\n", q.Name, q.Ready)
	}
	// Output:
	// ada: a duplicate is false
	// committed: true
	// ada: a duplicate is true
	// committed: false
	// bob: a duplicate is false
	// committed: true
	// queue default: 2 ready
}

// A job in the caller's transaction takes the same options as any other.
func ExampleClient_InTx_options() {
	defer databaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	_, err = pool.Exec(ctx, `CREATE SCHEMA app CREATE TABLE users (name text PRIMARY KEY)`)
	orExit(err)
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)

	err = pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `INSERT INTO app.users (name) VALUES ('ada')`); err != nil {
			return err
		}
		_, err := client.InTx(tx).Insert(ctx, tree.New(Welcome{"ada"},
			tree.Dedup("welcome:ada"), // one live job, however often it is inserted
			tree.Delay(time.Hour),     // or tree.At
			tree.Limit("smtp")))       // a concurrency or rate limit: coppice limit set smtp --max 10
		return err
	})
	orExit(err)
	orExit(client.Close(ctx))

	queues, err := client.Store().Queues(ctx, store.QueueFilter{})
	orExit(err)
	fmt.Println(queues[0].Scheduled, "scheduled")
	// Output: 1 scheduled
}
