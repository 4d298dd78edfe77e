package engine

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/internal/faultlog"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// ClientConfig configures a client. The zero value is fit for use.
type ClientConfig struct {
	Schema string // of Coppice's tables; "": store.DefaultSchema
	// Logger is also that of its workers, unless they have their own; nil: logs nothing, not even that a job is dead.
	// Up to 50 jobs that died have a line in 30 seconds; of more the last has one when these are over, or the worker
	// stops, with the number of the others as failures_since. The dead-letter queue has them all.
	Logger *slog.Logger
}

// Client inserts jobs, waits for them ([Wait]), and changes them. It needs no handlers and no worker, is
// safe for concurrent use, and has no goroutine while it is idle. It has the methods of the [Inserter] that it
// embeds: [Inserter.Insert], [Inserter.InsertMany], [Inserter.AddChildren] and [Inserter.Seal].
type Client struct {
	Inserter
	store  *store.Store
	logger *slog.Logger
	notes  *notifier
	waits  *waits
	shares *inserts

	made    time.Time
	resetAt atomic.Int64 // when the pool was told to connect anew, in nanoseconds since made; 0: it was not
	silence silence      // of the database, to inserts

	mu     sync.Mutex
	wakers map[*Worker]struct{} // workers of this process, woken without a round trip; guarded by mu
}

// NewClient returns a client on a pool, which the caller closes. It does no I/O. Errors: a nil pool, or a
// schema name that PostgreSQL would not take.
func NewClient(pool *pgxpool.Pool, config ClientConfig) (*Client, error) {
	st, err := store.New(pool, config.Schema)
	if err != nil {
		return nil, err
	}
	config.Logger = faultlog.Guard(config.Logger)
	c := &Client{made: time.Now(), store: st, logger: config.Logger, wakers: map[*Worker]struct{}{}}
	c.notes = newNotifier(st, config.Logger, c.unanswered)
	c.waits = newWaits(c)
	c.shares = newInserts(st)
	c.Inserter = Inserter{client: c}
	return c, nil
}

// Close waits until the wake-ups of earlier inserts have been sent, or ctx ends. Call it before a
// short-lived program exits; the client can still be used.
func (c *Client) Close(ctx context.Context) error { return c.notes.flush(ctx) }

// Store returns the store that the client works on.
func (c *Client) Store() *store.Store { return c.store }

// InTx returns an inserter that works in the caller's transaction: jobs exist, and parents are sealed, when
// it commits. Workers find them within their poll interval, or at once if [Client.Wake] is called after the
// commit. A refused insert leaves the transaction usable; an error of the database itself may abort it, like
// that of any statement. In isolation levels above READ COMMITTED, a dedup key that is held by a job which
// the transaction cannot see is a serialization failure (40001).
func (c *Client) InTx(tx pgx.Tx) Inserter {
	if tx == nil {
		return Inserter{client: c, noTx: true}
	}
	return Inserter{client: c, tx: store.PgxTx(tx)}
}

// InSQLTx is [Client.InTx] for a transaction of database/sql, with any driver for PostgreSQL.
func (c *Client) InSQLTx(tx *sql.Tx) Inserter {
	if tx == nil {
		return Inserter{client: c, noTx: true}
	}
	return Inserter{client: c, tx: store.SQLTx(tx)}
}

// resetEvery is how often a client has its pool connect anew at most.
const resetEvery = time.Second

// unanswered has the pool connect anew if err says that the database did not answer in time: where one
// connection has gone dark the others have too, and to find that out costs as long for each of them.
func (c *Client) unanswered(err error) {
	if !pgconn.Timeout(err) {
		// The pool asks connections that were idle whether they are there, and says no more of the silence
		// than of a long line. But a line there is only where all connections are taken.
		if !errors.Is(err, context.DeadlineExceeded) || c.store.PoolExhausted() {
			return
		}
	}
	now, last := int64(time.Since(c.made)), c.resetAt.Load()
	if (last == 0 || now-last >= int64(resetEvery)) && c.resetAt.CompareAndSwap(last, now) {
		c.store.Pool().Reset()
	}
}

// inserted notes whether an insert that began at a time was answered. How long that may take its caller
// says, who may have little patience with a server that is only slow, or no time left: the pool connects anew
// once inserts have waited for silentFor, and nobody was answered meanwhile.
func (c *Client) inserted(began time.Time, err error) {
	heard := err == nil || !pgconn.Timeout(err) && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled)
	if c.silence.after(began.Sub(c.made), time.Since(c.made), heard) >= silentFor {
		c.unanswered(err)
	}
}

// silentFor is how long the database must be silent to inserts until their connections are taken to be dark.
const silentFor = time.Second

// silence is for how long inserts have waited since one was answered. Its times are since the client was made.
type silence struct {
	mu     sync.Mutex    // protects following fields
	heard  time.Duration // when one was answered last
	until  time.Duration // up to when waited is counted: inserts wait side by side
	waited time.Duration
}

// after adds an insert, and returns how long the silence is by now; 0 if somebody was answered since it began.
func (s *silence) after(began, ended time.Duration, heard bool) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if heard {
		s.heard, s.waited = max(s.heard, ended), 0
	}
	if heard || s.heard > began {
		return 0
	}
	s.waited += max(ended-max(began, s.until), 0)
	s.until = max(s.until, ended)
	return s.waited
}

// Wake tells workers that the queues may have jobs. Wake-ups are sent within milliseconds; if one is lost,
// workers find the jobs within their poll interval.
func (c *Client) Wake(queues ...string) { c.signal(queues, (*lane).wake) }

// ended tells those who wait for jobs that they have ended: in this process directly, in others by a hint.
func (c *Client) ended(ids []tree.ID) {
	if len(ids) > 0 {
		c.waits.ended(ids...)
		c.notes.markEnded(ids)
	}
}

func (c *Client) addWaker(w *Worker) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wakers[w] = struct{}{}
}

func (c *Client) removeWaker(w *Worker) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.wakers, w)
}

// Inserter inserts jobs, adds children to open ones and seals them, in transactions of its own or in the
// caller's. Get one from a [Client]; the zero value, and that of a nil transaction, returns errors.
type Inserter struct {
	client *Client
	tx     store.Tx // nil: its own
	noTx   bool     // the caller's was nil: outside of it nothing may be inserted
}

// usable says why nothing can be written.
func (i Inserter) usable() error {
	switch {
	case i.client == nil:
		return errors.New("the inserter has no client; use one of NewClient, or what its InTx returns")
	case i.noTx:
		return errors.New("the transaction is nil")
	}
	return nil
}

// Receipt is the result of inserting one node.
type Receipt struct {
	// ID is the job's id; of a tree, the root's. Of a duplicate it is that of the live job that holds the
	// key.
	ID tree.ID
	// Duplicate: a live job held the dedup key, so nothing was inserted.
	Duplicate bool
	// Closing: that job is being cancelled or stopped, and will not run again. To have the work done all the
	// same, insert it again when that one has ended ([Wait]).
	Closing bool
	// Stalled: that job waits, and a dead letter holds its tree up. The key stays held, and all that is inserted with it a
	// duplicate, until the dead letter is retried or deleted.
	Stalled bool
	// Replaced: a live job held the dedup key, and was replaced in place (tree.Replace).
	Replaced bool
	// Signal says whether workers are told of what was inserted.
	Signal Signal
	// Skipped are nodes of a tree that were left out because live jobs hold their dedup keys (tree.Skip).
	Skipped []SkippedNode
	// IDs are the ids of the node and everything below it, in preorder: each node before its children, each
	// branch whole before the next. 0 for a node that was skipped. A duplicate has the holder's id alone.
	IDs []tree.ID
}

// SkippedNode is a node that was left out of its tree, with all that was below it.
type SkippedNode struct {
	Path string  // as tree.Plan.Path gives it
	Key  string  // its dedup key
	ID   tree.ID // the live job that holds the key
	// Closing and Stalled say of that job what they do in a [Receipt].
	Closing, Stalled bool
}

// DuplicateError refuses a tree, whole, because a live job holds the dedup key of one of its nodes.
type DuplicateError = store.DuplicateError

// Insert inserts a job, or a whole tree, in one transaction. All limits are checked before anything is
// written. If a live job holds the dedup key of a single job, nothing is inserted and the [Receipt] names
// that job; a tree with such a node is refused (see [tree.OnDuplicate] for other policies).
//
// Errors: [*tree.InvalidError], [*DuplicateError], *migrations.MissingError, or the database's. If the
// connection broke, the job may or may not exist; with a dedup key it is safe to insert it again.
//
// Once the insert has been sent, only ctx limits the wait for the answer. Give ctx a deadline if the network may
// drop connections silently.
func (i Inserter) Insert(ctx context.Context, node *tree.Node) (Receipt, error) {
	out, err := i.InsertMany(ctx, node)
	if err != nil {
		return Receipt{}, err
	}
	return out[0], nil
}

// InsertMany inserts several jobs and trees in one transaction, like Insert, and returns a receipt for each,
// in order.
func (i Inserter) InsertMany(ctx context.Context, nodes ...*tree.Node) ([]Receipt, error) {
	if err := i.usable(); err != nil {
		return nil, fmt.Errorf("coppice: insert: %w", err)
	}
	plan, err := tree.NewPlan(nodes...)
	if err != nil {
		return nil, err
	}
	var rows []store.Inserted
	if i.tx != nil {
		rows, err = i.client.store.InsertTx(ctx, i.tx, plan)
	} else {
		began := time.Now()
		rows, err = i.client.shares.insert(ctx, plan)
		i.client.inserted(began, err)
	}
	if err != nil {
		return nil, err
	}
	signal := Signal{Cause: ErrInTransaction}
	if i.tx == nil {
		signal = i.client.signal(plan.Queues(), wakeFor(plan))
	}
	out := receipts(plan, rows)
	for n := range out {
		if !out[n].Duplicate || out[n].Replaced {
			out[n].Signal = signal
		}
	}
	if job := JobFrom(ctx); job != nil && job.worker != nil {
		job.worker.missSuccessor(job, out)
	}
	return out, nil
}

// missSuccessor warns, once for each kind, that a handler inserted nothing because its own job holds the
// dedup key. That was probably meant to be the job's next run, which now does not exist.
func (w *Worker) missSuccessor(job *JobInfo, inserted []Receipt) {
	if !slices.ContainsFunc(inserted, func(r Receipt) bool { return r.Duplicate && r.ID == job.ID }) {
		return
	}
	if w.warnsFirst(inOwnWay, job.Kind) {
		w.config.Logger.LogAttrs(context.Background(), slog.LevelWarn,
			"coppice: a handler has inserted nothing, for its own job holds the dedup key until it has ended; give the job's next run a key of its own, or return Snooze", job.LogAttrs()...)
	}
}

func receipts(plan *tree.Plan, rows []store.Inserted) []Receipt {
	ids := make([]tree.ID, len(rows))
	for n, r := range rows {
		ids[n] = r.ID
	}
	out := make([]Receipt, 0, plan.Roots)
	for from := 0; from < len(rows); {
		to := from + 1
		for to < len(rows) && plan.Specs[to].Root == from {
			to++
		}
		r := Receipt{ID: rows[from].ID, Duplicate: rows[from].Duplicate, Closing: rows[from].Closing, Stalled: rows[from].Stalled, Replaced: rows[from].Replaced}
		for i := from + 1; i < to && !r.Duplicate; i++ {
			if rows[i].Duplicate { // below a root that was inserted: it was skipped
				r.Skipped = append(r.Skipped, SkippedNode{plan.Path(i), plan.Specs[i].DedupKey, rows[i].ID, rows[i].Closing, rows[i].Stalled})
				ids[i] = 0
			}
		}
		if r.IDs = ids[from:to:to]; r.Duplicate {
			r.IDs = ids[from : from+1 : from+1]
		}
		out = append(out, r)
		from = to
	}
	return out
}
