package store_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

type SendMail struct{ To string }

func (SendMail) Kind() string { return "send_mail" }

// A queue is paused during an outage, and resumed after it.
func ExampleStore_PauseQueue() {
	defer testcheck.DatabaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	st, err := store.New(pool, "")
	orExit(err)

	_, err = st.PauseQueue(ctx, "mail", store.By{Actor: "alice", Reason: "the mail server is down"})
	orExit(err)
	queues, err := st.Queues(ctx, store.QueueFilter{Name: "mail"})
	orExit(err)
	fmt.Println(queues[0].Name, "was paused by", queues[0].PausedBy)

	resumed, err := st.ResumeQueue(ctx, "mail", store.By{Actor: "bob"})
	orExit(err)
	fmt.Println("resumed:", resumed)
	// Output:
	// mail was paused by alice
	// resumed: true
}

// A job does not run because its queue is paused and has no worker.
func ExampleStore_Explain() {
	defer testcheck.DatabaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	job, err := client.Insert(ctx, tree.New(SendMail{To: "ann@example.com"}, tree.Queue("mail")))
	orExit(err)
	orExit(client.Close(ctx))
	st := client.Store()
	_, err = st.PauseQueue(ctx, "mail", store.By{Actor: "alice", Reason: "the mail server is down"})
	orExit(err)

	explanation, err := st.Explain(ctx, job.ID)
	orExit(err)
	for _, o := range explanation.Reasons {
		switch o.Because {
		case store.BecausePaused:
			fmt.Printf("%s paused queue %s: %s\n", o.Actor, o.Key, o.Why)
		case store.BecauseNoWorker:
			fmt.Println("no worker serves queue", o.Key)
		default:
			fmt.Println(o.Because)
		}
	}
	// Output:
	// alice paused queue mail: the mail server is down
	// no worker serves queue mail
}

// The jobs inserted with tree.Limit("smtp") are limited to five at a time and 20 starts per second.
func ExampleStore_SetLimit() {
	defer testcheck.DatabaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	st, err := store.New(pool, "")
	orExit(err)

	orExit(st.SetLimit(ctx, "smtp", store.Limit{MaxRunning: 5, Rate: 20}, store.By{Actor: "alice"}))
	limits, err := st.Limits(ctx, "", store.DefaultPage)
	orExit(err)
	for _, l := range limits {
		fmt.Printf("%s: %d of %d running, at most %g per second\n", l.Key, l.Running, l.MaxRunning, l.Rate)
	}
	// Output:
	// smtp: 0 of 5 running, at most 20 per second
}

func orExit(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
