package pgdb

import (
	"cmp"
	"context"
	"crypto/tls"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// RereadCredentials makes each new connection read the password file, the service file's password and the client certificate
// again, as libpq does. pgx reads them only when it parses the URL. If a file cannot be read, the first credentials apply.
// Call it after [ConfigurePool].
func RereadCredentials(config *pgxpool.Config, url string) {
	first := config.ConnConfig.Password
	next := config.BeforeConnect
	config.BeforeConnect = func(ctx context.Context, c *pgx.ConnConfig) error {
		// A copy of the configuration may have been given other credentials.
		if now, err := pgconn.ParseConfig(url); err == nil && c.User == now.User && c.Password == first {
			c.Password = cmp.Or(now.Password, first)
			if fresh := tlsConfigs(now); len(fresh) > 0 && len(fresh[0].Certificates) > 0 {
				for _, each := range tlsConfigs(&c.Config) {
					each.Certificates = fresh[0].Certificates
				}
			}
		}
		if next == nil {
			return nil
		}
		return next(ctx, c)
	}
}

func tlsConfigs(c *pgconn.Config) (all []*tls.Config) {
	for _, try := range append([]*pgconn.FallbackConfig{{TLSConfig: c.TLSConfig}}, c.Fallbacks...) {
		if try.TLSConfig != nil {
			all = append(all, try.TLSConfig)
		}
	}
	return all
}
