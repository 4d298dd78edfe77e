package pglocal

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// maxSocketPath is the maximum length of a unix socket path in bytes, with a margin: macOS allows 103 and Linux 107.
const maxSocketPath = 100

// connectTimeout bounds one attempt to connect to a server on this machine.
const connectTimeout = 5 * time.Second

// usesSocket reports whether the cluster's server listens on a unix socket. Clients would read a path with a comma as a
// list of hosts.
func (f folder) usesSocket() bool {
	socket := filepath.Join(f.run(), fmt.Sprintf(".s.PGSQL.%d", localPort))
	return runtime.GOOS != "windows" && len(socket) <= maxSocketPath && !strings.Contains(socket, ",")
}

// newAddress returns the address for a new server of the cluster.
func (f folder) newAddress() (address, error) {
	if f.usesSocket() {
		return address{socket: f.run(), port: localPort}, nil
	}
	port, err := freePort()
	return address{port: port}, err
}

// connURL returns the URL of a database for pgx and for psql.
func (f folder) connURL(a address, database string) (string, error) {
	u := url.URL{Scheme: "postgres", Path: "/" + database}
	if a.socket != "" {
		u.User = url.User(superuser)
		query := url.Values{"host": {a.socket}, "port": {strconv.Itoa(a.port)}}.Encode()
		// Neither pgx nor libpq reads a plus as a space. What was a plus is encoded by now.
		u.RawQuery = strings.ReplaceAll(query, "+", "%20")
		return u.String(), nil
	}
	password, err := f.readPassword()
	if err != nil {
		return "", err
	}
	u.User = url.UserPassword(superuser, password)
	u.Host = net.JoinHostPort("127.0.0.1", strconv.Itoa(a.port))
	u.RawQuery = "sslmode=disable"
	return u.String(), nil
}

// errOtherServer reports that another server answers where the cluster's should.
var errOtherServer = errors.New("another server is listening at its address")

// connect opens a connection to a database of the cluster and returns the server's version. It verifies that the server
// is the cluster's, because another one may have taken the port.
func (f folder) connect(ctx context.Context, a address, database string) (*pgx.Conn, string, error) {
	target, err := f.connURL(a, database)
	if err != nil {
		return nil, "", err
	}
	config, err := pgx.ParseConfig(target)
	if err != nil {
		return nil, "", fmt.Errorf("pglocal: %w", err)
	}
	config.ConnectTimeout = connectTimeout
	config.RuntimeParams["application_name"] = "coppice start"
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return nil, "", err
	}
	var data, version string
	err = conn.QueryRow(ctx, "SELECT current_setting('data_directory'), current_setting('server_version')").Scan(&data, &version)
	if err == nil && !sameFile(data, f.data()) {
		err = errOtherServer
	}
	if err != nil {
		_ = conn.Close(ctx) // the first error is more useful
		return nil, "", err
	}
	version, _, _ = strings.Cut(version, " ") // "15.18 (Debian 15.18-0)"
	return conn, version, nil
}

func sameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}

// ping returns the server's version once it accepts connections and has the
// database.
func (f folder) ping(ctx context.Context, a address) (string, error) {
	conn, version, err := f.connect(ctx, a, superuser)
	if hasCode(err, "3D000") { // no such database: the cluster is new, or it was dropped
		if err = f.createDatabase(ctx, a); err != nil {
			return "", err
		}
		conn, version, err = f.connect(ctx, a, superuser)
	}
	if err != nil {
		return "", err
	}
	return version, conn.Close(ctx)
}

// createDatabase creates the database with public as its search path. The default path begins with the schema that is named after
// the role, which here is Coppice's. An application would create its tables there, and its goose would take Coppice's versions
// for its own. The database gets its name last, so that an interrupted start cannot leave it without the setting.
func (f folder) createDatabase(ctx context.Context, a address) error {
	conn, _, err := f.connect(ctx, a, "postgres")
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	const draft = `"coppice (being created)"`
	const duplicateDatabase = "42P04"
	_, err = conn.Exec(ctx, "CREATE DATABASE "+draft)
	if err == nil || hasCode(err, duplicateDatabase) {
		_, err = conn.Exec(ctx, "ALTER DATABASE "+draft+" SET search_path = public; ALTER DATABASE "+draft+" RENAME TO "+superuser)
	}
	if err != nil {
		return fmt.Errorf("pglocal: create the database: %w", err)
	}
	return nil
}

func hasCode(err error, code string) bool {
	var pgErr *pgconn.PgError
	return errors.As(err, &pgErr) && pgErr.Code == code
}

// isTransient reports whether an error from ping may pass: the server is not listening yet, or is starting up or
// shutting down.
func isTransient(err error) bool {
	var pgErr *pgconn.PgError
	if errors.As(err, &pgErr) {
		return pgErr.Code == "57P03"
	}
	return !errors.Is(err, errOtherServer)
}

// freePort returns a loopback port that is currently unused.
func freePort() (int, error) {
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return 0, fmt.Errorf("find a free port: %w", err)
	}
	port := l.Addr().(*net.TCPAddr).Port
	return port, l.Close()
}
