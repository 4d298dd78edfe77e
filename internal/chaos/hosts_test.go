package chaos_test

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/idempotency"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/tree"
)

// viaHosts returns the configuration of a pool that looks for the primary among the listeners.
func viaHosts(t *testing.T, db *testdb.DB, listeners ...net.Listener) *pgxpool.Config {
	t.Helper()
	u, err := url.Parse(db.URL)
	require.NoError(t, err)
	var hosts []string
	for _, l := range listeners {
		hosts = append(hosts, l.Addr().String())
	}
	config, err := pgxpool.ParseConfig(
		fmt.Sprintf("postgres://%s@%s%s?sslmode=disable&target_session_attrs=read-write", u.User, strings.Join(hosts, ","), u.Path))
	require.NoError(t, err)
	return config
}

func clientOf(t *testing.T, config *pgxpool.Config) *engine.Client {
	t.Helper()
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	require.NoError(t, err)
	return client
}

// pgx alone would wait two minutes for the first host, for each connection.
func TestASilentFirstHostIsSkipped(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	silent, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = silent.Close() }()
	p, _ := newProxy(t, db.URL)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	own := viaHosts(t, db, silent, p.listen)
	pgdb.ConfigurePool(own)
	require.NoError(t, clientOf(t, own).Store().Pool().Ping(ctx), "a pool that Coppice opens")

	client := clientOf(t, viaHosts(t, db, silent, p.listen))
	for range 40 {
		_, err = client.Insert(ctx, tree.New(leaf{}))
		require.NoError(t, err, "the caller's pool")
	}
	require.NoError(t, client.Close(ctx))
}

func TestACallEndsOnlyOnceAnotherHostHasTakenOver(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	first, _ := newProxy(t, db.URL)
	second, _ := newProxy(t, db.URL)
	client := clientOf(t, viaHosts(t, db, first.listen, second.listen))
	defer first.end() // before the pool closes, which waits for blackholed connections
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	call := func(fault func(), sql string) error {
		return pgdb.Of(client.Store()).WithConn(ctx, pgdb.AdHoc(), func(conn *pgx.Conn) error {
			fault()
			_, err := conn.Exec(ctx, sql)
			return err
		})
	}
	second.refusing.Store(true)
	require.NoError(t, call(func() { first.refusing.Store(true) }, `SELECT pg_sleep(5)`), "no host accepts connections")
	first.refusing.Store(false)

	err := call(func() {
		first.refusing.Store(true)
		first.blackhole()
		second.refusing.Store(false)
	}, `SELECT`)
	require.NoError(t, ctx.Err())
	require.True(t, pgdb.IsConnectionError(err), "%v", err)
	require.NoError(t, call(func() {}, `SELECT`))
}

// The server waits for a standby that does not exist, so whatever it acknowledges could be lost in a failover. Cancelling
// the wait makes the insert visible. Its repeat writes nothing new, but must wait all the same.
func TestNoInsertIsAcknowledgedWithoutTheSynchronousStandby(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	admin := open(t, s.up.URL(), 1)
	for _, text := range []string{`ALTER SYSTEM SET synchronous_standby_names = 'absent'`, `SELECT pg_reload_conf()`} {
		_, err := admin.Exec(t.Context(), text)
		require.NoError(t, err)
	}
	config, err := pgxpool.ParseConfig(s.up.URL())
	require.NoError(t, err)
	pgdb.ConfigurePool(config)
	config.ConnConfig.RuntimeParams["synchronous_commit"] = "on"
	config.ConnConfig.RuntimeParams["application_name"] = "inserter"
	client := clientOf(t, config)
	// cancelled runs insert, cancels its wait for the standby, and returns its error.
	cancelled := func(insert func() error) (err error) {
		done := make(chan error, 1)
		go func() { done <- insert() }()
		require.True(t, waitFor(time.Minute, func() bool {
			queryInt(t, admin, `SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity
				WHERE wait_event = 'SyncRep' AND application_name = 'inserter'`)
			return len(done) > 0
		}))
		return <-done
	}
	inserting := func(node *tree.Node) func() error {
		return func() error {
			_, err := client.Insert(t.Context(), node)
			return err
		}
	}
	require.True(t, waitFor(time.Minute, func() bool { return cancelled(inserting(tree.New(leaf{}))) != nil }), "the setting applies")
	for name, insert := range map[string]func() error{
		"a job with a dedup key":  inserting(tree.New(leaf{}, tree.Dedup("job"))),
		"a tree with a dedup key": inserting(chainTree(1, 2, 0, "tree")),
		"an idempotency key": func() error {
			_, _, err := idempotency.Do(t.Context(), pgdb.Of(client.Store()), idempotency.Request{Key: "key"},
				func(pgdb.Tx) ([]byte, error) { return []byte(`1`), nil })
			return err
		},
	} {
		for try := range 3 {
			require.ErrorContains(t, cancelled(insert), "synchronous standby", "%s, try %d", name, try)
		}
	}
}
