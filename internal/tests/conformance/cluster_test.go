//go:build unix

package conformance

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

const (
	longGrace     = "long-grace"
	webhookSecret = "whsec_Y29uZm9ybWFuY2Utc3VpdGUtb25seS1zZWNyZXQ="

	frozenQueue = "frozen-"
	warnedQueue = "warned-"
)

// The modes of a worker.
const (
	inProcesses = "processes" // Python and TypeScript only
	untilIdle   = "until-idle"
	noFinalizer = "no-finalizer"
)

// leaseOf returns the lease of a queue's workers. No test waits for one to expire: see [cluster.rescue]. A worker that
// was frozen resumes after its next heartbeat, and warnings follow heartbeats too, so those leases are shorter.
func leaseOf(queue string) time.Duration {
	if strings.HasPrefix(queue, frozenQueue) || strings.HasPrefix(queue, warnedQueue) {
		return 30 * time.Second
	}
	return 5 * time.Minute
}

// cluster is a database, and the servers that workers need.
type cluster struct {
	db     *testdb.DB
	client *engine.Client
	env    []string // of the processes that connect to the database
	modes  []string // of every worker

	encrypted bool

	api     *balancer
	servers []*server
	token   string

	listener    *os.File // the receiver's
	receiver    *process
	receiverURL string
}

// newCluster creates a database that ends with the invariant check.
func newCluster(t *testing.T, encrypted bool) *cluster {
	t.Helper()
	c := &cluster{db: testdb.New(t), encrypted: encrypted}
	var config engine.ClientConfig
	if encrypted {
		keys := strings.TrimSpace(c.coppice(t, "encryption", "keygen", "test"))
		keyring, err := encryption.ParseKeyring(keys)
		require.NoError(t, err)
		config.Codec, c.env = keyring, []string{"COPPICE_ENCRYPTION_KEYS=" + keys}
	}
	var err error
	c.client, err = engine.NewClient(c.db.Pool, config)
	require.NoError(t, err)
	t.Cleanup(func() {
		testcheck.AssertInvariants(t, c.client.Store())
		c.db.AssertNoDeadlocks(t)
		require.NoError(t, c.client.Close(context.Background()))
	})
	return c
}

// program prepares a command line. Of the test's environment, it gets only what it needs to start.
func program(line []string, env ...string) *exec.Cmd {
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME")}, env...)
	return cmd
}

// connected prepares a command line that may use the database.
func (c *cluster) connected(application string, line []string) *exec.Cmd {
	return program(line, slices.Concat(c.env, []string{
		"COPPICE_DATABASE_URL=" + c.db.URL, "PGAPPNAME=" + application, "WEBHOOK_SECRET=" + webhookSecret,
	})...)
}

func coppiceLine(args ...string) []string { return append([]string{os.Getenv(binaryEnv)}, args...) }

// tryCoppice runs the command to its end. The error has its standard error.
func (c *cluster) tryCoppice(args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := c.connected("", coppiceLine(args...))
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, &stderr)
	}
	return string(out), err
}

func (c *cluster) coppice(t *testing.T, args ...string) string {
	t.Helper()
	out, err := c.tryCoppice(args...)
	require.NoError(t, err, "coppice %q: %s", args, out)
	return out
}

// serve starts API servers until n are running.
func (c *cluster) serve(t *testing.T, n int) {
	t.Helper()
	if c.api == nil {
		c.api, c.token = newBalancer(t), strings.TrimSpace(c.coppice(t, "token", "create", "suite", "--role", "worker,producer,viewer"))
	}
	c.servers = slices.DeleteFunc(c.servers, (*server).hasExited)
	for len(c.servers) < n {
		p := start(t, c.connected("", coppiceLine("serve", "--listen", "127.0.0.1:0")))
		address, err := url.Parse(p.awaitOutput(t, ` at (http://[^/\s]+)\S*\n`))
		require.NoError(t, err)
		c.servers = append(c.servers, &server{p, address})
	}
	c.api.use(c.servers...)
}

// startReceiver starts the webhook's receiver, always at the same address.
func (c *cluster) startReceiver(t *testing.T) {
	t.Helper()
	if c.listener == nil {
		listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		require.NoError(t, err)
		c.receiverURL = "http://" + listener.Addr().String()
		c.listener, err = listener.File()
		require.NoError(t, err)
		require.NoError(t, listener.Close())
		t.Cleanup(func() { _ = c.listener.Close() })
	}
	cmd := program(self(t, "receiver"))
	cmd.ExtraFiles = []*os.File{c.listener}
	c.receiver = start(t, cmd)
}

// remote prepares a client's program, which has a token and no access to the database.
func (c *cluster) remote(t *testing.T, p path, args ...string) *exec.Cmd {
	t.Helper()
	line, env := clientProgram(t, p, args...)
	return program(line, append(env, "COPPICE_API_URL="+c.api.url, "COPPICE_API_TOKEN="+c.token)...)
}

// startWorker starts a worker for the kind of a path.
func (c *cluster) startWorker(t *testing.T, p path, queue string, concurrency int, modes ...string) *process {
	t.Helper()
	modes = slices.Concat(modes, c.modes)
	application, lease, grace := rand.Text(), leaseOf(queue), graceOf(modes)
	work := func(kind map[string]any) *exec.Cmd {
		file := writeFile(t, "coppice.json", toJSON(map[string]any{
			"queues": map[string]int{queue: concurrency}, "grace": grace.Seconds(), "lease": lease.Seconds(), "kinds": map[path]any{p: kind},
		}))
		return c.connected(application, coppiceLine("work", "--config", file, fmt.Sprint("--until-idle=", slices.Contains(modes, untilIdle))))
	}
	var cmd *exec.Cmd
	switch p {
	case inGo:
		cmd = c.connected(application, self(t, "worker", queue, strconv.Itoa(concurrency)))
	case command:
		cmd = work(map[string]any{"command": self(t, "program")})
	case webhook: // without a circuit, which the failures of one scenario would open for all
		cmd = work(map[string]any{"circuit": false, "webhook": map[string]any{
			"url": c.receiverURL, "secret": map[string]string{"env": "WEBHOOK_SECRET"}, "paged": true, "max_results_bytes": 16 << 10,
		}})
	default:
		cmd = c.remote(t, p, "work", queue, strconv.Itoa(concurrency), fmt.Sprint(grace.Seconds()), fmt.Sprint(lease.Seconds()))
	}
	if p != command && p != webhook {
		cmd.Args = append(cmd.Args, modes...)
	}
	cmd.Env = append(cmd.Env, "COPPICE_APP_VERSION="+appVersion)
	worker := start(t, cmd)
	worker.application = application
	return worker
}

// graceOf returns the grace period of a worker with these modes.
func graceOf(modes []string) time.Duration {
	if slices.Contains(modes, longGrace) {
		return time.Minute
	}
	return 100 * time.Millisecond
}

// startAll starts two API servers, the receiver, and a worker of each path for the default queue.
func (c *cluster) startAll(t *testing.T) map[path]*process {
	t.Helper()
	c.serve(t, 2)
	c.startReceiver(t)
	workers := map[path]*process{}
	for _, p := range runPaths() {
		workers[p] = c.startWorker(t, p, tree.DefaultQueue, 20)
	}
	return workers
}

// freeze suspends a worker at a moment when it has no open transaction, whose locks would hold up the others.
func (c *cluster) freeze(t *testing.T, worker *process) {
	t.Helper()
	eventually(t, "the worker is between transactions", func() bool {
		worker.signal(t, syscall.SIGSTOP)
		var status syscall.WaitStatus
		_, err := syscall.Wait4(worker.cmd.Process.Pid, &status, syscall.WUNTRACED, nil)
		require.NoError(t, err)
		if query[bool](t, c, `SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE application_name = $1 AND state <> 'idle')`,
			worker.application) {
			return true
		}
		worker.signal(t, syscall.SIGCONT)
		return false
	})
}

// rescue ends the lease of a dead or frozen worker ahead of time, and has the reaper take its jobs.
func (c *cluster) rescue(t *testing.T, worker tree.WorkerID) {
	t.Helper()
	eventually(t, "the worker's jobs are rescued", func() bool {
		_, err := c.db.Pool.Exec(t.Context(),
			`UPDATE coppice.workers SET beat_at = now() - interval '2 s', expires_at = now() - interval '1 s' WHERE id = $1`, worker)
		require.NoError(t, err)
		c.coppice(t, "reaper", "run")
		return query[bool](t, c, `SELECT NOT EXISTS (SELECT FROM coppice.jobs WHERE worker_id = $1)`, worker)
	})
}

// query returns the single value of a statement.
func query[T any](t *testing.T, c *cluster, sql string, args ...any) (value T) {
	t.Helper()
	require.NoError(t, c.db.Pool.QueryRow(t.Context(), sql, args...).Scan(&value), sql)
	return value
}

func writeFile(t *testing.T, name string, text []byte) string {
	t.Helper()
	name = filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(name, text, 0o600))
	return name
}
