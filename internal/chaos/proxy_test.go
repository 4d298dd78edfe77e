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

	"github.com/coppicehq/coppice/internal/testdb"
)

// proxy stands between a pool and the server, on the loopback address. It can swallow the answer to a commit: the
// server has written the transaction, and the client sees its connection end. It can slow the network down, and it can let
// connections go dark, as a router does that has forgotten them: nothing arrives any more, and nobody is told.
type proxy struct {
	t      testing.TB
	target string // the server's unix socket
	listen net.Listener
	wg     sync.WaitGroup
	end    func() // ends all connections

	mu    sync.Mutex // protects following fields
	conns map[net.Conn]struct{}
	marks map[string]int // text of a statement: how many transactions with it are still to lose their answer
	dark  chan struct{}  // closed, and made anew, when the connections of that moment go dark

	away  atomic.Bool // connections are refused
	cuts  atomic.Int64
	delay atomic.Int64 // of every message, in nanoseconds
	rate  atomic.Int64 // bytes a second in each direction of a connection; 0: as fast as it goes
}

// keepalive is after how long the server's kernel finds out that a connection is dark.
const keepalive = 2 * time.Second

// goDark makes all connections of this moment deliver nothing any more. New ones work. The server hears of it after a while, the client
// never does.
func (p *proxy) goDark() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.dark)
	p.dark = make(chan struct{})
}

// unplug ends all connections, and refuses new ones for a time.
func (p *proxy) unplug(d time.Duration) {
	p.away.Store(true)
	p.mu.Lock()
	for c := range p.conns {
		_ = c.Close()
	}
	p.mu.Unlock()
	<-time.After(d)
	p.away.Store(false)
}

// carry takes as long as a message of n bytes takes on its way, and reports whether it arrives.
func (p *proxy) carry(n int, srv net.Conn, dark, over <-chan struct{}) bool {
	wait := time.Duration(p.delay.Load())
	if rate := p.rate.Load(); rate > 0 {
		wait += time.Duration(n) * time.Second / time.Duration(rate)
	}
	if wait > 0 {
		select {
		case <-time.After(wait):
		case <-over:
		}
	}
	select {
	case <-dark:
		select {
		case <-time.After(keepalive):
			_ = srv.Close()
			<-over
		case <-over:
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
		conns: map[net.Conn]struct{}{}, marks: map[string]int{}, dark: make(chan struct{}),
	}
	over := make(chan struct{})
	var lc net.ListenConfig
	p.listen, err = lc.Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	p.wg.Go(func() { p.accept(over) })
	p.end = sync.OnceFunc(func() {
		p.away.Store(true)
		close(over)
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

// lose makes the answers of the next n transactions with this text in a statement go astray. The text is seen when the
// statement is prepared or run, so the pool must not keep prepared ones.
func (p *proxy) lose(text string, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.marks[text] = n
}

// left is how many answers are still to be lost.
func (p *proxy) left() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.marks {
		n += m
	}
	return n
}

func (p *proxy) hit(message []byte) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for text, n := range p.marks {
		if n > 0 && bytes.Contains(message, []byte(text)) {
			p.marks[text]--
			return true
		}
	}
	return false
}

func (p *proxy) accept(over <-chan struct{}) {
	for {
		client, err := p.listen.Accept()
		if err != nil {
			return
		}
		if p.away.Load() {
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
		if p.away.Load() { // end or unplug came during the dial, and has not seen these two
			p.mu.Unlock()
			_ = client.Close()
			_ = srv.Close()
			continue
		}
		p.conns[client], p.conns[srv] = struct{}{}, struct{}{}
		dark := p.dark
		p.mu.Unlock()
		arrives := func(n int) bool { return p.carry(n, srv, dark, over) }
		var doomed atomic.Bool
		end := func() {
			_ = client.Close()
			_ = srv.Close()
		}
		p.wg.Go(func() {
			defer end()
			p.up(client, srv, &doomed, arrives)
		})
		p.wg.Go(func() {
			defer end()
			p.down(srv, client, &doomed, arrives)
		})
	}
}

// up forwards what the client sends, message by message, and marks the connection whose transaction is to be cut.
func (p *proxy) up(client, srv net.Conn, doomed *atomic.Bool, arrives func(int) bool) {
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
			doomed.Store(true)
		}
		if !arrives(len(m)) {
			return
		}
		if _, err := srv.Write(m); err != nil {
			return
		}
	}
}

// down forwards what the server answers, and ends a doomed connection once the server says that its transaction is
// over: with the answer to COMMIT, or, without BEGIN, when it is ready for the next one.
func (p *proxy) down(srv, client net.Conn, doomed *atomic.Bool, arrives func(int) bool) {
	head := make([]byte, 5)
	for {
		m, err := message(srv, head)
		if err != nil {
			arrives(0) // which the end of a dark connection does not
			return
		}
		commit := m[0] == 'C' && bytes.Equal(m[5:], []byte("COMMIT\x00"))
		if doomed.Load() && (commit || m[0] == 'Z' && m[5] == 'I') {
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
