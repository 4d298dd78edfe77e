//go:build unix

package chaos_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

// proxy is a loopback proxy between a pool and the server. It can drop the response to a commit, so that the
// transaction is written but the client sees its connection close. It can also slow the network, and blackhole
// connections as a router does that has lost their state: nothing is delivered, and neither side is notified.
type proxy struct {
	t      testing.TB
	target string // the server's unix socket
	listen net.Listener
	wg     sync.WaitGroup
	end    func() // ends all connections

	mu         sync.Mutex // protects following fields
	conns      map[net.Conn]struct{}
	toLose     map[string]int // by statement text, how many more transactions lose their response
	blackholed chan struct{}  // closed and replaced to blackhole the current connections

	refusing atomic.Bool // connections are refused
	cuts     atomic.Int64
	delay    atomic.Int64 // of every message, in nanoseconds
	rate     atomic.Int64 // bytes a second in each direction of a connection; 0: as fast as it goes
}

// keepalive is how long the server's kernel takes to detect a blackholed connection.
const keepalive = 2 * time.Second

// blackhole silently stops delivery on all current connections. New ones work. The server notices after keepalive, the
// client never.
func (p *proxy) blackhole() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.blackholed)
	p.blackholed = make(chan struct{})
}

// disconnect ends all connections, and refuses new ones for a time.
func (p *proxy) disconnect(d time.Duration) {
	p.refusing.Store(true)
	p.mu.Lock()
	for c := range p.conns {
		_ = c.Close()
	}
	p.mu.Unlock()
	time.Sleep(d) // the length of the fault
	p.refusing.Store(false)
}

// delayOrDrop waits for the transfer time of n bytes, and reports whether the message is delivered.
func (p *proxy) delayOrDrop(n int, srv net.Conn, blackholed, closed <-chan struct{}) bool {
	wait := time.Duration(p.delay.Load())
	if rate := p.rate.Load(); rate > 0 {
		wait += time.Duration(n) * time.Second / time.Duration(rate)
	}
	if wait > 0 {
		select {
		case <-time.After(wait):
		case <-closed:
		}
	}
	select {
	case <-blackholed:
		select {
		case <-time.After(keepalive):
			_ = srv.Close()
			<-closed
		case <-closed:
		}
		return false
	default:
		return true
	}
}

func newProxy(t testing.TB, url string) (*proxy, *pgxpool.Config) {
	t.Helper()
	config, err := pgxpool.ParseConfig(url)
	require.NoError(t, err)
	p := &proxy{
		t: t, target: fmt.Sprintf("%s/.s.PGSQL.%d", config.ConnConfig.Host, config.ConnConfig.Port),
		conns: map[net.Conn]struct{}{}, toLose: map[string]int{}, blackholed: make(chan struct{}),
	}
	closed := make(chan struct{})
	var lc net.ListenConfig
	p.listen, err = lc.Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	p.wg.Go(func() { p.accept(closed) })
	p.end = sync.OnceFunc(func() {
		p.refusing.Store(true)
		close(closed)
		_ = p.listen.Close()
		p.mu.Lock()
		for c := range p.conns {
			_ = c.Close()
		}
		p.mu.Unlock()
		p.wg.Wait()
	})
	t.Cleanup(p.end)
	config.ConnConfig.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "tcp", p.listen.Addr().String())
	}
	return p, config
}

// viaPort is the URL of a database behind something that listens on the loopback address.
func viaPort(t testing.TB, db *testdb.DB, port uint16) string {
	t.Helper()
	u, err := url.Parse(db.URL)
	require.NoError(t, err)
	u.Host, u.RawQuery = fmt.Sprint("127.0.0.1:", port), "sslmode=disable"
	return u.String()
}

// lose drops the responses of the next n transactions with a statement that contains text. The text is visible only
// when a statement is prepared, so the pool must not cache prepared statements.
func (p *proxy) lose(text string, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.toLose[text] = n
}

// left returns the number of responses still to be dropped.
func (p *proxy) left() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.toLose {
		n += m
	}
	return n
}

func (p *proxy) hit(message []byte) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for text, n := range p.toLose {
		if n > 0 && bytes.Contains(message, []byte(text)) {
			p.toLose[text]--
			return true
		}
	}
	return false
}

func (p *proxy) accept(closed <-chan struct{}) {
	for {
		client, err := p.listen.Accept()
		if err != nil {
			return
		}
		if p.refusing.Load() {
			_ = client.Close()
			continue
		}
		var d net.Dialer
		srv, err := d.DialContext(context.Background(), "unix", p.target)
		if err != nil {
			_ = client.Close()
			continue
		}
		p.mu.Lock()
		if p.refusing.Load() { // end or disconnect ran during the dial, and missed these two
			p.mu.Unlock()
			_ = client.Close()
			_ = srv.Close()
			continue
		}
		p.conns[client], p.conns[srv] = struct{}{}, struct{}{}
		blackholed := p.blackholed
		p.mu.Unlock()
		arrives := func(n int) bool { return p.delayOrDrop(n, srv, blackholed, closed) }
		var dropResponse atomic.Bool
		end := func() {
			_ = client.Close()
			_ = srv.Close()
		}
		p.wg.Go(func() {
			defer end()
			p.up(client, srv, &dropResponse, arrives)
		})
		p.wg.Go(func() {
			defer end()
			p.down(srv, client, &dropResponse, arrives)
		})
	}
}

// up forwards what the client sends, message by message, and marks the connection whose transaction is to be cut.
func (p *proxy) up(client, srv net.Conn, dropResponse *atomic.Bool, arrives func(int) bool) {
	head := make([]byte, 5)
	if _, err := io.ReadFull(client, head[:4]); err != nil { // the start-up message has no type
		return
	}
	body := make([]byte, binary.BigEndian.Uint32(head)-4)
	if _, err := io.ReadFull(client, body); err != nil {
		return
	}
	if _, err := srv.Write(append(bytes.Clone(head[:4]), body...)); err != nil {
		return
	}
	for {
		m, err := message(client, head)
		if err != nil {
			return
		}
		if (m[0] == 'P' || m[0] == 'Q') && p.hit(m) {
			dropResponse.Store(true)
		}
		if !arrives(len(m)) {
			return
		}
		if _, err := srv.Write(m); err != nil {
			return
		}
	}
}

// down forwards the server's messages. If dropResponse is set, it closes the connection when the transaction ends: at
// the response to COMMIT or, without BEGIN, when the server is ready for the next query.
func (p *proxy) down(srv, client net.Conn, dropResponse *atomic.Bool, arrives func(int) bool) {
	head := make([]byte, 5)
	for {
		m, err := message(srv, head)
		if err != nil {
			arrives(0) // a blackholed connection does not deliver its close either
			return
		}
		commit := m[0] == 'C' && bytes.Equal(m[5:], []byte("COMMIT\x00"))
		if dropResponse.Load() && (commit || m[0] == 'Z' && m[5] == 'I') {
			p.cuts.Add(1)
			return
		}
		if !arrives(len(m)) {
			return
		}
		if _, err := client.Write(m); err != nil {
			return
		}
	}
}

func message(from io.Reader, head []byte) ([]byte, error) {
	if _, err := io.ReadFull(from, head); err != nil {
		return nil, err
	}
	m := make([]byte, 1+binary.BigEndian.Uint32(head[1:]))
	copy(m, head)
	_, err := io.ReadFull(from, m[5:])
	return m, err
}
