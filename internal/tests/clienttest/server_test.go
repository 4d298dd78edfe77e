package clienttest_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

// server is coppice serve behind a proxy. The first segment of a path selects what the proxy does:
//
//	/direct/...    passes the request on
//	/lossy/...     of every three requests to a path, drops the answer of the first and refuses the second
//	/down/...      answers 503, and quotes the request's credentials
//	/redirect/...  redirects to /direct/
//	/control/...   kill and start the server, or expire the leases of all workers and rescue their jobs
type server struct {
	*storetest.Fixture
	keys string // for encryption

	mu      sync.Mutex
	process *exec.Cmd // nil while it is killed
	address *url.URL
	counts  map[string]int // of requests to /lossy/, by path
}

// otherSchema is a second installation in the database, without a server. Its name needs quoting.
const otherSchema = `Other "jobs" %s :a!`

// startServer returns the environment in which a client's tests find the proxy, their tokens, and the database. The second
// schema and the server that encrypts are set up only if the tests' source names their variables.
func startServer(t *testing.T, source string) []string {
	t.Helper()
	s := &server{Fixture: storetest.New(t), counts: map[string]int{}}
	token := func(name, role string) string {
		out, err := s.command("token", "create", name, "--role", role).Output()
		require.NoError(t, err)
		return strings.TrimSpace(string(out))
	}
	env := append(os.Environ(), "COPPICE_API_TOKEN="+token("client", "worker,producer"), "TEST_ADMIN_TOKEN="+token("admin", "admin"),
		"TEST_VIEWER_TOKEN="+token("viewer", "viewer"), "TEST_DATABASE_URL="+s.DB.URL)
	if strings.Contains(source, "TEST_ENCRYPTING_URL") {
		keys, err := s.command("encryption", "keygen", "test").Output()
		require.NoError(t, err)
		encrypting := &server{Fixture: s.Fixture, keys: strings.TrimSpace(string(keys))}
		require.NoError(t, encrypting.start())
		t.Cleanup(encrypting.kill)
		env = append(env, "TEST_ENCRYPTING_URL="+encrypting.address.String())
	}
	if strings.Contains(source, "TEST_SCHEMA") {
		require.NoError(t, s.command("migrate", "up", "--schema", otherSchema).Run())
		env = append(env, "TEST_SCHEMA="+otherSchema)
	}
	require.NoError(t, s.start())
	proxy := httptest.NewServer(s)
	t.Cleanup(func() {
		s.kill()
		proxy.Close()
	})
	return append(env, "TEST_PROXY="+proxy.URL, "COPPICE_API_URL="+proxy.URL+"/direct/")
}

func (s *server) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.T.Context(), "../../../bin/coppice", args...)
	cmd.Env = append(os.Environ(), "COPPICE_DATABASE_URL="+s.DB.URL, "COPPICE_SCHEMA="+s.DB.Schema, "COPPICE_ENCRYPTION_KEYS="+s.keys)
	return cmd
}

func (s *server) start() error {
	cmd := s.command("serve", "--listen", "127.0.0.1:0", "--max-body", "2")
	if s.keys != "" { // or it would rescue jobs while the first server is killed
		cmd.Args = append(cmd.Args, "--no-reaper")
	}
	stderr, err := cmd.StderrPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	var printed string
	for lines := bufio.NewScanner(stderr); lines.Scan(); printed += lines.Text() {
		if address := regexp.MustCompile(`http://[\w.]+:\d+`).FindString(lines.Text()); address != "" {
			go func() { _, _ = io.Copy(os.Stderr, stderr) }()
			s.mu.Lock()
			defer s.mu.Unlock()
			s.process = cmd
			s.address, err = url.Parse(address)
			return err
		}
	}
	return errors.Join(errors.New("coppice serve ended: "+printed), cmd.Wait())
}

func (s *server) kill() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.process != nil {
		_ = s.process.Process.Kill()
		_ = s.process.Wait()
		s.process, s.address = nil, nil
	}
}

// expire ends every lease. A heartbeat may renew one before the rescue, so it repeats until no worker is left.
func (s *server) expire(ctx context.Context) {
	last := s.QueryInt(`SELECT max(id) FROM coppice.workers`)
	for ctx.Err() == nil && s.QueryInt(`SELECT count(*) FROM coppice.workers WHERE id <= $1`, last) > 0 {
		s.Exec(`UPDATE coppice.workers SET expires_at = now() - interval '1 hour' WHERE id <= $1`, last)
		s.MustRescue(100)
	}
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	mode, path, _ := strings.Cut(r.URL.Path[1:], "/")
	s.mu.Lock()
	address, count := s.address, s.counts[r.URL.Path]
	s.counts[r.URL.Path]++
	s.mu.Unlock()
	switch {
	case mode == "control" && path == "kill":
		s.kill()
	case mode == "control" && path == "start":
		assert.NoError(s.T, s.start())
	case mode == "control" && path == "expire":
		s.expire(r.Context())
	case mode == "redirect":
		http.Redirect(w, r, "/direct/"+path, http.StatusTemporaryRedirect)
	case mode == "down":
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintf(w, `{"detail": %q}`, r.Header.Get("Authorization"))
	case address == nil:
		panic(http.ErrAbortHandler)
	case mode == "lossy" && count%3 == 0:
		forward(httptest.NewRecorder(), r, address, path)
		panic(http.ErrAbortHandler)
	case mode == "lossy" && count%3 == 1:
		http.Error(w, "<html>Try later</html>", []int{http.StatusBadGateway, http.StatusTooManyRequests}[count%2])
	default:
		forward(w, r, address, path)
	}
}

func forward(w http.ResponseWriter, r *http.Request, to *url.URL, path string) {
	proxy := httputil.ReverseProxy{ErrorLog: log.New(io.Discard, "", 0), Rewrite: func(p *httputil.ProxyRequest) {
		p.Out.URL.Path, p.Out.URL.RawPath = "/"+path, ""
		p.SetURL(to)
	}}
	proxy.ServeHTTP(w, r)
}
