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
	conn, err := stdlib.GetDefaultDriver().Open(url)
	if c, ok := conn.(*stdlib.Conn); ok && !strings.HasPrefix(c.Conn().PgConn().ParameterStatus("server_version"), "14.") {
		return fileCopyConn{c}, nil
	}
	return conn, err
}

type fileCopyConn struct{ *stdlib.Conn }

// ExecContext adds the strategy to statements that create a database.
func (c fileCopyConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	if strings.HasPrefix(query, "CREATE DATABASE ") {
		query += " STRATEGY FILE_COPY"
	}
	return c.Conn.ExecContext(ctx, query, args)
}
