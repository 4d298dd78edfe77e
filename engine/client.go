package engine

import (
	"context"
	"database/sql"
	"log/slog"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/engine/internal/budget"
	"github.com/coppicehq/coppice/engine/internal/hookqueue"
	"github.com/coppicehq/coppice/engine/internal/notifier"
	"github.com/coppicehq/coppice/engine/internal/waiters"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/probe"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/util/faultlog"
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
	// Codec encrypts the args, results, checkpoints and step results that the client and its workers store, and decrypts
	// those that they read. Payloads that were stored as plaintext stay readable. Nil stores plaintext. See package
	// engine/encryption.
	Codec Codec
	// MaxRunning is how many jobs the client's workers run at once, in all their queues together. Queues with work take turns, and
	// no job is claimed before it can start, which slows very short jobs. Zero or less means no limit but those of the queues.
	MaxRunning int
}

// Client inserts jobs, waits for them ([Wait]), and changes them. It needs no handlers and no worker, is
// safe for concurrent use, and has no goroutine while it is idle. It has the methods of the [Inserter] that it
// embeds: [Inserter.Insert], [Inserter.InsertMany], [Inserter.AddChildren], [Inserter.Seal] and [Inserter.SendSignal].
type Client struct {
	Inserter
	clientHandle
	store        *store.Store
	db           *pgdb.DB // of store
	logger       *slog.Logger
	notifier     *notifier.Notifier
	commits      *notifier.CommitWatcher
	waiters      *waiters.Set
	inserts      *insertBatcher
	keyedInserts *keyedInserter
	hooks        *clientHooks

	root  *Client       // the one from NewClient
	node  int           // its number in a cluster; 0: this is root
	nodes sync.Map      // only of root: the *Client for each node's pool
	total *budget.Total // see ClientConfig.MaxRunning; shared with the nodes; nil: no limit

	fakeInsert func(*tree.Plan) []enqueue.Inserted // replaces the database in enginetest.Call; otherwise nil

	created  time.Time
	silence  silence // how long inserts have had no response
	activity insertActivity

	mu    sync.Mutex
	local map[*fetcherSet]struct{} // of this client's workers, woken without a round trip; guarded by mu

	otherQueues otherQueues
}

type clientHandle = bridge.ClientHandle[Inserter, *Client]

// NewClient returns a client that uses pool, which the caller must close. It performs no I/O. It returns an error if
// pool is nil or the schema name is not valid in PostgreSQL.
func NewClient(pool *pgxpool.Pool, config ClientConfig) (*Client, error) {
	st, err := store.New(pool, config.Schema)
	if err != nil {
		return nil, err
	}
	c := newClient(st.WithCodec(config.Codec), faultlog.Guard(config.Logger), new(clientHooks))
	c.hooks.attempts = attemptFeed{state: probe.Of(c.db), queue: hookqueue.New(c.logger, probe.Of(c.db))}
	if config.MaxRunning > 0 {
		c.total = budget.NewTotal(config.MaxRunning)
	}
	return c, nil
}

func newClient(st *store.Store, logger *slog.Logger, hooks *clientHooks) *Client {
	c := &Client{created: time.Now(), store: st, db: pgdb.Of(st), logger: logger, hooks: hooks, local: map[*fetcherSet]struct{}{}}
	c.root, c.notifier = c, notifier.New(c.db, logger)
	c.commits = notifier.NewCommitWatcher(c.notifier, func(queues []string) { c.wakeLocal(queues, (*fetcher).wake) })
	c.waiters = waiters.New(c.db, c.logger, c.Wake)
	c.inserts, c.keyedInserts = newInsertBatcher(c.db), newKeyedInserter(c.db)
	c.Inserter = Inserter{client: c}
	c.clientHandle = bridge.NewClientHandle(func(tx pgdb.Tx) Inserter { return Inserter{client: c, tx: tx, ownTx: true} }, c.on)
	return c
}

// Close waits until the wake-ups of earlier inserts have been sent and queued [Hooks] have been called, or ctx ends. Call
// it before a short-lived program exits; the client can still be used. It does not wait for transactions that are still open.
func (c *Client) Close(ctx context.Context) error {
	if err := c.flushWakeups(ctx); err != nil {
		return err
	}
	for _, on := range c.nodes.Range {
		if err := on.(*Client).flushWakeups(ctx); err != nil {
			return err
		}
	}
	return c.hooks.flush(ctx)
}

// Store returns the store that the client works on. In a cluster, use [Client.Stores] or [Client.StoreOf] to read jobs.
func (c *Client) Store() *store.Store { return c.store }

// InTx returns an inserter that uses the caller's transaction: inserts and seals take effect when it commits. The client
// watches for the commit through its pool, and then wakes the workers of all processes. The transaction itself sends no NOTIFY,
// so it can be prepared.
//
// A rejected insert leaves the transaction usable; a database error may abort it, as with any statement. At isolation
// levels above READ COMMITTED, a dedup key held by a job that the transaction cannot see causes a serialization failure
// (40001).
func (c *Client) InTx(tx pgx.Tx) Inserter { return c.in(store.PgxTx(tx), tx == nil) }

// InSQLTx is like [Client.InTx] for a database/sql transaction, with any PostgreSQL driver.
func (c *Client) InSQLTx(tx *sql.Tx) Inserter { return c.in(store.SQLTx(tx), tx == nil) }
