package chaos_test

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

func TestNothingIsLostOnASlowNetworkThatForgetsConnections(t *testing.T) {
	t.Parallel()
	db, p, client, _ := lossy(t)
	t.Cleanup(p.end) // before the pool closes, which waits for connections that are dark
	reap, err := reaper.New(client.Store(), reaper.Config{Rescue: "@every 1s", Logger: slog.New(newLogbook(t))})
	require.NoError(t, err)
	require.NoError(t, reap.Start())
	defer func() { require.NoError(t, reap.Stop(context.Background())) }()
	j := newJournal(t)
	spawn(t, viaPort(t, db, uint16(p.listen.Addr().(*net.TCPAddr).Port)), j.env(), leaseEnv+"="+either("6s", "2s")).up(t, db.Pool)
	p.delay.Store(int64(200 * time.Microsecond))
	p.rate.Store(4 << 20)
	direct, err := engine.NewClient(db.Pool, engine.ClientConfig{}) // who inserts has a network of their own
	require.NoError(t, err)
	inserts := insertUntilStopped(t, direct, db.Pool, 200*time.Millisecond, 5_000)
	dark := &fault{t: t, name: "the network is slow, and forgets all connections without a word", pool: db.Pool}
	for range either(2, 10) {
		<-time.After(300 * time.Millisecond) // something is on its way
		p.goDark()
		dark.over()
	}
	inserts.end()
	p.delay.Store(0) // the backlog would take long, and show nothing more
	p.rate.Store(0)
	jobs := int(inserts.jobs.Load())
	jobs = drained(t, db.Pool, direct.Store(), jobs, time.Minute) // the other pool may still have dark connections
	require.NoError(t, direct.Close(t.Context()))
	dark.tell(jobs, j.check(t, db.Pool))
	db.AssertNoDeadlocks(t)
}

// TestWhatEndsWhileNobodyReachesTheServerDoesNotRunAgain is about a server that goes on meanwhile, or whose standby takes over late: it has not just started.
func TestWhatEndsWhileNobodyReachesTheServerDoesNotRunAgain(t *testing.T) {
	t.Parallel()
	const lease, jobs = 6 * time.Second, 20
	db, p, client, _ := lossy(t)
	reap, err := reaper.New(client.Store(), reaper.Config{Rescue: "@every 1s", Logger: slog.New(newLogbook(t))})
	require.NoError(t, err)
	require.NoError(t, reap.Start())
	defer func() { require.NoError(t, reap.Stop(context.Background())) }()
	j := newJournal(t)
	w, err := j.worker(client, newLogbook(t), engine.WorkerConfig{Lease: lease})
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
	p.unplug(lease + 3*time.Second)
	drained(t, db.Pool, client.Store(), jobs, 30*time.Second)
	require.Zero(t, j.check(t, db.Pool))
}
