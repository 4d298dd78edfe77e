package notify_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestListenerSurvivesIdlenessAndDetectsDisconnect(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	ready, received, ended := make(chan struct{}), make(chan string), make(chan error, 1)
	go func() {
		ended <- notify.ListenPinging(t.Context(), pgdb.Of(k), 3*time.Second, notify.Handlers{
			Ready: func() { close(ready) }, Wake: func(queue string) { received <- queue }, Changed: func(string) {}, Directives: func(tree.WorkerID) {},
		})
	}()
	<-ready
	pings := `SELECT count(*) FROM pg_stat_activity WHERE query ^@ 'SELECT current_setting' AND datname = current_database()`
	require.Eventually(t, func() bool { return k.QueryInt(pings) == 1 }, storetest.Timeout, 5*time.Millisecond, "the listener pings")
	require.NoError(t, k.Notify(t.Context(), []string{"a queue"}))
	select {
	case queue := <-received:
		require.Equal(t, "a queue", queue)
	case err := <-ended:
		t.Fatal(err)
	}

	admin := k.WithPoolSize(1).Pool() // the listener's connection is not the pool's
	_, err := admin.Exec(context.Background(), `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query ^@ 'SELECT current_setting' AND datname = current_database()`)
	require.NoError(t, err)
	require.ErrorContains(t, <-ended, "listen: ")
}

// A server that has become a standby may keep its connections, but gets no notifications.
func TestListenerDisconnectsFromReadOnlyServer(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	config := k.DB.Pool.Config()
	config.ConnConfig.RuntimeParams["default_transaction_read_only"] = "on"
	s, _ := k.WithConfig(config)
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
	defer cancel()
	ready := false
	err := notify.ListenPinging(ctx, pgdb.Of(s), 10*time.Second, notify.Handlers{Ready: func() { ready = true }})
	require.True(t, ready, "%v", err)
	require.ErrorContains(t, err, "has become read-only")
}

// The pool supplies credentials for each connection, as with cloud identity providers.
func TestListenerUsesPoolConnectHooks(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	config := k.DB.Pool.Config()
	user, made := config.ConnConfig.User, make(chan struct{}, 10)
	config.ConnConfig.User = "no such user"
	config.BeforeConnect = func(_ context.Context, c *pgx.ConnConfig) error { c.User = user; return nil }
	config.AfterConnect = func(context.Context, *pgx.Conn) error { made <- struct{}{}; return nil }
	s, _ := k.WithConfig(config)
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
	defer cancel()
	ready := false
	err := notify.ListenEnded(ctx, pgdb.Of(s), func() { ready = true; cancel() }, func(tree.ID) {})
	require.True(t, ready, "%v", err)
	require.NotEmpty(t, made)
}

// The application listens on every connection of its pool.
func TestListenerCoexistsWithApplicationListeners(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	config := k.DB.Pool.Config()
	config.ConnConfig.OnNotification = func(*pgconn.PgConn, *pgconn.Notification) {}
	config.AfterConnect = func(ctx context.Context, c *pgx.Conn) error {
		_, err := c.Exec(ctx, `LISTEN theirs`)
		return err
	}
	s, _ := k.WithConfig(config)
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
	defer cancel()
	received := ""
	err := notify.Listen(ctx, pgdb.Of(s), notify.Handlers{
		Ready: func() {
			k.Exec(`SELECT pg_notify('theirs', 'x')`)
			assert.NoError(t, k.Notify(ctx, []string{"ours"}))
		},
		Wake: func(queue string) { received = queue; cancel() }, Changed: func(string) {}, Directives: func(tree.WorkerID) {},
	})
	require.Equal(t, "ours", received, "%v", err)
}

// The peer accepts and never responds, like a proxy whose server is gone.
func TestListenerTimesOutOnSilentServer(t *testing.T) {
	t.Parallel()
	silent, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = silent.Close() }()
	pool, err := pgxpool.New(t.Context(), "postgres://"+silent.Addr().String()+"/x?sslmode=disable")
	require.NoError(t, err)
	defer pool.Close()
	s, err := store.New(pool, "")
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
	defer cancel()
	require.Error(t, notify.ListenPinging(ctx, pgdb.Of(s), 10*time.Millisecond, notify.Handlers{}))
	require.NoError(t, ctx.Err(), "the listener did not time out")
}

func TestListenerIgnoresOnlyItsOwnWakeUps(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Timeout)
	defer cancel()
	var received []string
	err := notify.Listen(ctx, pgdb.Of(k), notify.Handlers{
		Sender: "me",
		Ready: func() {
			require.NoError(t, notify.WakeOthers(ctx, pgdb.Of(k), "me", []string{"own", "own\ttoo"}))
			require.NoError(t, notify.WakeOthers(ctx, pgdb.Of(k), "you", []string{"a", "b\tme"}))
			require.NoError(t, k.Notify(ctx, []string{"c\tme", "last"}))
		},
		Wake: func(queue string) {
			if received = append(received, queue); queue == "last" {
				cancel()
			}
		},
	})
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, []string{"a", "b\tme", "c\tme", "last"}, received)
}
