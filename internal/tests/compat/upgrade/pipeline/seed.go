package pipeline

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// The queues of [Seed], besides the default one.
const (
	PausedQueue = "paused"
	MailQueue   = "mail"
)

// Queues returns the queues that a worker of the pipeline serves.
func Queues() map[string]engine.QueueConfig {
	return map[string]engine.QueueConfig{tree.DefaultQueue: {}, PausedQueue: {}, MailQueue: {}}
}

// Seed puts jobs into every state that can be stored. A worker must be running, in an outage. When Seed returns, that
// worker holds jobs that hang, and nothing else changes. Deadlines and retentions are as long as possible, so that a
// dump of the result stays valid.
func Seed(ctx context.Context, client *engine.Client) error {
	st, letters, by := client.Store(), dlq.New(client.Store()), store.By{Actor: "on-call", Reason: "the mail relay is down"}
	var errs []error
	must := func(_ any, err error) { errs = append(errs, err) }
	insert := func(node *tree.Node) []tree.ID {
		got, err := client.Insert(ctx, node)
		must(nil, err)
		return append(got.IDs, 0, 0) // something to index after an error
	}
	item := func(value int, fault Fault, options ...tree.Option) *tree.Node {
		return tree.New(Item{Value: value, Fault: fault, Note: `Müller 木 "quoted" <b> \`}, options...)
	}
	items := func(nodes ...*tree.Node) []*tree.Node { return nodes }
	long := tree.MaxDuration
	later := tree.WithBackoff(tree.Backoff{Base: long, Cap: long, Factor: 2})

	for queue := range Queues() {
		must(st.SetHistoryRetention(ctx, queue, &long, by))
	}
	must(letters.SetRetention(ctx, by, MailQueue, long))
	must(st.SetHidden(ctx, MailQueue, true, by))
	must(st.PauseQueue(ctx, PausedQueue, by))
	must(nil, st.SetLimit(ctx, "smtp", store.Limit{MaxRunning: 1, Rate: 1000}, by))

	insert(Total(6, items(item(1, "", tree.Key("first")), item(2, ""), tree.New(Sum{Want: 3, Fan: 3}))))
	insert(Total(7, items(item(1, ""), Total(6, items(item(2, Dies), item(4, "", tree.Key("last")))))))
	insert(Total(3, items(Total(1, items(item(1, Dies)), tree.OnDead(tree.Fail)), item(2, "", tree.Delay(long))), tree.OnDead(tree.Fail)))
	insert(Total(3, items(item(1, ""), item(2, Dies)), tree.OnDead(tree.Proceed)))
	insert(Total(3, items(item(1, Fails, later), item(2, Panics, later)), tree.Deadline(long)))
	insert(Total(3, items(item(1, ""), item(2, "")), tree.Open(long)))
	insert(Total(3, items(item(1, Hangs), item(2, ""))))
	insert(Total(3, items(item(1, "", tree.Priority(-5), tree.Queue(PausedQueue)), item(2, ""))))
	insert(item(1, "", tree.Delay(long), tree.Dedup("welcome:ada"), tree.Tags("eu", "a,b"), tree.Meta("trace", "00-ab"),
		tree.Timeout(time.Minute), tree.MaxAttempts(3), tree.KeepFor(long), tree.OnLost(tree.LostRetry)))
	held := insert(Total(3, items(item(1, "", tree.Queue(PausedQueue)), item(2, "", tree.Queue(PausedQueue)))))
	must(client.Hold(ctx, held[0], store.ScopeTree, by))
	must(client.Cancel(ctx, insert(item(1, "", tree.Delay(long)))[0], store.ScopeJob, by))
	must(client.DeadLetter(ctx, insert(item(1, "", tree.Delay(long)))[0], store.ScopeJob, by))
	var mails []tree.ID
	for i := range 5 {
		mails = append(mails, insert(item(i, Dies, tree.Queue(MailQueue), tree.Dedup(fmt.Sprint("mail:", i))))[0])
	}
	insert(item(1, Hangs, tree.Group("account:7")))
	insert(item(1, Hangs, tree.Limit("smtp")))
	must(nil, until(ctx, st, `SELECT count(*) = 3 FROM coppice.jobs WHERE checkpoint IS NOT NULL`))
	insert(item(2, "", tree.Group("account:7")))
	insert(item(2, "", tree.Limit("smtp")))
	must(nil, quiet(ctx, st))

	must(letters.Keep(ctx, by, mails[3]))
	must(nil, letters.Edit(ctx, by, mails[4], dlq.Edit{Args: []byte(`{ "Note":"\u00e9 1.50",  "Value": 4 }`)}))
	bulk, err := letters.Start(ctx, by, dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{Queue: MailQueue, Text: "refused"}, Pace: 2})
	if err = errors.Join(append(errs, err)...); err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	_, _ = letters.Run(running, bulk.ID, func(b dlq.Bulk) { // it would wait for the end of the pause
		if b.Done > 0 {
			must(letters.Pause(ctx, by, b.ID))
			stop()
		}
	})
	return errors.Join(append(errs, quiet(ctx, st))...)
}

// quiet waits until no job is left that the worker would run or stop.
func quiet(ctx context.Context, st *store.Store) error {
	return until(ctx, st, `SELECT count(*) = 0 FROM coppice.jobs WHERE closing IS NOT NULL
		OR state IN ('ready', 'running') AND queue <> 'paused' AND NOT parked AND checkpoint IS NULL`)
}

// until polls a condition.
func until(ctx context.Context, st *store.Store, condition string) error {
	for tick := time.Tick(20 * time.Millisecond); ; <-tick {
		var holds bool
		if err := st.Pool().QueryRow(ctx, condition).Scan(&holds); err != nil || holds {
			return err
		}
	}
}
