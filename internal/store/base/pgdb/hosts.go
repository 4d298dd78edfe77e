package pgdb

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	// nextHostDelay is how long a host has to itself before the next one is tried too.
	nextHostDelay = 250 * time.Millisecond
	// hostRetryDelay is the pause before a host that refused is tried again, while another has not answered.
	hostRetryDelay = time.Second
	// hostTimeout limits the connection to one of several hosts, unless the URL sets connect_timeout.
	hostTimeout = 10 * time.Second
)

// candidateHosts returns the hosts among which c looks for the primary, each with its TLS variants in order. It returns nil
// unless there are several and target_session_attrs asks for the primary, because otherwise their order is a preference.
func candidateHosts(c *pgconn.Config) (hosts [][]*pgconn.FallbackConfig) {
	validates := func(f pgconn.ValidateConnectFunc) bool {
		return reflect.ValueOf(c.ValidateConnect).Pointer() == reflect.ValueOf(f).Pointer()
	}
	if !validates(pgconn.ValidateConnectTargetSessionAttrsReadWrite) && !validates(pgconn.ValidateConnectTargetSessionAttrsPrimary) {
		return nil
	}
	first := &pgconn.FallbackConfig{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}
	for _, f := range append([]*pgconn.FallbackConfig{first}, c.Fallbacks...) {
		i := slices.IndexFunc(hosts, func(h []*pgconn.FallbackConfig) bool { return h[0].Host == f.Host && h[0].Port == f.Port })
		if i < 0 {
			i, hosts = len(hosts), append(hosts, nil)
		}
		hosts[i] = append(hosts[i], f)
	}
	if len(hosts) < 2 {
		return nil
	}
	return hosts
}

// useHost restricts c to one of its candidateHosts.
func useHost(c *pgconn.Config, host []*pgconn.FallbackConfig) {
	c.Host, c.Port, c.TLSConfig, c.Fallbacks = host[0].Host, host[0].Port, host[0].TLSConfig, host[1:]
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, hostTimeout)
}

// choosePrimary restricts c to the host that accepts writes, if it has candidateHosts. pgx would try them one after
// another, and wait minutes for one that drops packets. Here the tries overlap, and while a host is silent the others are
// tried again, because one of them is about to take over from it.
func choosePrimary(ctx context.Context, c *pgconn.Config) error {
	hosts := candidateHosts(c)
	if hosts == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		host int
		err  error
	}
	answers := make(chan answer, len(hosts)) // each host has one try at a time
	try := func(host int, after time.Duration) {
		one := c.Copy()
		useHost(one, candidateHosts(one)[host]) // pgx presents the client certificate only with the copy's own TLS settings
		time.AfterFunc(after, func() {
			conn, err := pgconn.ConnectConfig(ctx, one)
			if err == nil {
				_ = conn.Close(ctx)
			}
			answers <- answer{host, err}
		})
	}
	failures := make([]error, len(hosts))
	for next := 0; slices.Contains(failures, nil); {
		var slow <-chan time.Time
		if next < len(hosts) {
			try(next, 0)
			next, slow = next+1, time.After(nextHostDelay)
		}
		select {
		case <-slow:
		case a := <-answers:
			switch {
			case a.err == nil:
				useHost(c, hosts[a.host])
				return nil
			case ctx.Err() != nil, HasCode(a.err, "28P01", "3D000", "42501"): // as in pgx: the password, database or privilege
				return a.err
			}
			failures[a.host] = a.err
			try(a.host, hostRetryDelay)
		}
	}
	return errors.Join(failures...)
}
