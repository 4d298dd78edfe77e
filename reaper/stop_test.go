package reaper_test

import (
	"bytes"
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// blackholeConn drops all writes once any connection has tried to send the trigger text.
type blackholeConn struct {
	net.Conn
	trigger  string
	dropping *atomic.Bool
}

func (c blackholeConn) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(c.trigger)) {
		c.dropping.Store(true)
	}
	if c.dropping.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func TestStopReturnsWhileTheNetworkDropsPackets(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, trigger := range map[string]string{"in a pass": ".workers", "after the commit of a bulk step": "pg_notify"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, db := newStore(t)
			insertAndFail(t, s, "default", tree.New(job{}))
			_, err := bulk.Start(t.Context(), pgdb.Of(s), bulk.Spec{Kind: dlq.BulkRetry, Filter: deadletter.DeadFilter{Queue: "default"}},
				testActor())
			require.NoError(t, err)

			var dropping atomic.Bool
			config, err := pgxpool.ParseConfig(db.URL)
			require.NoError(t, err)
			config.ConnConfig.AfterNetConnect = func(_ context.Context, _ *pgconn.Config, conn net.Conn) (net.Conn, error) {
				context.AfterFunc(t.Context(), func() { _ = conn.Close() })
				return blackholeConn{conn, trigger, &dropping}, nil
			}
			pool, err := pgxpool.NewWithConfig(t.Context(), config)
			require.NoError(t, err)
			t.Cleanup(pool.Close)
			remote, err := store.New(pool, db.Schema)
			require.NoError(t, err)

			r := newReaper(t, remote, reaper.Config{Rescue: "@every 1s"})
			r.LiftPassTimeouts()
			require.NoError(t, r.Start())
			require.Eventually(t, dropping.Load, 2*time.Minute, 10*time.Millisecond)
			requirePromptStop(t, r)
		})
	}
}
