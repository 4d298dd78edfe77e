//go:build unix

package chaos_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

// injector injects a fault at the nth statement that a pool sends, even within a pipeline. It counts protocol messages
// and parses no SQL. It is not safe for concurrent use.
type injector struct {
	pool *pgxpool.Pool
	conn atomic.Pointer[pgconn.PgConn] // the pool's only one
	dead atomic.Bool                   // the client was killed: it cannot connect until the next arm

	left       int    // statements until the fault; 0: none is to come
	code       string // the SQLSTATE that the statement fails with; "": the client is killed once the statement is sent
	fired      bool
	standalone bool // that statement was sent by itself, outside a transaction
}

// failingType is a type whose literals fail with the SQLSTATE that they name. Those of an array do so while the statement is parsed, so
// the server answers with the error alone, as if the statement that was replaced had failed.
const failingType = `CREATE FUNCTION fail(code text) RETURNS boolean LANGUAGE plpgsql
	AS $$ BEGIN RAISE 'injected' USING ERRCODE = code; END $$;
	CREATE DOMAIN failing AS text CHECK (fail(VALUE))`

var errKilled = errors.New("the client was killed")

func newInjector(t *testing.T, db *testdb.DB) *injector {
	t.Helper()
	_, err := db.Pool.Exec(t.Context(), failingType)
	require.NoError(t, err)
	config, err := pgxpool.ParseConfig(db.URL)
	require.NoError(t, err)
	w := &injector{}
	config.MaxConns = 1
	config.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false } // a ping would count
	config.AfterConnect = func(_ context.Context, conn *pgx.Conn) error {
		w.conn.Store(conn.PgConn())
		return nil
	}
	config.ConnConfig.TLSConfig, config.ConnConfig.Fallbacks = nil, nil
	dial := config.ConnConfig.DialFunc
	config.ConnConfig.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		if w.dead.Load() {
			return nil, errKilled
		}
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &injectorConn{Conn: conn, injector: w}, nil
	}
	w.pool, err = pgxpool.NewWithConfig(context.Background(), config)
	require.NoError(t, err)
	t.Cleanup(w.pool.Close)
	return w
}

// arm sets the fault for the nth statement from now, counted from 1.
func (w *injector) arm(n int, code string) {
	if w.dead.Swap(false) {
		w.pool.Reset()
	}
	w.left, w.code, w.fired = n, code, false
}

// injectorConn is a connection of an injector.
type injectorConn struct {
	net.Conn
	injector *injector
	cut      atomic.Bool
}

func (c *injectorConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.cut.Load() {
		return 0, errKilled
	}
	return n, err
}

func (c *injectorConn) Write(b []byte) (int, error) {
	if c.cut.Load() {
		return 0, errKilled
	}
	w, all := c.injector, statements(b)
	for _, at := range all {
		if w.left == 0 || w.code != "" && b[at] == 'c' {
			continue
		}
		if w.left--; w.left > 0 {
			continue
		}
		w.fired = true
		end := endOfMessage(b, at)
		if w.code == "" {
			if end < len(b) && b[end] == 'S' { // Sync, which commits a statement outside a transaction
				end = endOfMessage(b, end)
			}
			return end, c.kill(b[:end])
		}
		w.standalone = len(all) == 1 && w.conn.Load().TxStatus() == 'I'
		text := `SELECT '{` + w.code + `}'::failing[]`
		var instead pgproto3.FrontendMessage = &pgproto3.Parse{Query: text}
		if b[at] == 'Q' {
			instead = &pgproto3.Query{String: text}
		}
		failing, err := instead.Encode(nil)
		if err == nil {
			_, err = c.Conn.Write(slices.Concat(b[:at], failing, b[end:]))
		}
		return len(b), err
	}
	return c.Conn.Write(b)
}

// kill sends the last bytes of the connection and drops their answers. When it returns the server has run them and ended the session.
func (c *injectorConn) kill(last []byte) error {
	c.cut.Store(true)
	c.injector.dead.Store(true)
	_, err := c.Conn.Write(last)
	err = errors.Join(err, c.Conn.(interface{ CloseWrite() error }).CloseWrite())
	_, _ = io.Copy(io.Discard, c.Conn)
	return errors.Join(errKilled, err)
}

// statements finds the messages that make the server run something: Execute, Query and CopyDone. pgx writes whole messages.
func statements(b []byte) (offsets []int) {
	for at := 0; at < len(b) && b[at] != 0; at = endOfMessage(b, at) { // the first of a connection has no type, and begins with 0
		if b[at] == 'E' || b[at] == 'Q' || b[at] == 'c' {
			offsets = append(offsets, at)
		}
	}
	return offsets
}

func endOfMessage(b []byte, at int) int { return at + 1 + int(binary.BigEndian.Uint32(b[at+1:])) }
