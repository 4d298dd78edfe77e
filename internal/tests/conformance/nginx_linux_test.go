package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// reserveAddress binds a free port without listening. Linux then lets a server listen there, again and again, and gives the
// port to nobody else in between.
func reserveAddress(t *testing.T) string {
	t.Helper()
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = syscall.Close(socket) })
	require.NoError(t, syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	require.NoError(t, syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	address, err := syscall.Getsockname(socket)
	require.NoError(t, err)
	return "127.0.0.1:" + strconv.Itoa(address.(*syscall.SockaddrInet4).Port)
}

// nginx runs the example configuration. It answers 404 while its directory has the file "misrouted".
type nginx struct{ url, dir string }

func startNginx(t *testing.T, upstream string) nginx {
	t.Helper()
	binary, err := exec.LookPath("nginx")
	if err != nil {
		binary, err = exec.LookPath("/usr/sbin/nginx")
	}
	require.NoError(t, err, "the suite needs nginx")
	example, err := os.ReadFile(inRepository(t, "examples/deploy/nginx.conf"))
	require.NoError(t, err)
	address, dir := reserveAddress(t), t.TempDir()
	site := strings.NewReplacer("127.0.0.1:8080", upstream,
		"listen 80;", fmt.Sprintf("listen %s; if (-f %s/misrouted) { return 404; }", address, dir)).Replace(string(example))
	require.Contains(t, site, address)
	require.Contains(t, site, upstream)
	config := `daemon off; master_process off; pid pid; error_log stderr crit; events {} http {
		log_format brief "$status $uri"; access_log requests brief;
		client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
		` + site + "}"
	start(t, program([]string{binary, "-p", dir, "-c", writeFile(t, "nginx.conf", []byte(config)), "-e", "stderr"}))
	return nginx{"http://" + address, dir}
}

// awaitStatus waits until nginx has sent a status in response to a worker's settle.
func (n nginx) awaitStatus(t *testing.T, status int, worker tree.WorkerID) {
	t.Helper()
	requests := process{log: filepath.Join(n.dir, "requests")}
	requests.awaitOutput(t, fmt.Sprintf(`(%d /api/v1/workers/%d-\w+/settle)`, status, worker))
}

// supervised is the only worker of a queue.
type supervised struct {
	*trial
	queue    string
	modes    []string
	worker   *process
	restarts int
}

func (s *supervised) start() { s.worker = s.startWorker(s.t, s.path, s.queue, 4, s.modes...) }

func (s *supervised) registered() tree.WorkerID {
	return query[tree.WorkerID](s.t, s.cluster, `SELECT max(id) FROM coppice.workers WHERE $1 = ANY (queues)`, s.queue)
}

func (s *supervised) restartIfDead() {
	if s.worker.hasExited() {
		s.rescue(s.t, s.registered())
		s.restarts++
		s.start()
	}
}

// add inserts a job with so few attempts that it dies if it pays for the crashes of others.
func (s *supervised) add(timeout time.Duration, steps ...step) tree.ID {
	return s.begin(s.job(steps...).inQueue(s.queue).withAttempts(2), tree.Timeout(timeout))
}

// addMix inserts culprits between healthy jobs, which take long enough to be running when one strikes.
func (s *supervised) addMix() (healthy, culprits []tree.ID) {
	addCulprit := func(timeout time.Duration, steps ...step) {
		healthy = append(healthy, s.add(time.Hour, do("block", 0.5)), s.add(time.Hour, do("block", 0.5)))
		culprits = append(culprits, s.add(timeout, steps...))
	}
	addCulprit(time.Hour, do("crash"))
	addCulprit(time.Second, do("block", 3600))
	if s.path == typescript {
		addCulprit(time.Hour, do("reject"), do("wait", "never"))
	}
	if s.modes != nil {
		addCulprit(time.Second, do("compute", "never"))
	}
	child := s.job(do("once", "done"), do("block", 0.1)).inQueue(s.queue)
	if s.modes == nil { // a neighbor's crash would leave the step in flight
		child.Args.Work = child.Args.Work[1:]
	}
	return append(healthy, s.add(time.Hour, do("fan_out", []document{child, child, child}))), culprits
}

// It is not parallel, because its handlers keep four cores busy.
func TestOnlyTheCulpritsDieBehindNginx(t *testing.T) {
	skipUnlessAsked(t)
	testspeed.Long(t)
	c, upstream := newCluster(t, false), reserveAddress(t)
	serve := func() *process { return start(t, c.connected("", coppiceLine("serve", "--listen", upstream))) }
	c.token = strings.TrimSpace(c.coppice(t, "token", "create", "suite", "--role", "worker"))
	server, proxy := serve(), startNginx(t, upstream)
	c.api = &balancer{url: proxy.url}

	var workers []*supervised
	var computing, healthy, culprits []tree.ID
	for _, p := range []path{python, typescript} {
		for _, modes := range [][]string{nil, {inProcesses}} {
			s := &supervised{trial: c.newTrial(t, p), queue: strings.Join(append([]string{string(p)}, modes...), "-"), modes: modes}
			s.start()
			workers, computing = append(workers, s), append(computing, s.add(time.Hour, do("compute", "outage")))
		}
	}
	for i, s := range workers {
		s.await(computing[i], "computing")
	}
	since := query[time.Time](t, c, `SELECT now()`)
	eventually(t, "every worker renews its lease while it computes", func() bool {
		return query[int](t, c, `SELECT count(*) FROM coppice.workers WHERE owner IS NOT NULL AND beat_at > $1`, since) == len(workers)
	})

	// The outcomes meet a dead server, and then a proxy that has lost its route.
	server.kill()
	for _, s := range workers {
		s.open("outage")
		proxy.awaitStatus(t, 502, s.registered())
	}
	require.NoError(t, os.WriteFile(filepath.Join(proxy.dir, "misrouted"), nil, 0o600))
	server = serve()
	for _, s := range workers {
		proxy.awaitStatus(t, 404, s.registered())
	}
	require.NoError(t, os.Remove(filepath.Join(proxy.dir, "misrouted")))
	for i, s := range workers {
		s.result(computing[i])
		require.Len(t, s.events(computing[i], "start"), 1, s.queue)
		require.False(t, s.worker.hasExited(), s.queue)
	}

	for _, s := range workers {
		good, bad := s.addMix()
		healthy, culprits = append(healthy, good...), append(culprits, bad...)
	}
	all := len(healthy) + len(culprits)
	for left := all - 1; left >= 0; left-- {
		eventually(t, fmt.Sprintf("at most %d trees are left", left), func() bool {
			for _, s := range workers {
				s.restartIfDead()
			}
			return query[int](t, c, `SELECT count(*) FROM coppice.jobs WHERE parent_id IS NULL`) <= left
		})
		if left == all*3/4 {
			server.kill()
			server = serve()
		}
	}
	for _, id := range healthy {
		workers[0].result(id)
	}
	assert.ElementsMatch(t, culprits, query[[]tree.ID](t, c, `SELECT array_agg(id) FROM coppice.dead_jobs`))
	for _, s := range workers {
		if s.modes != nil {
			assert.Zero(t, s.restarts, s.queue)
			assert.Len(t, s.events(0, "charge"), 3, s.queue)
		}
	}
}
