//go:build unix

package chaos_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

// fill opens all of the pool's connections.
func fill(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	conns := make([]*pgxpool.Conn, pool.Config().MaxConns)
	for i := range conns {
		var err error
		conns[i], err = pool.Acquire(t.Context())
		require.NoError(t, err)
	}
	for _, c := range conns {
		c.Release()
	}
}

// The inserts have no deadline, like a web server's requests, which end only when the client gives up.
func TestInsertsWithoutADeadlineSurviveBlackholedIdleConnections(t *testing.T) {
	t.Parallel()
	_, p, client, pool := newProxiedClient(t)
	t.Cleanup(p.end)
	fill(t, pool)
	time.Sleep(1100 * time.Millisecond) // the pool pings connections that were idle for a second
	p.blackhole()
	done := make(chan error)
	for _, options := range [][]tree.Option{nil, {tree.Dedup("k")}} {
		go func() {
			_, err := client.Insert(context.Background(), tree.New(leaf{}, options...))
			done <- err
		}()
	}
	for range 2 {
		select {
		case err := <-done:
			require.NoError(t, err)
		case <-time.After(20 * time.Second):
			t.Fatal("the insert waits on a blackholed connection")
		}
	}
}

func TestReaperSurvivesBlackholedIdleConnections(t *testing.T) {
	t.Parallel()
	_, p, client, pool := newProxiedClient(t)
	t.Cleanup(p.end)
	reap, err := reaper.New(client.Store(), reaper.Config{})
	require.NoError(t, err)
	fill(t, pool)
	time.Sleep(1100 * time.Millisecond) // the pool pings connections that were idle for a second
	p.blackhole()
	ctx, cancel := context.WithTimeout(t.Context(), 45*time.Second)
	defer cancel()
	require.NoError(t, reap.Pass(ctx))
}

// The client has no worker, as in a web server, and a router drops its idle connections.
func TestOnlyOneInsertFailsOnBlackholedConnections(t *testing.T) {
	t.Parallel()
	for name, idle := range map[string]time.Duration{"just used": 0, "idle long enough for a ping": 1100 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, p, client, pool := newProxiedClient(t)
			t.Cleanup(p.end)
			fill(t, pool)
			time.Sleep(idle) // let the connections go idle
			p.blackhole()
			insert := func(limit time.Duration) error {
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()
				_, err := client.Insert(ctx, tree.New(leaf{}))
				return err
			}
			require.ErrorIs(t, insert(1200*time.Millisecond), context.DeadlineExceeded)
			for range 3 {
				require.NoError(t, insert(time.Minute))
			}
		})
	}
}
