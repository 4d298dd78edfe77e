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

// ClientConfig configures a client. The zero value is ready to use.
type ClientConfig struct {
	Schema string // the schema of Coppice's tables; empty means store.DefaultSchema
	// Logger is used by the client and by those of its workers that have none of their own. Nil disables logging, even
	// of dead jobs.
	//
	// Up to 50 dead jobs are logged per 30 seconds. If more die, the last is logged when that interval ends or the
	// worker stops, with the number omitted as failures_since. All of them are in the dead-letter queue.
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
	resetAt atomic.Int64 // time of the last pool reset, in nanoseconds since made; 0: never
	silence silence      // how long inserts have had no response

	mu     sync.Mutex
	wakers map[*Worker]struct{} // workers of this process, woken without a round trip; guarded by mu
}

// NewClient returns a client that uses pool, which the caller must close. It performs no I/O. It returns an error if
// pool is nil or the schema name is not valid in PostgreSQL.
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

// InTx returns an inserter that uses the caller's transaction: inserts and seals take effect when it commits. Workers
// find the jobs within their poll interval, or immediately if [Client.Wake] is called after the commit.
//
// A refused insert leaves the transaction usable; a database error may abort it, as with any statement. At isolation
// levels above READ COMMITTED, a dedup key held by a job that the transaction cannot see causes a serialization failure
// (40001).
func (c *Client) InTx(tx pgx.Tx) Inserter {
	if tx == nil {
		return Inserter{client: c, noTx: true}
	}
	return Inserter{client: c, tx: store.PgxTx(tx)}
}

// InSQLTx is like [Client.InTx] for a database/sql transaction, with any PostgreSQL driver.
func (c *Client) InSQLTx(tx *sql.Tx) Inserter {
	if tx == nil {
		return Inserter{client: c, noTx: true}
	}
	return Inserter{client: c, tx: store.SQLTx(tx)}
}

// resetEvery is the minimum interval between pool resets by one client.
const resetEvery = time.Second

// unanswered resets the pool if err is a database timeout. If one connection was silently dropped, the others were too,
// and each would take another timeout to detect.
func (c *Client) unanswered(err error) {
	if !pgconn.Timeout(err) {
		// The pool pings idle connections, and an unanswered ping gives the same error as a long wait for a free
		// connection. The latter is possible only if the pool is exhausted.
		if !errors.Is(err, context.DeadlineExceeded) || c.store.PoolExhausted() {
			return
		}
	}
	now, last := int64(time.Since(c.made)), c.resetAt.Load()
	if (last == 0 || now-last >= int64(resetEvery)) && c.resetAt.CompareAndSwap(last, now) {
		c.store.Pool().Reset()
	}
}

// inserted records whether an insert got a response. One timeout proves little, because the caller's deadline may be
// short or already past. The pool is therefore reset only after inserts have waited for silentFor with no response to
// any of them.
func (c *Client) inserted(began time.Time, err error) {
	heard := err == nil || !pgconn.Timeout(err) && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled)
	if c.silence.after(began.Sub(c.made), time.Since(c.made), heard) >= silentFor {
		c.unanswered(err)
	}
}

// silentFor is how long inserts must go without a response before their connections are presumed dead.
const silentFor = time.Second

// silence tracks how long inserts have waited since the last response. Its times are relative to the client's creation.
type silence struct {
	mu     sync.Mutex    // protects following fields
	heard  time.Duration // time of the last response
	until  time.Duration // end of the time counted in waited, so that concurrent waits count once
	waited time.Duration
}

// after records an insert and returns the total silence, or 0 if any insert got a response since this one began.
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

// ended notifies waiters that the jobs have ended: directly in this process, and by NOTIFY in others.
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

// Inserter inserts jobs, adds children to open jobs and seals them, in its own transactions or in the caller's. Get one
// from a [Client]. The zero value and an Inserter for a nil transaction return errors.
type Inserter struct {
	client *Client
	tx     store.Tx // nil: uses its own transactions
	noTx   bool     // the caller passed a nil transaction; nothing may be inserted without one
}

// usable returns an error if the inserter cannot write.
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
	// ID is the id of the job, or of the tree's root. For a duplicate, it is the id of the live job that holds the key.
	ID tree.ID
	// Duplicate is true if a live job held the dedup key, so nothing was inserted.
	Duplicate bool
	// Closing is true if the key's holder is being cancelled or stopped and will not run again. To get the work done,
	// insert the job again after the holder has ended ([Wait]).
	Closing bool
	// Stalled is true if the key's holder is waiting and a dead letter blocks its tree. Every insert with that key is a
	// duplicate until the dead letter is retried or deleted.
	Stalled bool
	// Replaced is true if a live job held the dedup key and was replaced in place (tree.Replace).
	Replaced bool
	// Signal reports whether workers were notified of the new jobs.
	Signal Signal
	// Skipped lists the nodes that were left out of the tree because live jobs hold their dedup keys (tree.Skip).
	Skipped []SkippedNode
	// IDs lists the ids of the node and its descendants in preorder: each node before its children, and each branch
	// before the next. Skipped nodes have id 0. For a duplicate, it contains only the holder's id.
	IDs []tree.ID
}

// SkippedNode is a node that was left out of its tree, along with its descendants.
type SkippedNode struct {
	Path string  // as returned by tree.Plan.Path
	Key  string  // its dedup key
	ID   tree.ID // the live job that holds the key
	// Closing and Stalled describe the key's holder, as in [Receipt].
	Closing, Stalled bool
}

// DuplicateError is returned when a whole tree is refused because a live job holds the dedup key of one of its nodes.
type DuplicateError = store.DuplicateError

// Insert inserts a job, or a whole tree, in one transaction. All limits are checked before anything is
// written. If a live job holds the dedup key of a single job, nothing is inserted and the [Receipt] names
// that job; a tree with such a node is refused (see [tree.OnDuplicate] for other policies).
//
// Errors: [*tree.InvalidError], [*DuplicateError], *migrations.MissingError, or a database error. If the connection
// broke, the job may or may not exist; with a dedup key it is safe to insert it again.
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
		job.worker.linger.pause()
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
			"coppice: a handler's insert was skipped because its own job holds the dedup key until it ends; give the next run a different key, or return Snooze", job.LogAttrs()...)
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
			if rows[i].Duplicate { // a duplicate below an inserted root was skipped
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
