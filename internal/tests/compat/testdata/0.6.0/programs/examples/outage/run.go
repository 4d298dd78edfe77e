package outage

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// The size of the example.
const (
	mailings     = 12
	beforeOutage = 2  // mailings
	perMailing   = 10 // letters
)

// shop is one run of the example.
type shop struct {
	*engine.Client
	server  *Server
	letters *dlq.Letters
	by      dlq.By
	out     io.Writer
	roots   []tree.ID // of the mailings, which are numbered from 1
}

// Run runs the example in a schema, which it creates if necessary, and prints each step to out.
func Run(ctx context.Context, pool *pgxpool.Pool, schema string, out io.Writer) error {
	server, handlers := &Server{}, engine.NewRegistry()
	if err := server.Register(handlers); err != nil {
		return err
	}
	svc, err := service.New(service.Config{
		Pool: pool, Migrate: true, Handlers: handlers,
		Client: engine.ClientConfig{Schema: schema, Logger: slog.New(slog.DiscardHandler)}, // or each dead letter would be logged
		Worker: engine.WorkerConfig{Queues: map[string]engine.QueueConfig{queue: {}}},
	})
	if err != nil {
		return err
	}
	s := &shop{
		Client: svc.Client(), server: server, letters: dlq.New(svc.Client().Store()), out: out,
		by: dlq.By{Actor: "examples/outage", Reason: "the mail server is back"},
	}
	return svc.Run(ctx, s.steps)
}

// steps causes the outage and recovers from it.
func (s *shop) steps(ctx context.Context) error {
	if err := s.outage(ctx); err != nil {
		return err
	}
	filter, err := s.groups(ctx)
	if err != nil {
		return err
	}
	for _, step := range []func(context.Context, dlq.Filter) error{s.plan, s.trial, s.bulk} {
		if err := step(ctx, filter); err != nil {
			return err
		}
	}
	if err := s.correct(ctx); err != nil {
		return err
	}
	return s.waitForAll(ctx)
}

// outage sends two mailings, and ten more while the server is down.
func (s *shop) outage(ctx context.Context) error {
	if err := s.mail(ctx, beforeOutage); err != nil {
		return err
	}
	if err := s.waitForAll(ctx); err != nil {
		return err
	}
	s.server.down.Store(true)
	if err := s.mail(ctx, mailings-beforeOutage); err != nil {
		return err
	}
	poll := time.NewTicker(50 * time.Millisecond)
	defer poll.Stop()
	for {
		dead, err := s.letters.Count(ctx, dlq.Filter{Queue: queue})
		if err != nil {
			return err
		}
		if dead == (mailings-beforeOutage)*perMailing {
			break
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	stalled, _, err := s.Store().Trees(ctx, store.TreeFilter{StalledOnly: true, Queue: queue})
	if err != nil {
		return err
	}
	s.printf("the mail server is down: %d letters are dead, and %d mailings are stalled", (mailings-beforeOutage)*perMailing, len(stalled))
	return nil
}

// mail inserts n mailings.
func (s *shop) mail(ctx context.Context, n int) error {
	for range n {
		receipt, err := s.Insert(ctx, mailing(len(s.roots)+1))
		if err != nil {
			return err
		}
		s.roots = append(s.roots, receipt.ID)
	}
	return nil
}

// groups prints the dead letters by cause, and returns a filter for those that the outage caused.
func (s *shop) groups(ctx context.Context) (dlq.Filter, error) {
	groups, _, err := s.letters.Groups(ctx, dlq.Filter{Queue: queue})
	if err != nil || len(groups) == 0 {
		return dlq.Filter{}, err
	}
	for _, g := range groups { // the largest first
		s.printf("%5d  %s  %-14s  %s  %s", g.Count, g.Kind, g.Reason, g.Fingerprint, tree.FoldError(g.Error))
	}
	return dlq.Filter{Queue: queue, Fingerprint: groups[0].Fingerprint}, nil
}

// only restores just the matching dead letters of a tree. The others here would fail again.
func only() dlq.Options { return dlq.Options{Only: true} }

// plan prints what a retry would do.
func (s *shop) plan(ctx context.Context, filter dlq.Filter) error {
	plan, _, err := s.letters.PlanMatching(ctx, only(), filter)
	if err != nil {
		return err
	}
	s.printf("the server is back: a retry would restore %d letters of %d mailings, and leave %d dead", plan.Jobs, plan.Trees, plan.Left)
	s.server.down.Store(false)
	return nil
}

// trial retries one whole tree and waits for it.
func (s *shop) trial(ctx context.Context, filter dlq.Filter) error {
	filter.RootID = s.roots[len(s.roots)-1]
	entries, _, err := s.letters.List(ctx, filter, dlq.Page{Limit: 1})
	if err != nil {
		return err
	}
	if len(entries) == 0 {
		return fmt.Errorf("tree %d has no dead letters", filter.RootID)
	}
	retried, err := s.letters.Retry(ctx, s.by, dlq.Options{}, entries[0].ID)
	if err != nil {
		return err
	}
	result, err := engine.Wait[string](ctx, s.Client, filter.RootID)
	if err != nil {
		return err
	}
	s.printf("trial of one mailing: retrying one letter restored %d, and the mailing completed: %s", retried.Jobs, result)
	return nil
}

// bulk retries the remaining letters and prints the progress. If this program exits meanwhile, a reaper continues.
func (s *shop) bulk(ctx context.Context, filter dlq.Filter) error {
	b, err := s.letters.Start(ctx, s.by, dlq.BulkSpec{
		Kind: dlq.BulkRetry, Filter: filter, Options: only(),
		Pace:   60,                                           // per second, so as not to overload the recovered server
		Canary: &dlq.Canary{Trees: 2, Within: time.Minute},   // two letters must succeed first
		Stop:   &dlq.BulkStop{Share: 0.1, After: perMailing}, // stop if more than a tenth die again
	})
	if err != nil {
		return err
	}
	s.printf("bulk retry of the other %d: %s", b.Matched, b.State)
	state := b.State
	ended, err := s.letters.Run(ctx, b.ID, func(b dlq.Bulk) {
		if b.State != state && !b.State.Ended() {
			state = b.State
			s.printf("  canary passed: %s", state)
		}
	})
	if err != nil {
		return err
	}
	s.printf("  %s: %d letters restored, %d refused, %d died again", ended.State, ended.Jobs, ended.Refused, ended.Died)
	return ended.Err()
}

// correct edits and retries the letter with the mistyped address.
func (s *shop) correct(ctx context.Context) error {
	args, err := json.Marshal(Letter{To: corrected})
	if err != nil {
		return err
	}
	left, _, err := s.letters.List(ctx, dlq.Filter{Queue: queue}, dlq.Page{})
	if err != nil {
		return err
	}
	for i := range left {
		letter, err := s.letters.Get(ctx, left[i].ID)
		if err != nil {
			return err
		}
		s.printf("still dead (%s): %s; resending to %s", letter.Reason, letter.Error, corrected)
		by := dlq.By{Actor: s.by.Actor, Reason: "the address was mistyped"}
		if _, err := s.letters.EditAndRetry(ctx, by, left[i].ID, dlq.Edit{Args: args}, only()); err != nil {
			return err
		}
	}
	return nil
}

// waitForAll waits for all mailings.
func (s *shop) waitForAll(ctx context.Context) error {
	for _, id := range s.roots {
		if _, err := engine.Wait[string](ctx, s.Client, id); err != nil {
			return err
		}
	}
	dead, err := s.letters.Count(ctx, dlq.Filter{Queue: queue})
	s.printf("%d mailings completed, %d letters are dead", len(s.roots), dead)
	return err
}

func (s *shop) printf(format string, args ...any) { fmt.Fprintf(s.out, format+"\n", args...) }
