package pgdb

import (
	"cmp"
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// RereadCredentials makes each new connection read the password file and the service file's password again, as libpq does. pgx
// rereads only the client certificate. If a file cannot be read, the first password applies.
// Call it after [ConfigurePool].
func RereadCredentials(config *pgxpool.Config, url string) {
	first := config.ConnConfig.Password
	next := config.BeforeConnect
	config.BeforeConnect = func(ctx context.Context, c *pgx.ConnConfig) error {
		// A copy of the configuration may have been given other credentials.
		if now, err := pgconn.ParseConfig(url); err == nil && c.User == now.User && c.Password == first {
			c.Password = cmp.Or(now.Password, first)
		}
		if next == nil {
			return nil
		}
		return next(ctx, c)
	}
}
