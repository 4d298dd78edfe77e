package app

import (
	"context"

	"github.com/jackc/pgx/v5/pgconn"
)

// The sizes of a pool whose URL does not set pool_max_conns.
const (
	minPoolSize = 4
	maxPoolSize = 20 // otherwise pgx allows one connection for each CPU
	// workerPoolSize does not depend on the queues, because a program holds no connection while it runs. With the connections
	// outside its pool, a worker has at most 27.
	workerPoolSize = 16
)

// connectionLimitSQL returns how many connections the role may have to the database. It reads catalogs, and takes no locks.
const connectionLimitSQL = `SELECT least(
	current_setting('max_connections')::integer - current_setting('superuser_reserved_connections')::integer,
	(SELECT nullif(rolconnlimit, -1) FROM pg_roles WHERE rolname = session_user),
	(SELECT nullif(datconnlimit, -1) FROM pg_database WHERE datname = current_database()))`

func setsPoolSize(url string) bool {
	config, err := pgconn.ParseConfig(url)
	return err == nil && config.RuntimeParams["pool_max_conns"] != ""
}

// SizePoolForWorker replaces the pool with one for a worker, unless the URL sets its size. On a small server, the pool leaves half
// of the connections to others.
func (a *App) SizePoolForWorker(ctx context.Context) (err error) {
	if setsPoolSize(a.DatabaseURL()) {
		return nil
	}
	size := int32(workerPoolSize)
	var limit int32
	if a.DB.Pool.QueryRow(ctx, connectionLimitSQL).Scan(&limit) == nil { // the catalogs may be closed to the role
		size = min(size, max(limit/2, minPoolSize))
	}
	config := a.DB.Pool.Config()
	config.MaxConns = max(size, config.MinConns, config.MinIdleConns)
	a.DB.Pool.Close()
	a.DB.Pool, err = OpenPool(ctx, config)
	return err
}
