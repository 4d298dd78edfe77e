package retention

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

// keepFor is a retention short enough to watch. A real service might use 90 days.
const keepFor = time.Second

// shop is one run of the example.
type shop struct {
	*engine.Client
	pool   *pgxpool.Pool
	schema string
	out    io.Writer
	passes chan reaper.Pass
	by     dlq.By
}

// Run runs the example in a schema, which it creates if necessary, and prints each step to out.
func Run(ctx context.Context, pool *pgxpool.Pool, schema string, out io.Writer) error {
	s := &shop{
		pool: pool, schema: schema, out: out, passes: make(chan reaper.Pass, 1),
		by: dlq.By{Actor: "examples/retention", Reason: "to show what a reaper does"},
	}
	svc, err := service.New(service.Config{
		Pool: pool, Migrate: true, Handlers: handlers(),
		Client: engine.ClientConfig{Schema: schema, Logger: slog.New(slog.DiscardHandler)}, // or each dead letter would be logged
		Worker: engine.WorkerConfig{Queues: map[string]engine.QueueConfig{receipts: {}, letters: {}, issues: {}}},
		// A service declares its retention here. The steps below play an operator, whose changes a restart would keep.
		Retention: map[string]service.Retention{receipts: {Dead: service.Forever, History: 24 * time.Hour}},
		Reaper: reaper.Config{Purge: "@every 1s", History: "@every 1s", OnPass: func(p reaper.Pass) {
			select {
			case s.passes <- p:
			default: // no step is waiting for a pass
			}
		}},
	})
	if err != nil {
		return err
	}
	s.Client = svc.Client()
	return svc.Run(ctx, s.steps)
}

// steps runs some jobs and has them purged.
func (s *shop) steps(ctx context.Context) error {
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
	return receipt.ID, s.report(ctx, "all jobs have run; without a retention, dead letters are kept forever")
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
	if _, err := dead.SetRetention(ctx, s.by, receipts, keepFor); err != nil {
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
	expiry, err := s.expiry(ctx, letters)
	if err != nil {
		return err
	}
	for passed := false; !passed; { // wait for a history pass that begins after all letters have expired
		select {
		case p := <-s.passes:
			passed = p.Name == reaper.PassHistory && p.StartedAt.After(expiry)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return s.report(ctx, "receipts are purged after a second, except the kept one; the letters' history stays while their issue waits")
}

// purgeLetters purges the dead letter that the issue waits for: the issue is finalized, and then its history goes too.
func (s *shop) purgeLetters(ctx context.Context, root tree.ID) error {
	if _, err := dlq.New(s.Store()).SetRetention(ctx, s.by, letters, keepFor); err != nil {
		return err
	}
	result, err := engine.Wait[string](ctx, s.Client, root)
	if err != nil {
		return err
	}
	if err := s.report(ctx, "the dead letter is purged, and the issue completes: "+result); err != nil {
		return err
	}
	if err := s.keepHistory(ctx, issues); err != nil {
		return err
	}
	if err := s.until(ctx, func(_, finished map[string]int) bool { return finished[letters]+finished[issues] == 0 }); err != nil {
		return err
	}
	return s.report(ctx, "the issue has no live or dead jobs left, so its history is purged")
}

func (s *shop) keepHistory(ctx context.Context, queue string) error {
	_, err := s.Store().SetHistoryRetention(ctx, queue, new(keepFor), s.by)
	return err
}

// until waits until done returns true, checking after each pass of the reaper.
func (s *shop) until(ctx context.Context, done func(dead, finished map[string]int) bool) error {
	for {
		dead, finished, err := s.counts(ctx)
		if err != nil || done(dead, finished) {
			return err
		}
		select {
		case <-s.passes:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
