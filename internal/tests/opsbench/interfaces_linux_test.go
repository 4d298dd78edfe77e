package opsbench

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

const token = "the-token-of-the-benchmark-of-operations"

// site is the database of a case, with everything that can operate on it.
type site struct {
	*storetest.Fixture
	uncounted *storetest.Fixture // its statements are not counted
	bench     *bench
	worker    tree.WorkerID
	client    *engine.Client
	letters   *dlq.Letters
	scheduler *schedule.Scheduler
	api       *httptest.Server
}

func newSite(t *testing.T, b *bench, database string) *site {
	t.Helper()
	k := b.open(t, database, "")
	quiet := slog.New(slog.DiscardHandler)
	client, err := engine.NewClient(k.Pool(), engine.ClientConfig{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, client.Close(context.Background())) })
	authenticator, err := api.StaticToken(token, api.Identity{Actor: "me", Role: api.RoleAdmin})
	require.NoError(t, err)
	handler, err := api.New(api.Config{Store: k.Store, Authenticator: authenticator, Context: t.Context(), Logger: quiet, Timeout: time.Hour})
	require.NoError(t, err)
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return &site{k, b.open(t, database, notCounted), b, k.Worker(), client, dlq.New(k.Store), schedule.ForStore(k.Store, quiet), server}
}

// way is an operation through one interface.
type way struct {
	name string
	// prepare returns the work to measure, which adds its results to the run's output.
	prepare func(*run) func()
	// singlyDivisor reduces the items of an operation that takes a call for each.
	singlyDivisor int
	maxItems      int // 0: any number
}

func (op operation) interfaces() (ways []way) {
	add := func(exists bool, name string, singlyDivisor int, prepare func(*run) func()) {
		if exists {
			ways = append(ways, way{name: name, prepare: prepare, singlyDivisor: singlyDivisor})
		}
	}
	// send expands the template of each call beforehand.
	send := func(template string, call func(r *run, text string)) func(*run) func() {
		return func(r *run) func() {
			var texts []string
			for i := range op.calls(r) {
				texts = append(texts, r.at(i).expand(template))
			}
			return func() {
				for _, text := range texts {
					call(r, text)
				}
			}
		}
	}
	add(op.inGo != nil, "go", 20, op.throughGo)
	add(op.command != "", "command", 200, send(op.command, (*run).runCommand))
	if strings.Contains(op.command, "--limit {n}") {
		ways[len(ways)-1].maxItems = pageSize
	}
	add(op.api != "", "api", 20, send(op.api, (*run).request))
	add(op.sql != "", "sql", 20, send(op.sql, func(r *run, sql string) { r.Exec(sql) }))
	clients := os.Getenv(pythonEnv) != ""
	add(clients && op.python != "", "python", 20, op.throughPython)
	add(clients && op.typeScript != "", "typescript", 20, op.throughTypeScript)
	return ways
}

func (op operation) calls(r *run) int {
	if op.singly {
		return r.n
	}
	return 1
}

func (op operation) throughGo(r *run) func() {
	return func() {
		for i := range op.calls(r) {
			result, err := op.inGo(r.T.Context(), r.at(i))
			require.NoError(r.T, err)
			r.output = append(r.output, result)
		}
	}
}

// runCommand takes arguments without spaces.
func (r *run) runCommand(line string) {
	env := []string{"COPPICE_DATABASE_URL=" + r.DB.URL}
	r.output = append(r.output, runProgram(r.T, env, "", r.bench.binary, strings.Fields(line)...))
}

func runProgram(t testing.TB, env []string, input, program string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env, cmd.Stdin, cmd.Stderr = env, strings.NewReader(input), &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%.2000s%.2000s", out, &stderr)
	return string(out)
}

// request takes "PATH" to read all pages, or "PATH BODY" to post and to wait for the bulk operation that this may start.
func (r *run) request(line string) {
	path, body, post := strings.Cut(line, " ")
	method := http.MethodGet
	if post {
		method = http.MethodPost
	}
	for cursor := ""; ; {
		request, err := http.NewRequestWithContext(r.T.Context(), method, r.api.URL+"/api/v1"+path+cursor, strings.NewReader(body))
		require.NoError(r.T, err)
		request.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
		response, err := r.api.Client().Do(request)
		require.NoError(r.T, err)
		text, err := io.ReadAll(response.Body)
		require.NoError(r.T, cmp.Or(err, response.Body.Close()))
		require.Less(r.T, response.StatusCode, http.StatusMultipleChoices, "%.2000s", text)
		r.output = append(r.output, string(text))

		var answer struct {
			Next json.RawMessage // a string or a number
			Bulk struct{ ID dlqtype.BulkID }
		}
		_ = json.Unmarshal(text, &answer) // an export is not one document
		if answer.Bulk.ID != 0 {
			r.awaitBulks()
		}
		next := strings.Trim(string(answer.Next), `"`)
		if post || slices.Contains([]string{"", "0", "null"}, next) {
			return
		}
		cursor = "&cursor=" + url.QueryEscape(next)
	}
}

// awaitBulks polls with a cheap statement, because the number of polls depends on the machine's load. A cancellation is done once
// it has marked its last trees, so the wait also covers their cascade.
func (r *run) awaitBulks() {
	const unfinished = `SELECT count(*) + (SELECT count(*) FROM coppice.jobs WHERE closing IS NOT NULL)
		FROM (SELECT finished_at FROM coppice.bulks UNION ALL SELECT finished_at FROM coppice.job_bulks
		UNION ALL SELECT finished_at FROM coppice.rerun_bulks) b WHERE finished_at IS NULL`
	polls := time.Tick(25 * time.Millisecond)
	for r.uncounted.QueryInt(unfinished) > 0 {
		<-polls
	}
}

const pythonEnv = "COPPICE_CLIENTS_PYTHON"

func (op operation) throughPython(r *run) func() {
	script := "import coppice\nclient = coppice.Client()\nids = {ids}\ndef job(i): return " + jobDocument("i") + "\nprint(" + op.python + ")"
	return r.runClient(script, os.Getenv(pythonEnv), "-S", "-")
}

func (op operation) throughTypeScript(r *run) func() {
	script := `import { Client } from "` + r.inRepository("clients/typescript/dist/index.js") + `";
		const client = new Client(), ids = {ids}, job = (i) => (` + jobDocument("i") + `), range = (n) => [...Array(n).keys()];
		const each = async (items, call) => { const all = []; for (const item of items) all.push(await call(item)); return all; };
		console.log(JSON.stringify(await ` + op.typeScript + `));`
	return r.runClient(script, "node", "--input-type=module", "-")
}

func (r *run) runClient(script, program string, args ...string) func() {
	env := []string{
		"COPPICE_API_URL=" + r.api.URL, "COPPICE_API_TOKEN=" + token,
		"PYTHONPATH=" + r.inRepository("clients/python/src"), "PYTHONPYCACHEPREFIX=" + r.bench.folder,
	}
	script = r.expand(script)
	return func() { r.output = append(r.output, runProgram(r.T, env, script, program, args...)) }
}

func (r *run) inRepository(name string) string {
	path, err := filepath.Abs(filepath.Join("../../..", name))
	require.NoError(r.T, err)
	return path
}
