//go:build unix

package chaos_test

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestNothingIsLostOnASlowNetworkThatDropsConnections(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	db, p, client, _ := newProxiedClient(t)
	t.Cleanup(p.end) // before the pool closes, which waits for blackholed connections
	defer startReaper(t, client)()
	j := newJournal(t)
	spawn(t, viaPort(t, db, uint16(p.listen.Addr().(*net.TCPAddr).Port)), j.env(), leaseEnv+"="+byMode("6s", "2s")).up(t, db.Pool)
	p.delay.Store(int64(200 * time.Microsecond))
	p.rate.Store(4 << 20)
	direct, err := engine.NewClient(db.Pool, engine.ClientConfig{}) // inserts bypass the proxy
	require.NoError(t, err)
	inserts := insertUntilStopped(t, direct, db.Pool, 200*time.Millisecond, 5_000)
	dropped := &fault{t: t, name: "the network is slow, and silently drops all connections", pool: db.Pool}
	for range byMode(2, 10) {
		time.Sleep(300 * time.Millisecond) // until messages are in flight
		p.blackhole()
		dropped.awaitRecovery()
	}
	inserts.end()
	p.delay.Store(0) // the backlog would take long, and show nothing more
	p.rate.Store(0)
	jobs := int(inserts.jobs.Load())
	jobs = requireDrained(t, db.Pool, direct.Store(), jobs, time.Minute) // the other pool may still have blackholed connections
	require.NoError(t, direct.Close(t.Context()))
	dropped.report(jobs, j.check(t, db.Pool))
	db.AssertNoDeadlocks(t)
}

// The server keeps running during the partition, or its standby takes over late, so it has not just started.
func TestJobsFinishedDuringAPartitionDoNotRunAgain(t *testing.T) {
	t.Parallel()
	const lease, jobs = 6 * time.Second, 20
	db, p, client, _ := newProxiedClient(t)
	defer startReaper(t, client)()
	j := newJournal(t)
	w, err := j.worker(client, newLogRecorder(t), engine.WorkerConfig{Lease: lease})
	require.NoError(t, err)
	require.NoError(t, w.Start(t.Context()))
	defer func() { require.NoError(t, w.Stop(context.Background())) }()
	nodes := make([]*tree.Node, jobs)
	for i := range nodes {
		nodes[i] = tree.New(leaf{Micros: 1_000_000})
	}
	_, err = client.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	require.True(t, waitFor(2*time.Minute, func() bool { return j.count(t, started) >= jobs }))
	p.disconnect(lease + 3*time.Second)
	requireDrained(t, db.Pool, client.Store(), jobs, 30*time.Second)
	require.Zero(t, j.check(t, db.Pool))
}

// pgx keeps a connection that has timed out in its pool for 15 seconds, so a few dead ones fill a small pool. In this test
// it keeps them until work has resumed, so that nothing depends on the machine's speed.
func TestWorkResumesWhileDeadConnectionsFillASmallPool(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	p, config := newProxy(t, db.URL)
	config.MaxConns = 4
	closed := make(chan struct{})
	config.BeforeClose = func(conn *pgx.Conn) {
		if conn.IsClosed() && !long() { // the long form measures with pgx's own delay
			<-closed
		}
	}
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	t.Cleanup(p.end)
	letGo := sync.OnceFunc(func() { close(closed) })
	t.Cleanup(letGo)
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	require.NoError(t, err)
	direct, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	defer startReaper(t, direct)()
	j := newJournal(t)
	w, err := j.worker(client, newLogRecorder(t), engine.WorkerConfig{Lease: byMode(6*time.Second, 2*time.Second), Queues: defaultQueue(8)})
	require.NoError(t, err)
	require.NoError(t, w.Start(t.Context()))
	defer func() { _ = w.Stop(context.Background()) }() // on a busy machine it may have lost so short a lease
	inserts := insertUntilStopped(t, direct, db.Pool, 200*time.Millisecond, 5_000)
	dropped := &fault{t: t, name: "the network silently drops the connections of a pool of 4", pool: db.Pool}
	for range byMode(3, 10) {
		time.Sleep(300 * time.Millisecond) // until messages are in flight
		p.blackhole()
		time.Sleep(50 * time.Millisecond) // a claim that had passed the proxy must not count as a recovery
		dropped.awaitRecovery()
	}
	letGo()
	inserts.end()
	jobs := requireDrained(t, db.Pool, direct.Store(), int(inserts.jobs.Load()), time.Minute)
	require.NoError(t, direct.Close(t.Context()))
	dropped.report(jobs, j.check(t, db.Pool))
}
