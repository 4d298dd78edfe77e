package chaos_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// patroniConfig takes a node's name and address, etcd's address, the folder of the lab and that of PostgreSQL's programs.
// The ttl is the shortest that current versions of Patroni accept.
const patroniConfig = `
scope: coppice
name: %[1]s
log: {level: INFO}
restapi: {listen: "%[2]s:8008", connect_address: "%[2]s:8008"}
etcd3: {host: "%[3]s:2379"}
watchdog: {mode: "off"}
bootstrap:
  initdb: [data-checksums, no-sync, {encoding: UTF8}]
  dcs:
    ttl: 20
    loop_wait: 2
    retry_timeout: 8
    synchronous_mode: true
    synchronous_mode_strict: true
    postgresql:
      use_pg_rewind: true
      parameters:
        max_connections: 200
        shared_buffers: 32MB
        wal_keep_size: 256MB
        wal_retrieve_retry_interval: 1s
        wal_sender_timeout: 20s # a primary that was cut off waits this long for its standbys before it stops
postgresql:
  listen: "%[2]s:5432"
  connect_address: "%[2]s:5432"
  data_dir: %[4]s/%[1]s
  pgpass: %[4]s/%[1]s.pgpass
  bin_dir: %[5]s
  remove_data_directory_on_rewind_failure: true
  remove_data_directory_on_diverged_timelines: true
  basebackup: {checkpoint: fast}
  parameters: {unix_socket_directories: ""}
  pg_hba: [host all all 192.0.2.0/24 trust, host replication all 192.0.2.0/24 trust]
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator}
`

// clusterTimeout bounds whatever depends on Patroni, which is not under test.
const clusterTimeout = 3 * time.Minute

// postgresPrograms returns the folder of Debian's newest PostgreSQL server, or "".
func postgresPrograms() string {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/pg_rewind")
	if len(found) == 0 {
		return ""
	}
	return filepath.Dir(found[len(found)-1])
}

func skipWithoutPatroni(t *testing.T) {
	t.Helper()
	const install = "SKIPPED: install Debian's postgresql, patroni, python3-etcd, etcd-server and iproute2:"
	for _, program := range []string{"patroni", "etcd", "ip", "unshare", "setpriv", filepath.Join("/", postgresPrograms(), "initdb")} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(install, err)
		}
	}
	if _, err := user.Lookup("postgres"); err != nil {
		t.Skip(install, err)
	}
}

// cluster is PostgreSQL under Patroni on the lab's hosts db*, with etcd on a host of its own.
type cluster struct {
	t       *testing.T
	etcd    *host
	nodes   []*host
	primary *host // as last seen
}

// newCluster returns once the first node is the primary, and the others follow it.
func newCluster(t *testing.T, l *lab) *cluster {
	t.Helper()
	c := &cluster{t: t, etcd: l.named("etcd")[0], nodes: l.named("db")}
	clients := "http://" + c.etcd.ip + ":2379"
	c.etcd.start(nil, "etcd", "--data-dir", labFolder+"/etcd", "--listen-client-urls", clients, "--advertise-client-urls", clients,
		"--listen-peer-urls", "http://127.0.0.1:2380")
	c.await("etcd starts", func() bool { return answersOK(t.Context(), http.MethodGet, clients+"/health", "") })
	c.primary = c.nodes[0]
	c.startNode(c.primary)
	c.await("the first node is the primary", func() bool { return c.ask(c.primary, http.MethodGet, "/primary", "") })
	for _, node := range c.nodes[1:] {
		c.startNode(node)
	}
	c.awaitStandbys()
	return c
}

func (c *cluster) await(what string, holds func() bool) {
	c.t.Helper()
	for end := time.Now().Add(clusterTimeout); !holds(); <-time.After(200 * time.Millisecond) {
		require.True(c.t, time.Now().Before(end), what)
	}
}

func (c *cluster) startNode(node *host) {
	c.t.Helper()
	config := fmt.Sprintf(patroniConfig, node.name, node.ip, c.etcd.ip, labFolder, postgresPrograms())
	node.start([]string{"PATRONI_CONFIGURATION=" + config}, "setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "patroni")
}

// url returns the URL that finds the primary among the nodes. It has no connect_timeout, which is easily forgotten.
func (c *cluster) url() string { return urlOf(c.nodes...) }

func urlOf(nodes ...*host) string {
	var addresses []string
	for _, node := range nodes {
		addresses = append(addresses, node.ip+":5432")
	}
	return "postgres://postgres@" + strings.Join(addresses, ",") + "/postgres?target_session_attrs=read-write"
}

// ask sends a request to a node's Patroni, and reports whether it succeeded.
func (c *cluster) ask(node *host, method, path, body string) bool {
	return answersOK(c.t.Context(), method, "http://"+node.ip+":8008"+path, body)
}

// answersOK sends a request with pairs of a header and its value, and reports whether the status is that of a success.
func answersOK(ctx context.Context, method, url, body string, headers ...string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return false
	}
	request.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request) // without a proxy
	if err != nil {
		return false
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode/100 == 4 && response.StatusCode != http.StatusConflict {
		fmt.Fprintf(os.Stderr, "%s %s: %s\n", method, url, text)
	}
	return err == nil && response.StatusCode/100 == 2
}

// holdsOn reports whether the node is a primary on which the query returns true, within five seconds.
func holdsOn(ctx context.Context, node *host, sql string) (holds bool) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	conn, err := pgx.Connect(ctx, urlOf(node))
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close(ctx) }()
	return conn.QueryRow(ctx, sql).Scan(&holds) == nil && holds
}

// awaitStandbys waits until both standbys have caught up, and returns the one that Patroni may promote.
func (c *cluster) awaitStandbys() (synchronous *host) {
	c.t.Helper()
	c.await("both standbys follow the primary", func() bool {
		for _, node := range c.nodes {
			if holdsOn(c.t.Context(), node, `SELECT count(*) = 2 FROM pg_stat_replication
				WHERE state = 'streaming' AND application_name ^@ 'db' AND pg_current_wal_lsn() - replay_lsn < 1e6`) {
				c.primary = node
				for _, synchronous = range c.nodes {
					if c.ask(synchronous, http.MethodGet, "/synchronous", "") && holdsOn(c.t.Context(), node,
						`SELECT sync_state = 'sync' FROM pg_stat_replication WHERE application_name = '`+synchronous.name+`'`) {
						return true
					}
				}
			}
		}
		return false
	})
	return synchronous
}

// awaitNewPrimary waits until another node has committed a write, and returns when that was.
func (c *cluster) awaitNewPrimary() time.Time {
	c.t.Helper()
	old := c.primary
	c.await("another node takes writes", func() bool {
		for _, node := range c.nodes {
			if node != old && holdsOn(c.t.Context(), node, `INSERT INTO writes DEFAULT VALUES RETURNING true`) {
				c.primary = node
				return true
			}
		}
		return false
	})
	return time.Now()
}
