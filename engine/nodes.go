package engine

import (
	"context"
	"database/sql"
	"errors"
	"iter"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Errors that only a Citus cluster returns, wrapped.
var (
	ErrTenant    = cluster.ErrTenant    // an insert has no tenant ([Client.ForTenant]), or one of the wrong type
	ErrWrongNode = cluster.ErrWrongNode // the caller's transaction is not on the job's node
)

// TenantClient inserts new trees on the node of one tenant. Get one from [Client.ForTenant].
type TenantClient struct{ Inserter }

// ForTenant returns a client for one tenant of a Citus cluster. It performs no I/O. A single server ignores the tenant.
func (c *Client) ForTenant(tenant string) TenantClient {
	return TenantClient{Inserter{client: c.root, tenant: tenant}}
}

// InTx is [Client.InTx] for a transaction on the coordinator or on a node.
func (t TenantClient) InTx(tx pgx.Tx) Inserter { return t.in(store.PgxTx(tx), tx == nil) }

// InSQLTx is [Client.InSQLTx] for a transaction on the coordinator or on a node.
func (t TenantClient) InSQLTx(tx *sql.Tx) Inserter { return t.in(store.SQLTx(tx), tx == nil) }

// Stream is [Client.Stream] on the tenant's node.
func (t TenantClient) Stream(ctx context.Context, parent *tree.Node, children iter.Seq2[*tree.Node, error]) (Streamed, error) {
	if err := t.findTenant(ctx); err != nil {
		return Streamed{}, err
	}
	out, err := t.client.Stream(ctx, parent, children)
	if !errors.As(err, new(*StreamError)) && t.followTenant(ctx, err) {
		return t.client.Stream(ctx, parent, children)
	}
	return out, err
}

// Stores returns the store of each node of a Citus cluster, by the node's number. A single server has the number 0.
func (c *Client) Stores(ctx context.Context) (map[int]*store.Store, error) {
	nodes, err := cluster.Nodes(ctx, c.root.db)
	stores := map[int]*store.Store{}
	for _, node := range nodes {
		stores[node.Number] = c.on(node).store
	}
	return stores, err
}

// StoreOf returns the store of a job's node. On a single server, that is [Client.Store].
func (c *Client) StoreOf(ctx context.Context, id tree.ID) (*store.Store, error) {
	return onJob(ctx, c, id, func(c *Client) (*store.Store, error) { return c.store, nil })
}

// on returns the client of a node, which inserts and wakes there. It still finds other nodes by tenant and by id.
func (c *Client) on(node cluster.Node) *Client {
	if node.Number == 0 {
		return c
	}
	found, ok := c.root.nodes.Load(node.DB.Pool())
	if !ok {
		on := newClient(pgdb.With(c.store, pgdb.Like(node.DB, c.db)), c.logger, c.hooks)
		on.root, on.node = c.root, node.Number
		on.total = c.total
		found, _ = c.root.nodes.LoadOrStore(node.DB.Pool(), on)
	}
	return found.(*Client)
}

// onJob calls f with the client of a job's node.
func onJob[T any](ctx context.Context, c *Client, id tree.ID, f func(*Client) (T, error)) (none T, err error) {
	i := c.Inserter
	if err := i.findJob(ctx, id); err != nil {
		return none, err
	}
	return f(i.client)
}

// findTenant points the inserter at its tenant's node, if it has a tenant.
func (i *Inserter) findTenant(ctx context.Context) error {
	if err := i.usable(); err != nil || i.tenant == "" {
		return err
	}
	node, tx, err := cluster.RouteTenant(ctx, i.client.root.db, i.tx, i.tenant)
	i.client, i.tx = i.client.on(node), tx
	return err
}

// followTenant reports whether err is the refusal of a retired node, and the inserter can try again on its tenant's new one.
// A caller's transaction has failed by then, but its next one finds that node.
func (i *Inserter) followTenant(ctx context.Context, err error) bool {
	return i.tenant != "" && cluster.IsDrained(err) && cluster.Refresh(ctx, i.client.root.db) == nil && i.tx == nil && i.findTenant(ctx) == nil
}

// findJob points the inserter at a job's node.
func (i *Inserter) findJob(ctx context.Context, id tree.ID) error {
	if err := i.usable(); err != nil {
		return err
	}
	node, tx, err := cluster.RouteID(ctx, i.client.root.db, i.tx, i.tenant, int64(id))
	i.client, i.tx = i.client.on(node), tx
	return err
}
