package incident

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// later is the delay of jobs that must stay scheduled.
const later = 24 * time.Hour

// Config describes an incident. The zero value is a small one in the default schema.
type Config struct {
	Schema string       // migrated, and with no jobs in the shop's queues
	Size   Size         // [Full] or [Small]; zero means Small
	Seed   uint64       // in an unused schema, the same seed gives the same ids, args and errors
	Logger *slog.Logger // for the client and its workers; nil disables logging
}

// Superseded is a dead mail whose dedup key a newer job has taken.
type Superseded struct {
	ID        tree.ID
	Newer     tree.ID
	Key       string
	Completed bool // the newer job has sent the mail; otherwise it is scheduled for the next day
}

// Incident is an outage and what it left behind. Its methods are safe for concurrent use.
type Incident struct {
	Client     *engine.Client
	Size       Size
	Roots      map[string][]tree.ID // the trees by the kind of their root, ascending
	Held       []tree.ID            // the roots of the held trees
	Superseded []Superseded
	Typos      []Typo

	pool     *pgxpool.Pool
	schema   string
	seed     uint64
	outage   atomic.Bool
	affected map[tree.Args]bool // the jobs that fail during the outage
	expected []Mail             // what a complete clean-up has sent
	records  records
}

// Create inserts the shop's trees and runs them through an outage. When it returns, the outage is over and its worker
// has stopped.
func Create(ctx context.Context, pool *pgxpool.Pool, config Config) (*Incident, error) {
	client, err := engine.NewClient(pool, engine.ClientConfig{Schema: config.Schema, Logger: config.Logger})
	if err != nil {
		return nil, err
	}
	in := &Incident{
		Client: client, Size: cmp.Or(config.Size, Small()), Roots: map[string][]tree.ID{}, Typos: typos(),
		pool: pool, schema: cmp.Or(config.Schema, store.DefaultSchema), seed: config.Seed,
	}
	if err := in.create(ctx); err != nil {
		return nil, fmt.Errorf("create the incident: %w", err)
	}
	return in, nil
}

func (in *Incident) create(ctx context.Context) (err error) {
	p := newPlanner(in.seed, 1000)
	keyed := p.plan(in.Size)
	in.affected = p.affected
	mails, err := in.insert(ctx, p.trees)
	if err != nil {
		return err
	}

	worker, err := in.NewWorker()
	if err != nil {
		return err
	}
	in.SetOutage(true)
	if err := worker.Start(ctx); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, worker.Stop(context.WithoutCancel(ctx)), in.Client.Close(ctx)) }()
	if err := in.Drain(ctx); err != nil {
		return err
	}
	in.SetOutage(false)

	in.Held = slices.Clone(in.Roots[KindInvoices][:in.Size.Held])
	for _, root := range in.Held {
		by := engine.By{Actor: "on-call", Reason: "no charges until the payment provider is back"}
		if _, err := in.Client.Hold(ctx, root, engine.ScopeTree, by); err != nil {
			return err
		}
	}
	for i, m := range keyed {
		completed, delay := i < in.Size.SupersededCompleted, later
		if completed {
			delay = 0
		}
		newer, err := in.Client.Insert(ctx, tree.New(m, tree.Queue(QueueMail), tree.Dedup(m.dedupKey()), tree.Delay(delay)))
		if err != nil {
			return err
		}
		in.Superseded = append(in.Superseded, Superseded{ID: mails[m], Newer: newer.ID, Key: m.dedupKey(), Completed: completed})
	}
	return in.Drain(ctx)
}

// insert inserts the trees and returns the ids of their mails.
func (in *Incident) insert(ctx context.Context, trees []*plannedTree) (map[Mail]tree.ID, error) {
	mails := map[Mail]tree.ID{}
	for batch := range slices.Chunk(trees, 50) {
		nodes := make([]*tree.Node, len(batch))
		for i, t := range batch {
			nodes[i] = t.node()
		}
		receipts, err := in.Client.InsertMany(ctx, nodes...)
		if err != nil {
			return nil, err
		}
		for i, t := range batch {
			in.Roots[t.root.Kind()] = append(in.Roots[t.root.Kind()], receipts[i].ID)
			for j, child := range t.children {
				m, ok := child.args.(Mail)
				if !ok {
					continue
				}
				mails[m] = receipts[i].IDs[1+j]
				if k := slices.IndexFunc(in.Typos, func(t Typo) bool { return t.To == m.To }); k >= 0 {
					in.Typos[k].ID, m.To = mails[m], in.Typos[k].Corrected
				}
				in.expected = append(in.expected, m)
			}
		}
	}
	return mails, nil
}

// SetOutage starts or ends the outage. While it lasts, the jobs that it affected fail in the same way again.
func (in *Incident) SetOutage(on bool) { in.outage.Store(on) }

// Drain waits until no job of the shop is running, terminating, or due within a minute, except for held ones. A worker
// must be running. It does not wait for bulk operations.
func (in *Incident) Drain(ctx context.Context) error {
	query := `SELECT EXISTS (SELECT FROM ` + pgx.Identifier{in.schema, "jobs"}.Sanitize() + ` WHERE queue = ANY($1)
		AND (state = 'running' OR closing IS NOT NULL OR state <> 'waiting' AND NOT held AND run_at < now() + interval '1 minute'))`
	poll := time.NewTicker(25 * time.Millisecond)
	defer poll.Stop()
	for {
		var busy bool
		if err := in.pool.QueryRow(ctx, query, []string{QueueMedia, QueueBilling, QueueMail}).Scan(&busy); err != nil {
			return fmt.Errorf("wait for the shop's jobs: %w", err)
		}
		if !busy {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for the shop's jobs: %w", ctx.Err())
		case <-poll.C:
		}
	}
}

// SendScheduledMails makes the newer jobs in [Incident.Superseded] due, as if a day had passed.
func (in *Incident) SendScheduledMails(ctx context.Context) error {
	for _, s := range in.Superseded {
		if s.Completed {
			continue
		}
		if _, err := in.Client.RunNow(ctx, s.Newer, engine.ScopeJob, engine.By{Actor: "shop"}); err != nil {
			return err
		}
	}
	return nil
}
