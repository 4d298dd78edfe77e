//go:build unix

package tenants

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.Main(m) }

// must returns a function that requires a call to have succeeded, and returns its result.
func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		require.NoError(t, err)
		return value
	}
}

func errorOf[T any](_ T, err error) error { return err }

func count(t *testing.T, s *testcluster.Server, where string) (n int) {
	t.Helper()
	require.NoError(t, s.Pool.QueryRow(t.Context(), `SELECT count(*) FROM coppice.jobs WHERE `+where).Scan(&n))
	return n
}

// newClient returns a client that encrypts.
func newClient(t *testing.T, url string) *engine.Client {
	t.Helper()
	pool := must(pgxpool.New(t.Context(), url))(t)
	t.Cleanup(pool.Close)
	keys := must(encryption.ParseKeyring("k:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="))(t)
	client := must(engine.NewClient(pool, engine.ClientConfig{Codec: keys}))(t)
	t.Cleanup(func() { cluster.Close(pgdb.Of(client.Store())) })
	return client
}

func begin(t *testing.T, pool *pgxpool.Pool) pgx.Tx {
	t.Helper()
	tx := must(pool.Begin(t.Context()))(t)
	t.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	return tx
}

func tagFirst(ctx context.Context, in *engine.Insertion) (context.Context, error) {
	return ctx, in.Apply(0, tree.Tags("hooked"))
}

func oneChild(yield func(*tree.Node, error) bool) { yield(storetest.Tree(), nil) }

func TestSingleServerIgnoresTheTenant(t *testing.T) {
	t.Parallel()
	client, ctx := newClient(t, testdb.New(t).URL), t.Context()
	id := must(client.ForTenant("acme").Insert(ctx, storetest.Deduped("k")))(t).ID
	tx := begin(t, client.Store().Pool())
	assert.Equal(t, id, must(client.ForTenant("other").InTx(tx).Insert(ctx, storetest.Deduped("k")))(t).ID)
	assert.Same(t, client.Store(), must(client.StoreOf(ctx, id))(t))
	assert.Same(t, client.Store(), must(client.Stores(ctx))(t)[0])
	testcheck.AssertInvariants(t, client.Store())
}

func TestClusterClientFindsNodesByTenantAndID(t *testing.T) {
	t.Parallel()
	c, ctx := testcluster.New(t, 2), t.Context()
	client, by := newClient(t, c.URL), engine.By{Actor: "test"}
	require.ErrorIs(t, errorOf(engine.Wait[int](ctx, newClient(t, c.URL), 7)), engine.ErrNotKept)
	require.ErrorIs(t, errorOf(client.Insert(ctx, storetest.Tree())), engine.ErrTenant)
	require.ErrorIs(t, errorOf(client.ForTenant("").Stream(ctx, storetest.Tree(), oneChild)), engine.ErrTenant)
	require.ErrorIs(t, errorOf(client.InTx(begin(t, c.Pool)).Insert(ctx, storetest.Tree())), engine.ErrTenant)
	stores := must(client.Stores(ctx))(t)
	var deaths atomic.Int32
	client.AddHooks(engine.Hooks{BeforeInsert: tagFirst, OnDeadLetter: func(engine.DeadLetter) { deaths.Add(1) }})

	for i, node := range c.Nodes {
		tenant := client.ForTenant(c.TenantOn(i + 1))
		id := must(tenant.Insert(ctx, tree.New(storetest.Note{Text: "secret"}, tree.Delay(time.Hour))))(t).ID
		require.Equal(t, 1, count(t, node, `tags = '{hooked}' AND args::text !~ 'secret'`))
		assert.Same(t, stores[i+1], must(client.StoreOf(ctx, id))(t))
		assert.Equal(t, 1, must(client.Hold(ctx, id, engine.ScopeJob, by))(t).Changed)
		assert.Equal(t, 1, must(client.Release(ctx, id, engine.ScopeJob, by))(t).Changed)
		assert.Equal(t, 1, must(client.RunNow(ctx, id, engine.ScopeJob, by))(t).Changed)
		assert.Equal(t, 1, must(client.SetPriority(ctx, id, engine.ScopeJob, 3, by))(t).Changed)
		must(client.DeadLetter(ctx, id, engine.ScopeJob, by))(t)
		require.ErrorAs(t, errorOf(engine.Wait[int](ctx, client, id)), new(*engine.DeadError))

		tx := begin(t, node.Pool)
		id = must(tenant.InTx(tx).Insert(ctx, storetest.OpenParent()))(t).ID
		must(client.InTx(tx).AddChildren(ctx, id, tree.WaitFor("go", time.Hour)))(t)
		require.NoError(t, tx.Commit(ctx))
		require.ErrorIs(t, client.InTx(begin(t, c.Pool)).Seal(ctx, id), engine.ErrWrongNode)
		require.NoError(t, client.KeepOpen(ctx, id, time.Hour))
		must(client.SendSignal(ctx, id, engine.Delivery{Name: "go", Actor: "test"}))(t)
		must(client.ContinueStream(ctx, id, oneChild))(t)
		assert.Equal(t, 2, must(client.Cancel(ctx, id, engine.ScopeTree, by))(t).Cancelled)
		assert.Equal(t, i+1, cluster.NumberOf(must(tenant.Stream(ctx, storetest.Tree(), oneChild))(t).ID))
	}
	require.NoError(t, client.Close(ctx))
	assert.EqualValues(t, 2, deaths.Load())

	for i, node := range c.Nodes {
		listener := must(pgx.Connect(ctx, node.URL))(t)
		must(listener.Exec(ctx, "LISTEN "+pgx.Identifier{notify.WakeChannel(node.DB)}.Sanitize()))(t)
		unused := newClient(t, c.URL) // it has yet to find the nodes
		unused.Wake("mail")
		require.NoError(t, unused.Close(ctx))
		cluster.Close(pgdb.Of(unused.Store()))
		limited, cancel := context.WithTimeout(ctx, 30*time.Second)
		assert.Contains(t, must(listener.WaitForNotification(limited))(t).Payload, "mail")

		pool := node.Pool
		if testcluster.IsCitus() {
			pool = c.Pool // the insert is delegated, and the node's transaction has another id than the caller's
		}
		tx := begin(t, pool)
		must(client.ForTenant(c.TenantOn(i+1)).InTx(tx).Insert(ctx, storetest.Tree().With(tree.Queue("committed"), tree.DedupByArgs())))(t)
		require.NoError(t, tx.Commit(ctx))
		for woken := ""; !strings.HasPrefix(woken, "committed"); {
			woken = must(listener.WaitForNotification(limited))(t).Payload
		}
		cancel()
		require.NoError(t, listener.Close(ctx))
	}

	// Two clients have looked up a tenant when it moves, and its node is retired.
	name := c.TenantOn(2)
	inserting, streaming := newClient(t, c.URL).ForTenant(name), newClient(t, c.URL).ForTenant(name)
	must(inserting.Insert(ctx, storetest.Tree()))(t)
	must(streaming.Insert(ctx, storetest.Tree()))(t)
	c.Exec(`SELECT citus_drain_node($1, $2)`, c.Host, c.Nodes[1].Port)
	c.Nodes[1].Exec(c.DB.SQL(cluster.Drained.CloseSQL()))
	assert.Equal(t, 1, cluster.NumberOf(must(inserting.Insert(ctx, storetest.Tree()))(t).ID))
	assert.Equal(t, 1, cluster.NumberOf(must(streaming.Stream(ctx, storetest.Tree(), oneChild))(t).ID))
}
