package testdb

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/stdlib"
)

// fileCopyDriver returns the name of a database/sql driver that is pgx, except that it clones databases by copying
// their files. The default since PostgreSQL 15 takes nearly twice as long, and pgtestdb has no option for it. Copying
// forces checkpoints, so it is only for a server that does not sync them.
//
//nolint:gochecknoglobals // database/sql registers a driver once for the whole program
var fileCopyDriver = sync.OnceValue(func() string {
	const name = "pgx-file-copy"
	sql.Register(name, fileCopy{})
	return name
})

type fileCopy struct{}

// Open returns a plain connection to PostgreSQL 14, which always copies files and has no option for it.
func (fileCopy) Open(url string) (driver.Conn, error) {
	if conn := shared.idle.take(url); conn != nil {
		return conn, nil
	}
	conn, err := stdlib.GetDefaultDriver().Open(url)
	if c, ok := conn.(*stdlib.Conn); ok && !strings.HasPrefix(c.Conn().PgConn().ParameterStatus("server_version"), "14.") {
		return &fileCopyConn{Conn: c, url: url}, nil
	}
	return conn, err
}

type fileCopyConn struct {
	*stdlib.Conn
	url    string
	cloned bool // it has created a database, so it is not connected to a template or a clone
}

// Close keeps a connection that clones databases, because pgtestdb would otherwise start two server processes for each test.
func (c *fileCopyConn) Close() error {
	if !c.cloned || c.Conn.Conn().IsClosed() {
		return c.Conn.Close()
	}
	shared.idle.put(c)
	return nil
}

// ExecContext adds the strategy to statements that create a database.
func (c *fileCopyConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	if strings.HasPrefix(query, "CREATE DATABASE ") {
		query += " STRATEGY FILE_COPY"
		c.cloned = true
	}
	return c.Conn.ExecContext(ctx, query, args)
}

// idleConns holds connections for reuse.
type idleConns struct {
	mu    sync.Mutex
	conns []*fileCopyConn
}

func (i *idleConns) put(c *fileCopyConn) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.conns = append(i.conns, c)
}

// take returns nil if it has no connection to url.
func (i *idleConns) take(url string) (c *fileCopyConn) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if last := len(i.conns) - 1; last >= 0 && i.conns[last].url == url {
		c, i.conns = i.conns[last], i.conns[:last]
	}
	return c
}

func (i *idleConns) close() {
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, c := range i.conns {
		_ = c.Conn.Close() // the program is ending
	}
	i.conns = nil
}
