package suite

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/coppicehq/coppice/bench/delay"
	"github.com/coppicehq/coppice/bench/wire"
)

// networkDelay is added to each round trip in the cases with a network.
const networkDelay = 2 * time.Millisecond

// runTaskOverNetwork is runTask with all of the peer's connections delayed. The proxy runs in this process, whose CPU time
// is nobody's cost. Its socket is in a private folder, because the server trusts whoever reaches it.
func runTaskOverNetwork(ctx context.Context, p program, task wire.Task, m *meter) (*wire.Figures, error) {
	server, err := pgconn.ParseConfig(task.Database)
	if err != nil {
		return nil, err
	}
	folder, err := os.MkdirTemp("", "coppice-proxy-") // not the run's folder, whose path may be too long for a socket
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder) //nolint:errcheck // it holds only the socket
	network, address := pgconn.NetworkAddress(folder, server.Port)
	listener, err := new(net.ListenConfig).Listen(ctx, network, address)
	if err != nil {
		return nil, fmt.Errorf("start the proxy: %w", err)
	}
	network, address = pgconn.NetworkAddress(server.Host, server.Port)
	m.proxy = delay.Start(ctx, listener, network, address, networkDelay)
	defer m.proxy.Close()
	task.Database = (&url.URL{
		Scheme: "postgres", User: url.UserPassword(server.User, server.Password), Path: "/" + server.Database,
		RawQuery: url.Values{"host": {folder}, "port": {strconv.Itoa(int(server.Port))}}.Encode(),
	}).String()
	roundTrip, err := timeRoundTrip(ctx, task.Database)
	if err != nil {
		return nil, fmt.Errorf("time the proxy: %w", err)
	}
	figures, err := runTask(ctx, p, task, m)
	m.cost.RoundTrip = roundTrip
	return figures, err
}

// timeRoundTrip returns the median time of an empty statement, in milliseconds.
func timeRoundTrip(ctx context.Context, database string) (float64, error) {
	conn, err := pgconn.Connect(ctx, database)
	if err != nil {
		return 0, err
	}
	defer conn.Close(ctx) //nolint:errcheck // nothing was written
	took := make([]float64, 25)
	for i := range took {
		began := time.Now()
		if err := conn.Ping(ctx); err != nil {
			return 0, err
		}
		took[i] = milliseconds(time.Since(began))
	}
	slices.Sort(took)
	return took[len(took)/2], nil
}
