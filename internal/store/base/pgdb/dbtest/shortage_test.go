package dbtest_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/access/idempotency"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testpooler"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// withRoleLimit returns a DB whose role may have n connections, and a function that changes the limit.
func withRoleLimit(t *testing.T, n int) (db *pgdb.DB, limit func(int)) {
	t.Helper()
	k := storetest.New(t)
	db = pgdb.Of(k.WithRole(storetest.WorkerGrants))
	limit = func(n int) {
		admin, err := pgx.Connect(t.Context(), k.DB.Admin)
		require.NoError(t, err)
		defer func() { _ = admin.Close(t.Context()) }()
		_, err = admin.Exec(t.Context(), fmt.Sprintf(`ALTER ROLE %s CONNECTION LIMIT %d`, db.Pool().Config().ConnConfig.User, n))
		require.NoError(t, err)
	}
	limit(n)
	return db, limit
}

// occupy returns once n calls hold a connection each.
func occupy(t *testing.T, db *pgdb.DB, o pgdb.TxOptions, n int) (release func()) {
	t.Helper()
	held, end := context.WithCancel(t.Context())
	var calls sync.WaitGroup
	release = func() { end(); calls.Wait() }
	t.Cleanup(release)
	for range n {
		began := make(chan error, 2)
		calls.Go(func() {
			began <- db.WithConn(held, o, func(*pgx.Conn) error {
				began <- nil
				<-held.Done()
				return nil
			})
		})
		require.NoError(t, <-began)
	}
	return release
}

func ping(ctx context.Context, db *pgdb.DB, o pgdb.TxOptions, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return db.WithConn(ctx, o, func(conn *pgx.Conn) error { return conn.Ping(ctx) })
}

// awaitShortage returns once a call has waited for a connection because the server refused one.
func awaitShortage(t *testing.T, db *pgdb.DB) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		assert.ErrorContains(c, ping(t.Context(), db, pgdb.AdHoc(), 200*time.Millisecond), "the server allows no more")
	}, storetest.Timeout, time.Millisecond)
}

func TestCallsShareTheConnectionsThatTheServerAllows(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db, limit := withRoleLimit(t, 3)
	release := occupy(t, db, pgdb.AdHoc(), 3)
	awaitShortage(t, db)
	var calls sync.WaitGroup
	for range 100 {
		calls.Go(func() { assert.NoError(t, ping(t.Context(), db, pgdb.AdHoc(), storetest.Timeout)) })
	}
	release()
	calls.Wait()

	occupy(t, db, pgdb.AdHoc(), 2)
	awaitShortage(t, db)
	require.NoError(t, ping(pgdb.ForLease(t.Context()), db, pgdb.AdHoc(), storetest.Timeout), "the third is kept for leases")

	limit(-1)
	occupy(t, db, pgdb.AdHoc(), 4) // the pool grows again
}

func TestListenerGivesWayToAPoolWithoutConnections(t *testing.T) {
	t.Parallel()
	db, limit := withRoleLimit(t, 2)
	events := make(chan error, 2)
	go func() { events <- notify.Listen(t.Context(), db, notify.Handlers{Ready: func() { events <- nil }}) }()
	require.NoError(t, <-events)
	limit(1)
	db.Pool().Reset()
	require.Eventually(t, func() bool { return ping(t.Context(), db, pgdb.AdHoc(), time.Minute) == nil }, storetest.Timeout, 10*time.Millisecond)
	require.ErrorContains(t, <-events, "the pool needs this one")
}

func TestBusyPoolOpensFewOtherConnections(t *testing.T) {
	t.Parallel()
	db := pgdb.Of(storetest.New(t).WithPoolSize(1))
	impatient := pgdb.TxOptions{PoolWait: time.Millisecond}
	releasePool := occupy(t, db, pgdb.AdHoc(), 1)
	occupy(t, db, impatient, 4)
	require.ErrorIs(t, ping(t.Context(), db, impatient, 200*time.Millisecond), context.DeadlineExceeded)
	require.NoError(t, ping(pgdb.ForLease(t.Context()), db, impatient, storetest.Timeout))
	releasePool()
	require.NoError(t, ping(t.Context(), db, impatient, storetest.Timeout))
}

// viaPooler returns a DB behind a PgBouncer with the given settings.
func viaPooler(t *testing.T, k *storetest.Fixture, settings string) *pgdb.DB {
	t.Helper()
	config := k.DB.Pool.Config()
	config.ConnConfig.Host = "127.0.0.1"
	config.ConnConfig.Port = testpooler.Start(t, k.DB.URL, settings)
	config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec
	st, _ := k.WithConfig(config)
	return pgdb.Of(st)
}

func TestCallsShareTheConnectionsThatPgBouncerAllows(t *testing.T) {
	t.Parallel()
	db := viaPooler(t, storetest.New(t), "max_client_conn = 2")
	release := occupy(t, db, pgdb.AdHoc(), 2)
	awaitShortage(t, db)
	release()
	require.NoError(t, ping(t.Context(), db, pgdb.AdHoc(), storetest.Timeout))
}

func TestLockBehindPgBouncerHasOneHolder(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	db := viaPooler(t, k, "default_pool_size = 1")
	unlock, err := idempotency.Lock(t.Context(), pgdb.Of(k.Store), "direct")
	require.NoError(t, err)
	defer unlock()
	_, err = idempotency.Lock(t.Context(), db, "other", "direct")
	require.ErrorIs(t, err, idempotency.ErrInUse)

	var rivals sync.WaitGroup
	var holders atomic.Int32
	for range 4 {
		rivals.Go(func() {
			unlock, err := idempotency.Lock(t.Context(), db, "other", "pooled")
			if err != nil {
				assert.ErrorIs(t, err, idempotency.ErrInUse)
				return
			}
			holders.Add(1)
			t.Cleanup(unlock)
		})
	}
	rivals.Wait()
	require.EqualValues(t, 1, holders.Load())

	// As if another machine had taken the lock during an outage, and had then been killed.
	k.Exec(`UPDATE coppice.idempotency_keys SET answer = '{}', expires_at = now()`)
	require.Eventually(t, func() bool {
		return k.QueryInt(`SELECT count(*) FROM coppice.idempotency_keys WHERE expires_at > now()`) == 2
	}, storetest.Timeout, 20*time.Millisecond, "the lock is taken again")
}
