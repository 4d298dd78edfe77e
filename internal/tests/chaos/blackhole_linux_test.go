package chaos_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

// blackholeConn is a connection that a router drops in the middle of a transaction, after the statement that contains
// text. From then on it sends nothing and the kernel discards all incoming packets, so the server gets no
// acknowledgments.
type blackholeConn struct {
	*net.TCPConn
	text        string
	midResponse bool // drop while the response is in flight; otherwise while the server waits for more

	mu      sync.Mutex // protects following field
	dropped bool
}

func (c *blackholeConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dropped {
		return len(p), nil
	}
	i := endOfStatement(p, c.text)
	if i < 0 {
		return c.TCPConn.Write(p)
	}
	c.dropped = true
	if c.midResponse {
		if err := c.dropIncoming(); err != nil {
			return 0, err
		}
		return c.TCPConn.Write(p)
	}
	if _, err := c.TCPConn.Write(p[:i]); err != nil {
		return 0, err
	}
	return len(p), c.dropIncoming()
}

// dropIncoming makes the kernel discard incoming packets, once all sent data is acknowledged.
func (c *blackholeConn) dropIncoming() error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	nothing := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}
	var failed error
	err = raw.Control(func(fd uintptr) {
		for left := 1; left > 0 && failed == nil; {
			left, failed = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
		}
		if failed != nil {
			return
		}
		failed = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &nothing})
	})
	if err == nil {
		err = failed
	}
	return err
}

// Close does not notify the server once the connection is dropped.
func (c *blackholeConn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dropped {
		return c.SetDeadline(time.Now())
	}
	return c.TCPConn.Close()
}

// endOfStatement returns the offset in p after the Execute message of the statement that contains text, or -1.
func endOfStatement(p []byte, text string) int {
	found := false
	for at := 0; at+5 <= len(p); {
		end := at + 1 + int(binary.BigEndian.Uint32(p[at+1:]))
		if end > len(p) {
			return -1
		}
		found = found || (p[at] == 'P' || p[at] == 'Q') && bytes.Contains(p[at:end], []byte(text))
		if found && (p[at] == 'E' || p[at] == 'Q') {
			return end
		}
		at = end
	}
	return -1
}

// The test drops a connection in the middle of a transaction, and waits for its locks.
func TestServerReleasesTheLocksOfABlackholedTransaction(t *testing.T) {
	t.Parallel()
	if !long() {
		t.Skip("the server's kernel takes over a minute: make chaos")
	}
	// The path is too long for a unix socket, so the server listens on the loopback address.
	s := newServerIn(t, filepath.Join(testdb.ServerFolder(t), strings.Repeat("long", 30)))
	held := &fault{t: t, name: "the network drops a transaction that holds locks", pool: open(t, s.up.URL(), 1)}
	t.Cleanup(func() { held.report(held.times, 0) })
	var both sync.WaitGroup // parallel subtests would queue behind all other tests, and then wait for their minute
	defer both.Wait()
	for name, midResponse := range map[string]bool{"server waiting": false, "response in flight": true} {
		test := func(t *testing.T) { //nolint:thelper // it is the body of a subtest
			config, err := pgxpool.ParseConfig(s.up.URL())
			require.NoError(t, err)
			config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec
			config.ConnConfig.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := (&net.Dialer{}).DialContext(ctx, network, address)
				if err != nil {
					return nil, err
				}
				t.Cleanup(func() { _ = conn.Close() })
				return &blackholeConn{TCPConn: conn.(*net.TCPConn), text: "ON CONFLICT (dedup_key)", midResponse: midResponse}, nil
			}
			pool, err := pgxpool.NewWithConfig(t.Context(), config)
			require.NoError(t, err)
			defer pool.Close()
			lost, err := engine.NewClient(pool, engine.ClientConfig{})
			require.NoError(t, err)
			client, err := engine.NewClient(open(t, s.up.URL(), 2), engine.ClientConfig{})
			require.NoError(t, err)
			soon, stop := context.WithTimeout(t.Context(), time.Second)
			defer stop()
			nodes := []*tree.Node{tree.New(leaf{}, tree.Dedup(name))}
			if midResponse { // a single job has committed by then
				nodes = append(nodes, tree.New(leaf{}))
			}
			_, err = lost.InsertMany(soon, nodes...)
			require.Error(t, err)
			start := time.Now()
			ctx, stop := context.WithTimeout(t.Context(), 3*time.Minute)
			defer stop()
			r, err := client.Insert(ctx, tree.New(leaf{}, tree.Dedup(name)))
			require.NoError(t, err)
			require.False(t, r.Duplicate)
			require.Less(t, time.Since(start), 90*time.Second, "a minute, and the machine's own delay")
			held.recordRecovery(start, func() bool { return true })
		}
		both.Go(func() { t.Run(name, test) })
	}
}
