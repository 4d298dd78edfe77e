package retention

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// soon is a retention for those who watch; a service says 90 days.
const soon = time.Second

// shop is one run of the example.
type shop struct {
	*engine.Client
	pool   *pgxpool.Pool
	schema string
	out    io.Writer
	passes chan store.Pass // of the reaper
	by     store.By
}

// Run does all of it on a schema that is up to date, and tells out.
func Run(ctx context.Context, pool *pgxpool.Pool, schema string, out io.Writer) (err error) {
	client, err := engine.NewClient(pool, engine.ClientConfig{Schema: schema})
	if err != nil {
		return err
	}
	s := &shop{
		Client: client, pool: pool, schema: schema, out: out, passes: make(chan store.Pass, 1),
		by: store.By{Actor: "examples/retention", Reason: "to show what a reaper does"},
	}
	worker, err := engine.NewWorker(client, handlers(), engine.WorkerConfig{
		Queues: map[string]engine.QueueConfig{receipts: {}, letters: {}, issues: {}},
	})
	if err != nil {
		return err
	}
	if err := worker.Start(ctx); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, worker.Stop(context.WithoutCancel(ctx))) }()
	reap, err := reaper.New(client.Store(), reaper.Config{Purge: "@every 1s", History: "@every 1s", OnPass: func(p store.Pass) {
		select {
		case s.passes <- p:
		default: // nobody waits
		}
	}})
	if err != nil {
		return err
	}
	if err := reap.Start(); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, reap.Stop(context.WithoutCancel(ctx))) }()
	root, err := s.work(ctx)
	if err != nil {
		return err
	}
	if err := s.purgeReceipts(ctx); err != nil {
		return err
	}
	return s.purgeLetters(ctx, root)
}

// work sends ten receipts, of which three cannot be delivered, and an issue of ten letters, of which one cannot.
func (s *shop) work(ctx context.Context) (tree.ID, error) {
	for i := range 10 {
		to := fmt.Sprintf("buyer%d@example.com", i)
		if i < 3 {
			to = fmt.Sprintf("nobody%d@example.com", i)
		}
		if _, err := s.Insert(ctx, tree.New(Letter{to}, tree.Queue(receipts))); err != nil {
			return 0, err
		}
	}
	receipt, err := s.Insert(ctx, issue(7, 10))
	if err != nil {
		return 0, err
	}
	err = s.until(ctx, func(dead, finished map[string]int) bool {
		return dead[receipts]+finished[receipts] == 10 && dead[letters]+finished[letters] == 10
	})
	if err != nil {
		return 0, err
	}
	return receipt.ID, s.say(ctx, "all is sent; without a retention dead letters are kept for ever")
}

// purgeReceipts keeps one dead letter of the receipts as evidence, and purges the others.
func (s *shop) purgeReceipts(ctx context.Context) error {
	dead := dlq.New(s.Store())
	entries, _, err := dead.List(ctx, dlq.Filter{Queue: receipts}, dlq.Page{Limit: 1})
	if err != nil {
		return err
	}
	if _, err := dead.Keep(ctx, s.by, entries[0].ID); err != nil {
		return err
	}
	if _, err := dead.SetRetention(ctx, s.by, receipts, soon); err != nil {
		return err
	}
	for _, queue := range []string{receipts, letters} {
		if err := s.keepHistory(ctx, queue); err != nil {
			return err
		}
	}
	if err := s.until(ctx, func(dead, finished map[string]int) bool { return dead[receipts] == 1 && finished[receipts] == 0 }); err != nil {
		return err
	}
	past, err := s.past(ctx, letters)
	if err != nil {
		return err
	}
	for looked := false; !looked; { // at the letters, all of which are past their window
		select {
		case p := <-s.passes:
			looked = p.Name == reaper.PassHistory && p.StartedAt.After(past)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return s.say(ctx, "receipts are purged after a second, but for the one that is kept; the letters' history stays, for their issue waits")
}

// purgeLetters purges the dead letter that the issue waits for: the issue is finalized, and then its history goes too.
func (s *shop) purgeLetters(ctx context.Context, root tree.ID) error {
	if _, err := dlq.New(s.Store()).SetRetention(ctx, s.by, letters, soon); err != nil {
		return err
	}
	result, err := engine.Wait[string](ctx, s.Client, root)
	if err != nil {
		return err
	}
	if err := s.say(ctx, "the dead letter is purged, and the issue goes on: "+result); err != nil {
		return err
	}
	if err := s.keepHistory(ctx, issues); err != nil {
		return err
	}
	if err := s.until(ctx, func(_, finished map[string]int) bool { return finished[letters]+finished[issues] == 0 }); err != nil {
		return err
	}
	return s.say(ctx, "nothing of the issue is live or dead any more: its history is purged")
}

func (s *shop) keepHistory(ctx context.Context, queue string) error {
	keep := soon
	_, err := s.Store().SetHistoryRetention(ctx, queue, &keep, s.by)
	return err
}

// until looks after each pass of the reaper.
func (s *shop) until(ctx context.Context, there func(dead, finished map[string]int) bool) error {
	for {
		dead, finished, err := s.counts(ctx)
		if err != nil || there(dead, finished) {
			return err
		}
		select {
		case <-s.passes:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
