//go:build !race

package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// serverProcess is "coppice serve" in a process of its own. The race detector would multiply its memory.
type serverProcess struct {
	t          *testing.T
	url, token string
	pid        int
}

func startServerProcess(t *testing.T, f *fixture, env ...string) *serverProcess {
	t.Helper()
	s := &serverProcess{t: t, token: strings.Repeat("a", 32)}
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "serve", "--listen", "0", "--timeout", "30m")
	cmd.Args[0], cmd.Env = workerProcessName, append(env, app.DatabaseEnv+"="+f.URL, adminTokenEnv+"="+s.token)
	log, err := cmd.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	line, err := bufio.NewReader(log).ReadString('\n')
	require.NoError(t, err)
	require.Contains(t, line, " at http")
	s.url, s.pid = captures(` at (http\S+)`, line)[0], cmd.Process.Pid
	return s
}

// largeRequest is a POST, with the status and a part of the response that it must get.
type largeRequest struct {
	name, path, body string
	status           int
	want             string
}

// send repeats a request that the server has ended as too slow, as a client should. The server does that to an upload that pauses
// for a second while others wait for memory, and on a busy machine this process can pause for that long. The client then gets
// status 408, or a broken connection if it is still writing.
func (s *serverProcess) send(l largeRequest) (*http.Response, error) {
	const maxTries = 10
	for try := 1; ; try++ {
		r, _ := http.NewRequest(http.MethodPost, s.url+"api/v1"+l.path, strings.NewReader(l.body))
		r.Header = http.Header{"Authorization": {"Bearer " + s.token}, "Content-Type": {"application/json"}, "Idempotency-Key": {l.name}}
		response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(r)
		_, broken := errors.AsType[*net.OpError](err)
		switch {
		case try == maxTries:
			return response, err
		case broken:
			s.t.Logf("%s is sent again: %v", l.name, err)
		case err == nil && response.StatusCode == http.StatusRequestTimeout:
			s.t.Logf("%s is sent again: %s", l.name, response.Status)
			_ = response.Body.Close()
		default:
			return response, err
		}
	}
}

func (s *serverProcess) post(l largeRequest) {
	began := time.Now()
	response, err := s.send(l)
	if !assert.NoError(s.t, err, l.name) {
		return
	}
	start, _ := io.ReadAll(io.LimitReader(response.Body, 1_000))
	_, err = io.Copy(io.Discard, response.Body)
	assert.NoError(s.t, err)
	assert.NoError(s.t, response.Body.Close())
	assert.Equal(s.t, l.status, response.StatusCode, l.name)
	assert.Contains(s.t, string(start), l.want, l.name)
	s.t.Logf("%-12s %d after %5.2f s, peak %d MiB", l.name, response.StatusCode, time.Since(began).Seconds(), s.peakMiB())
}

// postTogether sends the requests at once, and requires that the server has stayed within 1 GiB.
func (s *serverProcess) postTogether(requests ...largeRequest) {
	var all sync.WaitGroup
	for _, r := range requests {
		all.Go(func() { s.post(r) })
	}
	all.Wait()
	require.Positive(s.t, s.peakMiB(), "the server is alive")
	require.Less(s.t, s.peakMiB(), 1024)
}

func (s *serverProcess) peakMiB() int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.pid))
	kib, _ := strconv.Atoi(strings.Join(captures(`VmHWM:\s*(\d+)`, string(status)), ""))
	return kib >> 10
}

func jsonList(item string, n int) string { return "[" + strings.Repeat(item+",", n-1) + item + "]" }

const smallestJob = `{"kind":"a"}`

func TestServeMemoryWithInputPastTheLimits(t *testing.T) {
	testspeed.Long(t)
	s := startServerProcess(t, newFixture(t))
	zeros := jsonList("0", 8_000_000)
	deepErrors := strings.Repeat(`{"kind":"a","children":[`, 4_000) + `{"tags":` + jsonList("0", 500_000) + "}" + strings.Repeat("]}", 4_000)
	requests := []largeRequest{
		{"ids", "/dead-letters/plan", `{"ids":` + zeros + "}", 422, "50000 JSON values"},
		{"edit", "/dead-letters/edit", `{"ids":` + zeros + "}", 422, "1000000 JSON values"},
		{"each", "/dead-letters/edit", `{"each":` + jsonList("{}", 999_000) + "}", 422, "10000"},
		{"outcomes", "/workers/1/settle", `{"outcomes":` + zeros + "}", 422, "1 to 1000 items"},
		{"tags", "/jobs", `{"kind":"a","tags":` + jsonList(`""`, 5_000_000) + "}", 422, "64 tags"},
		{"args", "/jobs", `{"kind":"a","args":` + zeros + "}", 422, "1048576"},
		{"jobs", "/jobs/batch", jsonList(smallestJob, 1_000_001), 422, "the limit is 1000000"},
		{"schedule", "/schedules", `{"name":"s","cron":"@daily","job":` + deepErrors + "}", 422, "64 tags"},
		{"depth", "/trees", strings.Repeat("[", 16<<20), 422, "5000 jobs deep"},
		{"bytes", "/jobs", strings.Repeat(" ", 16<<20+1), 413, "16777216 bytes"},
	}
	for _, r := range requests {
		s.postTogether(r)
	}
	s.postTogether(requests...)
}

func TestServeMemoryWithEightRequestsAtTheLimits(t *testing.T) {
	testspeed.Long(t)
	f := newFixture(t)
	s := startServerProcess(t, f)
	defer f.discardInserts()()
	branch := `{"kind":"a","children":` + jsonList(smallestJob, 1_000) + "}"
	var requests []largeRequest
	for _, n := range []string{"1", "2"} {
		requests = append(requests, []largeRequest{
			{"batch " + n, "/jobs/batch", jsonList(smallestJob, 999_999), 200, `"inserted":999999`},
			{"tree " + n, "/trees", `{"kind":"a","subject":"s","children":` + jsonList(branch, 999) + "}", 200, `"inserted":1000000`},
			{"args " + n, "/jobs/batch", jsonList(`{"kind":"a","args":`+jsonList("0", 524_000)+"}", 16), 200, `"inserted":16`},
			{"edit " + n, "/dead-letters/edit", `{"filter":{"queue":"q"},"args":` + jsonList(`{"":{"":0}}`, 87_000) + "}", 200, "{"},
		}...)
	}
	s.postTogether(requests...)
}

func TestServeMemoryWithTheLargestBatch(t *testing.T) {
	testspeed.Long(t)
	f := newFixture(t)
	s := startServerProcess(t, f, "COPPICE_ENCRYPTION_KEYS="+strings.TrimSpace(f.run("encryption", "keygen", "k").ok()))
	s.postTogether(largeRequest{"batch", "/jobs/batch", jsonList(smallestJob, 999_999), 200, `"inserted":999999`})
	var jobs int
	require.NoError(t, f.Pool.QueryRow(t.Context(), `SELECT count(*) FROM coppice.jobs`).Scan(&jobs))
	require.Equal(t, 999_999, jobs)
	f.exec(`TRUNCATE coppice.jobs`) // saves the invariant check's time
}

func TestServeMemoryWithTheLargestFanOut(t *testing.T) {
	testspeed.Long(t)
	f := newFixture(t)
	s := startServerProcess(t, f)
	s.post(largeRequest{"insert", "/jobs", `{"kind":"a","subject":"s"}`, 200, `"id":1,`})
	s.post(largeRequest{"register", "/workers", `{"kinds":["a"],"lease":"1h"}`, 200, `"id":1,`})
	s.post(largeRequest{"claim", "/workers/1/claim", "{}", 200, `"claim":1,`})
	defer f.discardInserts()()
	outcome := `{"id":1,"claim":1,"outcome":"fan_out","children":` + jsonList(smallestJob, 1_000_000) + "}"
	s.postTogether(largeRequest{"fan-out", "/workers/1/settle", `{"outcomes":[` + outcome + "]}", 200, `"status":"recorded"}`})
}

// discardInserts drops new jobs, which saves the database's time and none of the server's memory.
func (f *fixture) discardInserts() (undo func()) {
	f.exec(`CREATE FUNCTION coppice.discard() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'`)
	f.exec(`CREATE TRIGGER a_discard BEFORE INSERT ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION coppice.discard()`)
	return func() { f.exec(`DROP FUNCTION coppice.discard CASCADE; DELETE FROM coppice.jobs`) }
}
