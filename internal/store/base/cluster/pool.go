package cluster

import (
	"cmp"
	"context"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// connectTimeout applies to nodes unless the URL sets connect_timeout.
const connectTimeout = 10 * time.Second

// Address is where Citus reaches a node.
type Address struct {
	Host string
	Port uint16
}

// String returns host:port.
func (a Address) String() string { return net.JoinHostPort(a.Host, strconv.Itoa(int(a.Port))) }

// nodePool is the connections to one node, whose address changes at a failover.
type nodePool struct {
	db      *pgdb.DB
	current atomic.Pointer[location]
}

// location is a node's address until the next failover.
type location struct {
	Address

	life context.Context //nolint:containedctx // bounds the connections
	end  context.CancelFunc
}

// dialer closes its connections when the node moves, because a former primary that hangs or is cut off never does.
func (l *location) dialer(dial pgconn.DialFunc) pgconn.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &socket{conn, context.AfterFunc(l.life, func() { _ = conn.Close() })}, nil
	}
}

type socket struct {
	net.Conn

	forget func() bool
}

// Close implements [net.Conn].
func (s *socket) Close() error {
	s.forget()
	return s.Conn.Close()
}

// openNode returns a pool with the coordinator's database name, credentials, TLS mode, size and hooks. It does not connect.
func openNode(ctx context.Context, coordinator *pgdb.DB, address Address) (*nodePool, error) {
	p := new(nodePool)
	p.moveTo(address)
	config := coordinator.Pool().Config()
	config.ConnConfig.ConnectTimeout = cmp.Or(config.ConnConfig.ConnectTimeout, connectTimeout)
	if err := leaveSocket(config.ConnConfig, address); err != nil {
		return nil, err
	}
	redirect(&config.ConnConfig.Config, address)
	before := config.BeforeConnect
	config.BeforeConnect = func(ctx context.Context, c *pgx.ConnConfig) error {
		at := p.current.Load()
		redirect(&c.Config, at.Address)
		c.DialFunc = at.dialer(c.DialFunc)
		if before == nil {
			return nil
		}
		return before(ctx, c)
	}
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	if p.db, err = pgdb.New(pool, coordinator.Schema()); err != nil {
		pool.Close()
		return nil, err
	}
	pgdb.ShareState(p.db, coordinator)
	directoryOf(p.db).current.Store(&membership{single: true})
	pgdb.StateOf[origin](p.db).coordinator = coordinator
	return p, nil
}

// origin is how a node's DB was found.
type origin struct{ coordinator *pgdb.DB }

// Coordinator returns the DB through which a node's was found, or nil if db was opened with its own URL.
func Coordinator(db *pgdb.DB) *pgdb.DB { return pgdb.StateOf[origin](db).coordinator }

func (p *nodePool) moveTo(address Address) {
	old := p.current.Load()
	if old != nil && old.Address == address {
		return
	}
	next := &location{Address: address}
	next.life, next.end = context.WithCancel(context.Background())
	p.current.Store(next)
	if old != nil {
		p.db.Pool().Reset()
		old.end()
	}
}

// redirect replaces the hosts of c with one address. It keeps the first host's tries with and without TLS.
func redirect(c *pgconn.Config, to Address) {
	*c = *c.Copy() // unlike a clone of the TLS settings, this keeps the client certificate
	var tries []*pgconn.FallbackConfig
	for _, f := range append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...) {
		if f.Host == c.Host && f.Port == c.Port {
			tls := f.TLSConfig
			if tls != nil && tls.ServerName == c.Host {
				tls.ServerName = to.Host
			}
			tries = append(tries, &pgconn.FallbackConfig{Host: to.Host, Port: to.Port, TLSConfig: tls})
		}
	}
	c.Host, c.Port, c.TLSConfig, c.Fallbacks = to.Host, to.Port, tries[0].TLSConfig, tries[1:]
}
