package engine_test

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// logText collects log output.
type logText struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *logText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

// count returns how often the words were logged.
func (l *logText) count(words string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.buf.String(), words)
}

// TestWorkerThatCannotListenPollsAndLogsOnce uses a server that accepts no more connections: the pool's already exist,
// and LISTEN needs its own.
func TestWorkerThatCannotListenPollsAndLogsOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, lost := range map[string]bool{"rejected from the start": false, "lost while it listened": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := testdb.New(t)
			config, err := pgxpool.ParseConfig(db.URL)
			require.NoError(t, err)
			config.MaxConns = 6
			var dials atomic.Int64
			config.ConnConfig.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
				dials.Add(1)
				return (&net.Dialer{}).DialContext(ctx, network, addr)
			}
			pool, err := pgxpool.NewWithConfig(t.Context(), config)
			require.NoError(t, err)
			t.Cleanup(pool.Close)
			conns := make([]*pgxpool.Conn, config.MaxConns)
			for i := range conns {
				conns[i], err = pool.Acquire(t.Context())
				require.NoError(t, err)
			}
			for _, c := range conns {
				c.Release()
			}
			k := newFixtureOn(t, db, pool)
			limit := func(n string) { k.exec(`ALTER DATABASE "` + config.ConnConfig.Database + `" CONNECTION LIMIT ` + n) }
			started := k.starts()
			var log logText
			work := func() {
				k.work(engine.WorkerConfig{PollInterval: 50 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(&log, nil))})
			}
			before := dials.Load()
			if lost {
				work()
				k.listens(1)
				limit("1")
				before = dials.Load()
				require.Equal(t, 1, one[int](k, `SELECT count(pg_terminate_backend(pid, 1000)) FROM pg_stat_activity
					WHERE datname = current_database() AND query LIKE 'LISTEN%'`))
			} else {
				limit("1")
				work()
			}
			k.eventually(func() bool { return dials.Load() >= before+3 }, "it does not try again")
			for i := range 3 {
				id := k.insert(tree.New(task{i})).ID
				require.Equal(t, i, receive(t, started))
				k.await(id, tree.Completed)
			}
			require.Equal(t, 1, log.count("not listening for wake-ups"))
			require.Zero(t, log.count("listening for wake-ups again"))
			limit("-1")
			k.listens(1)
			k.eventually(func() bool { return log.count("listening for wake-ups again") == 1 }, "the recovery is not logged")
		})
	}
}
