package outage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// What is sent: mailings, the first of them before the outage, of so many letters each.
const (
	mailings   = 12
	before     = 2
	perMailing = 10
)

// shop is one run of the example.
type shop struct {
	*engine.Client
	server  *Server
	letters *dlq.Letters
	by      dlq.By
	out     io.Writer
	roots   []tree.ID // of the mailings, the first of which has number 1
}

// Run does all of it on a schema that is up to date, and tells out.
func Run(ctx context.Context, pool *pgxpool.Pool, schema string, out io.Writer) (err error) {
	client, err := engine.NewClient(pool, engine.ClientConfig{Schema: schema})
	if err != nil {
		return err
	}
	s := &shop{
		Client: client, server: &Server{}, letters: dlq.New(client.Store()), out: out,
		by: dlq.By{Actor: "examples/outage", Reason: "the mail server is back"},
	}
	reg := engine.NewRegistry()
	if err := s.server.Register(reg); err != nil {
		return err
	}
	worker, err := engine.NewWorker(client, reg, engine.WorkerConfig{Queues: map[string]engine.QueueConfig{queue: {}}})
	if err != nil {
		return err
	}
	if err := worker.Start(ctx); err != nil {
		return err
	}
	defer func() {
		stopping := context.WithoutCancel(ctx)
		err = errors.Join(err, worker.Stop(stopping), client.Close(stopping))
	}()
	if err := s.outage(ctx); err != nil {
		return err
	}
	refused, err := s.groups(ctx)
	if err != nil {
		return err
	}
	for _, step := range []func(context.Context, dlq.Filter) error{s.plan, s.trial, s.bulk} {
		if err := step(ctx, refused); err != nil {
			return err
		}
	}
	if err := s.correct(ctx); err != nil {
		return err
	}
	return s.all(ctx)
}

// outage sends two mailings, and ten more when the server is down.
func (s *shop) outage(ctx context.Context) error {
	if err := s.mail(ctx, before); err != nil {
		return err
	}
	if err := s.all(ctx); err != nil {
		return err
	}
	s.server.down.Store(true)
	if err := s.mail(ctx, mailings-before); err != nil {
		return err
	}
	look := time.NewTicker(50 * time.Millisecond)
	defer look.Stop()
	for {
		dead, err := s.letters.Count(ctx, dlq.Filter{Queue: queue})
		if err != nil {
			return err
		}
		if dead == (mailings-before)*perMailing {
			break
		}
		select {
		case <-look.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	stalled, _, err := s.Store().Trees(ctx, store.TreeFilter{StalledOnly: true, Queue: queue})
	if err != nil {
		return err
	}
	s.say("the mail server is down: %d letters are dead, and %d mailings wait", (mailings-before)*perMailing, len(stalled))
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

// groups says what died, and returns the filter for what the outage killed: a queue and a fingerprint.
func (s *shop) groups(ctx context.Context) (dlq.Filter, error) {
	groups, _, err := s.letters.Groups(ctx, dlq.Filter{Queue: queue})
	if err != nil || len(groups) == 0 {
		return dlq.Filter{}, err
	}
	for _, g := range groups { // the largest first
		s.say("%5d  %s  %-14s  %s  %s", g.Count, g.Kind, g.Reason, g.Fingerprint, tree.FoldError(g.Error))
	}
	return dlq.Filter{Queue: queue, Fingerprint: groups[0].Fingerprint}, nil
}

// only leaves dead letters of a tree alone that did not match: here those that no retry helps.
func only() dlq.Options { return dlq.Options{Only: true} }

// plan says what a retry would do.
func (s *shop) plan(ctx context.Context, refused dlq.Filter) error {
	plan, _, err := s.letters.PlanMatching(ctx, only(), refused)
	if err != nil {
		return err
	}
	s.say("the server is back: a retry would bring back %d letters of %d mailings, and leave %d", plan.Jobs, plan.Trees, plan.Left)
	s.server.down.Store(false)
	return nil
}

// trial retries one tree, whole, and waits for it.
func (s *shop) trial(ctx context.Context, refused dlq.Filter) error {
	refused.RootID = s.roots[len(s.roots)-1]
	entries, _, err := s.letters.List(ctx, refused, dlq.Page{Limit: 1})
	if err != nil {
		return err
	}
	if len(entries) == 0 {
		return fmt.Errorf("nothing of tree %d is dead", refused.RootID)
	}
	retried, err := s.letters.Retry(ctx, s.by, dlq.Options{}, entries[0].ID)
	if err != nil {
		return err
	}
	result, err := engine.Wait[string](ctx, s.Client, refused.RootID)
	if err != nil {
		return err
	}
	s.say("one mailing as a trial: %d letters came back with one of them, and it completed: %s", retried.Jobs, result)
	return nil
}

// bulk retries the rest. Should this program end meanwhile, a reaper goes on with it; Run carries it on, and tells.
func (s *shop) bulk(ctx context.Context, refused dlq.Filter) error {
	b, err := s.letters.Start(ctx, s.by, dlq.BulkSpec{
		Kind: dlq.BulkRetry, Filter: refused, Options: only(),
		Pace:   60,                                           // a second, so that what has just recovered is not run over
		Canary: &dlq.Canary{Trees: 2, Within: time.Minute},   // two letters are to be sent first
		Stop:   &dlq.BulkStop{Share: 0.1, After: perMailing}, // or when more than a tenth of it died again
	})
	if err != nil {
		return err
	}
	s.say("a bulk retry of the other %d: %s", b.Matched, b.State)
	state := b.State
	ended, err := s.letters.Run(ctx, b.ID, func(b dlq.Bulk) {
		if b.State != state && !b.State.Ended() {
			state = b.State
			s.say("  its canary came through: %s", state)
		}
	})
	if err != nil {
		return err
	}
	s.say("  %s: %d letters came back, %d refused, %d died again", ended.State, ended.Jobs, ended.Refused, ended.Died)
	if ended.State != store.BulkDone {
		return fmt.Errorf("bulk retry %d: %s: %s", ended.ID, ended.State, ended.Why)
	}
	return nil
}

// correct mends the letter that no retry helps.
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
		s.say("left: %s of %s; it goes to %s", letter.Reason, letter.Error, corrected)
		by := dlq.By{Actor: s.by.Actor, Reason: "the address was mistyped"}
		if _, err := s.letters.EditAndRetry(ctx, by, left[i].ID, dlq.Edit{Args: args}, only()); err != nil {
			return err
		}
	}
	return nil
}

// all waits for all mailings.
func (s *shop) all(ctx context.Context) error {
	for _, id := range s.roots {
		if _, err := engine.Wait[string](ctx, s.Client, id); err != nil {
			return err
		}
	}
	dead, err := s.letters.Count(ctx, dlq.Filter{Queue: queue})
	s.say("%d mailings completed, %d letters are dead", len(s.roots), dead)
	return err
}

func (s *shop) say(format string, args ...any) { fmt.Fprintf(s.out, format+"\n", args...) }
