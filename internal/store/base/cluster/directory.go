package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/util/citus"
	"github.com/coppicehq/coppice/migrations"
)

// RefreshInterval is how often a process reads the nodes and the placement of shards.
const RefreshInterval = 3 * time.Second

// directory is what a DB knows of its cluster.
type directory struct {
	current atomic.Pointer[membership] // nil: not read yet, or closed
	reads   atomic.Int64               // begun so far
	tenants shardCache

	mu      sync.Mutex // protects following fields, and changes to current
	applied int64      // the read that current is from
	pools   map[int]*nodePool
	stop    context.CancelFunc // of the goroutine that refreshes; nil: there is none
}

// membership is one reading of the catalogs. It does not change.
type membership struct {
	single     bool
	nodes      []Node
	tenantType string        // as SQL
	shards     map[int64]int // the number of each shard's node
	outdated   chan struct{} // closed when it is replaced
}

func directoryOf(db *pgdb.DB) *directory { return pgdb.StateOf[directory](db) }

func (m *membership) nodesFor(db *pgdb.DB) []Node {
	if m.single {
		return []Node{{Home: true, DB: db}}
	}
	return pgdb.Column(m.nodes, func(n Node) Node {
		n.DB = pgdb.Like(n.DB, db)
		return n
	})
}

// Check is [pgdb.DB.CheckSchema], except that it accepts the coordinator of a cluster. It does not connect to the nodes.
func Check(ctx context.Context, db *pgdb.DB) error {
	err := db.CheckSchema(ctx)
	if coordinator, ok := errors.AsType[*migrations.CoordinatorError](err); ok && coordinator.Initialized {
		return directoryOf(db).read(ctx, db)
	}
	if err == nil {
		directoryOf(db).current.CompareAndSwap(nil, &membership{single: true})
	}
	return err
}

// load returns what is known, and asks the database if that is nothing.
func (d *directory) load(ctx context.Context, db *pgdb.DB) (*membership, error) {
	if m := d.current.Load(); m != nil {
		return m, nil
	}
	// Reads the system catalog, which needs no privilege; no locks.
	const find = `SELECT coalesce(bool_or(c.relname = 'dead_jobs'), false), coalesce(bool_or(c.relname = 'nodes'), false)
		FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		WHERE (n.nspname, c.relname) IN (($1::text, 'dead_jobs'), ($2::text, 'nodes'))`
	var hasTables, hasCatalog bool
	err := db.WithConn(ctx, catalogRead(db), func(conn *pgx.Conn) error {
		return conn.QueryRow(ctx, find, pgx.QueryExecModeExec, db.Schema(), citus.Catalog(db.Schema())).Scan(&hasTables, &hasCatalog)
	})
	switch {
	case hasTables:
		d.current.CompareAndSwap(nil, &membership{single: true})
	case hasCatalog:
		err = d.read(ctx, db)
	}
	if m := d.current.Load(); m != nil || err != nil {
		return m, err
	}
	return &membership{single: true}, nil // not remembered, because it may yet be set up either way
}

// Refresh reads the nodes and the placement of shards now.
func Refresh(ctx context.Context, db *pgdb.DB) error {
	if is, err := Is(ctx, db); !is {
		return err
	}
	return directoryOf(db).read(ctx, db)
}

// SQL replaces {c} in a statement with the catalog's name.
func SQL(db *pgdb.DB, text string) string {
	return strings.ReplaceAll(text, "{c}", pgx.Identifier{citus.Catalog(db.Schema())}.Sanitize())
}

// membersSQL lists the nodes with the shards of the table $1. It reads only catalogs, and takes no row locks.
const membersSQL = `SELECT n.number, coalesce(c.nodename, n.host), coalesce(c.nodeport, n.port), n.home, c.groupid IS NULL,
		array(SELECT p.shardid FROM pg_dist_placement p JOIN pg_dist_shard s USING (shardid)
			WHERE p.groupid = c.groupid AND s.logicalrelid = $1::text::regclass),
		(SELECT format_type(atttypid, -1) FROM pg_attribute WHERE attrelid = $1::text::regclass AND attname = 'tenant'),
		` + restoredSQL + `
	FROM {c}.nodes n LEFT JOIN pg_dist_node c ON c.groupid = n.group_id AND c.noderole = 'primary'
	WHERE NOT n.retired ORDER BY n.number`

func (d *directory) read(ctx context.Context, db *pgdb.DB) error {
	type row struct {
		Number int
		Address
		Home, Removed bool
		Shards        []int64
		TenantType    string
		Restored      bool
	}
	read := d.reads.Add(1)
	rows, err := query[row](ctx, db, SQL(db, membersSQL), SQL(db, "{c}.tenants"))
	if err != nil {
		return fmt.Errorf("read the nodes from the coordinator: %w", err)
	}
	if len(rows) == 0 {
		return &migrations.CoordinatorError{Schema: db.Schema()}
	}
	if rows[0].Restored {
		return errRestored
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if read < d.applied || ctx.Err() != nil {
		return ctx.Err()
	}
	if d.stop == nil {
		var following context.Context
		following, d.stop = context.WithCancel(context.Background())
		d.pools = map[int]*nodePool{}
		go d.refresh(following, db) //nolint:contextcheck // it outlives the call
	}
	m := &membership{tenantType: rows[0].TenantType, shards: map[int64]int{}, outdated: make(chan struct{})}
	for _, r := range rows {
		pool := d.pools[r.Number] // that of a retired node stays open for the calls that still use it
		if pool == nil {
			if pool, err = openNode(context.WithoutCancel(ctx), db, r.Address); err != nil {
				return err
			}
			d.pools[r.Number] = pool
		}
		pool.moveTo(r.Address)
		m.nodes = append(m.nodes, Node{r.Number, r.String(), r.Home, r.Removed, len(r.Shards), pool.db})
		for _, shard := range r.Shards {
			m.shards[shard] = r.Number
		}
	}
	d.applied = read
	d.replaceLocked(m)
	return nil
}

func (d *directory) replaceLocked(m *membership) {
	if old := d.current.Swap(m); old != nil && !old.single {
		close(old.outdated)
	}
}

// refresh keeps the directory current. Its owner need not close a store, so it closes the nodes' pools after the coordinator's.
func (d *directory) refresh(ctx context.Context, db *pgdb.DB) {
	for backoff.Sleep(ctx, RefreshInterval) == nil {
		limited, cancel := context.WithTimeout(ctx, connectTimeout)
		if pgdb.IsPoolClosed(d.read(limited, db)) {
			Close(db)
		}
		cancel()
	}
}

// Close closes the connections to the nodes. Otherwise that follows within [RefreshInterval] of closing db's pool.
func Close(db *pgdb.DB) {
	d := directoryOf(db)
	d.mu.Lock()
	pools := d.pools
	if d.stop != nil {
		d.stop()
		d.stop, d.pools = nil, nil
		d.replaceLocked(nil)
	}
	d.mu.Unlock()
	for _, p := range pools {
		p.db.Pool().Close()
	}
}

// catalogRead returns options that do not wait long for the pool: callers' transactions may hold every connection.
func catalogRead(db *pgdb.DB) pgdb.TxOptions {
	if directoryOf(db).current.Load() == nil && db.PoolExhausted() { // the first insert of such a transaction is waiting
		return pgdb.TxOptions{Retry: pgdb.NoRetry, PoolWait: time.Nanosecond}
	}
	return pgdb.TxOptions{Retry: pgdb.NoRetry, PoolWait: pgdb.ShortPoolWait}
}

// query returns the rows of a statement, scanned into the fields of T in order.
func query[T any](ctx context.Context, db *pgdb.DB, sql string, args ...any) (all []T, err error) {
	err = db.WithConn(ctx, catalogRead(db), func(conn *pgx.Conn) error {
		rows, _ := conn.Query(ctx, sql, args...)
		all, err = pgx.CollectRows(rows, pgx.RowToStructByPos[T])
		return err
	})
	return all, err
}
