package upgrade_test

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

// The queues of the reports service. The programs that use the second have an encryption key.
const (
	plain     = "default"
	encrypted = "encrypted"
)

// site is a database, and the programs of one version that an operator runs on it.
type site struct {
	t     *testing.T
	db    *testdb.DB
	bin   programs
	queue string
}

func (s site) in(queue string) site {
	s.queue = queue
	return s
}

func (s site) command(program string, args ...string) *exec.Cmd {
	cmd := on(s.t, s.db.URL, program, args...)
	if s.queue == encrypted {
		cmd.Env = append(cmd.Env, "COPPICE_ENCRYPTION_KEYS=test:"+strings.Repeat("A", 43)+"=")
	}
	return cmd
}

// output runs a program that must succeed, and returns its standard output.
func (s site) output(stdin, program string, args ...string) string {
	s.t.Helper()
	var stderr strings.Builder
	cmd := s.command(program, args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
	out, err := cmd.Output()
	require.NoError(s.t, err, "%s\n%s%s", cmd, out, &stderr)
	return strings.TrimSpace(string(out))
}

// coppice runs the command with the words of line, and then args.
func (s site) coppice(line string, args ...string) string {
	s.t.Helper()
	return s.output("", s.bin.coppice, append(strings.Fields(line), args...)...)
}

// fails runs the command, which must exit with 1 and print a text.
func (s site) fails(text string, args ...string) {
	s.t.Helper()
	cmd := s.command(s.bin.coppice, args...)
	out, err := cmd.CombinedOutput()
	require.Equal(s.t, 1, cmd.ProcessState.ExitCode(), "%s: %v\n%s", cmd, err, out)
	require.Contains(s.t, string(out), text)
}

// value returns the one value of "SELECT query" as text.
func (s site) value(query string) string {
	s.t.Helper()
	return list[string](s.t, s.db.Pool, `SELECT (SELECT `+query+`)::text`)[0]
}

func (s site) insert(document string) string {
	s.t.Helper()
	return s.output(document, s.bin.coppice, "tree", "insert", "-")
}

// report inserts a run of the pipeline.
func (s site) report(args string) string {
	s.t.Helper()
	return s.output("", s.bin.reports, "insert", s.queue, args)
}

func (s site) approve(id string) {
	s.t.Helper()
	s.coppice("signal send --yes --payload 100", id, "approve")
}

// service starts the reports service, and waits until its worker has registered.
func (s site) service(mode string) *process {
	s.t.Helper()
	p := start(s.t, s.command(s.bin.reports, mode, s.queue))
	eventually(s.t, "the service has started", func() bool { return count(s.t, s.db.Pool, `workers WHERE pid = $1`, p.Process.Pid) > 0 })
	return p
}

func (s site) exec(sql string) {
	s.t.Helper()
	_, err := s.db.Pool.Exec(s.t.Context(), sql)
	require.NoError(s.t, err)
}

// await waits until there are n such rows.
func (s site) await(n int, rows string) {
	s.t.Helper()
	eventually(s.t, "the number of "+rows+" is right", func() bool { return count(s.t, s.db.Pool, rows) == n })
}

// server is a running coppice serve.
type server struct {
	t    *testing.T
	url  string
	stop func()
}

func (s site) serve() server {
	s.t.Helper()
	cmd := s.command(s.bin.coppice, "serve", "--listen", "127.0.0.1:0")
	url, wait := startServer(s.t, cmd)
	return server{s.t, url, func() {
		require.NoError(s.t, cmd.Process.Signal(syscall.SIGTERM))
		require.NotContains(s.t, wait(), "SQLSTATE")
	}}
}

// response has the fields of the API's responses that the tests read.
type response struct {
	ID     json.Number
	Worker string
	Jobs   json.RawMessage
	Bulk   struct{ ID json.Number }

	cookie string
}

// call sends "METHOD PATH" with headers such as "Cookie: a=b", and requires the status.
func (s server) call(status int, route, body string, headers ...string) (r response) {
	s.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	request, err := http.NewRequestWithContext(s.t.Context(), method, s.url+"/api/v1"+path, strings.NewReader(body))
	require.NoError(s.t, err)
	for _, header := range append(headers, "Content-Type: application/json") {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Set(name, value)
	}
	request.Host = "localhost:8080" // as for a server that keeps its port
	got, err := http.DefaultClient.Do(request)
	require.NoError(s.t, err)
	text, err := io.ReadAll(got.Body)
	require.NoError(s.t, errors.Join(err, got.Body.Close()))
	require.Equal(s.t, status, got.StatusCode, "%s: %s", route, text)
	if method == http.MethodPost {
		require.NoError(s.t, json.Unmarshal(text, &r), "%s", text)
	}
	r.cookie, _, _ = strings.Cut(got.Header.Get("Set-Cookie"), ";")
	return r
}

// claim claims one job as a remote worker, and returns the number of the claim.
func (s server) claim(worker, token string) string {
	s.t.Helper()
	var jobs []struct{ Claim json.Number }
	require.NoError(s.t, json.Unmarshal(s.call(http.StatusOK, "POST /workers/"+worker+"/claim", `{"limit": 1}`, bearer(token)).Jobs, &jobs))
	require.Len(s.t, jobs, 1)
	return jobs[0].Claim.String()
}

func bearer(token string) string { return "Authorization: Bearer " + token }
