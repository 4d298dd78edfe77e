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
	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/tree"
)

// forgotten is a connection that a router forgets in the middle of a transaction: behind the statement with a text in it. From then on the kernel drops every
// packet that comes, so that the server's gets no answer to anything, and nothing is sent.
type forgotten struct {
	*net.TCPConn
	text   string
	answer bool // the statement's answer is on its way then; else the server has answered everything, and waits for more

	mu   sync.Mutex // protects following field
	dark bool
}

func (c *forgotten) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dark {
		return len(p), nil
	}
	i := behind(p, c.text)
	if i < 0 {
		return c.TCPConn.Write(p)
	}
	c.dark = true
	if c.answer {
		if err := c.deaf(); err != nil {
			return 0, err
		}
		return c.TCPConn.Write(p)
	}
	if _, err := c.TCPConn.Write(p[:i]); err != nil {
		return 0, err
	}
	return len(p), c.deaf()
}

// deaf has the kernel drop what comes in, once it need not send anything again.
func (c *forgotten) deaf() error {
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

// Close tells nobody, as long as the connection is forgotten.
func (c *forgotten) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dark {
		return c.SetDeadline(time.Now())
	}
	return c.TCPConn.Close()
}

// behind is where the Execute of the statement with a text in it ends in what pgx sends in one go; -1: it is not there.
func behind(p []byte, text string) int {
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

// TestTheServerLetsGoOfAForgottenTransaction has a router forget a connection in the middle of a transaction, and waits for the locks.
func TestTheServerLetsGoOfAForgottenTransaction(t *testing.T) {
	t.Parallel()
	if !long() {
		t.Skip("the server's kernel takes over a minute: make chaos")
	}
	// With no room for the name of a unix socket it listens on the loopback address.
	s := newServerIn(t, filepath.Join(testdb.ServerFolder(t), strings.Repeat("long", 30)))
	held := &fault{t: t, name: "the network forgets a connection in the middle of a transaction, for whose locks others wait", pool: open(t, s.up.URL(), 1)}
	t.Cleanup(func() { held.tell(held.times, 0) })
	var both sync.WaitGroup // parallel subtests would queue behind all other tests, and then wait for their minute
	defer both.Wait()
	for name, answer := range map[string]bool{"that the server waits to go on with": false, "whose answer is on its way": true} {
		forget := func(t *testing.T) { //nolint:thelper // it is the body of a subtest
			config, err := pgxpool.ParseConfig(s.up.URL())
			require.NoError(t, err)
			config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec
			config.ConnConfig.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := (&net.Dialer{}).DialContext(ctx, network, address)
				if err != nil {
					return nil, err
				}
				t.Cleanup(func() { _ = conn.Close() })
				return &forgotten{TCPConn: conn.(*net.TCPConn), text: "ON CONFLICT (dedup_key)", answer: answer}, nil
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
			if answer { // a single job has committed by then
				nodes = append(nodes, tree.New(leaf{}))
			}
			_, err = lost.InsertMany(soon, nodes...)
			require.Error(t, err)
			begun := time.Now()
			ctx, stop := context.WithTimeout(t.Context(), 3*time.Minute)
			defer stop()
			r, err := client.Insert(ctx, tree.New(leaf{}, tree.Dedup(name)))
			require.NoError(t, err)
			require.False(t, r.Duplicate)
			require.Less(t, time.Since(begun), 90*time.Second, "a minute, and what this machine adds")
			held.done(begun, func() bool { return true })
		}
		both.Go(func() { t.Run(name, forget) })
	}
}
