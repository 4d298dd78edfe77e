//go:build unix

package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
)

func TestInsertCannotLeaveOutTheApprovalOfAServedFile(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
params: {v: one}
steps:
  build: {command: ["true"]}
  ship: {after: build, each: [x], command: [sh, do, "{v}"]}
`)
	d.serveFile().ok()
	d.run("schedule", "trigger", "p", "--param", "v=earlier").ok()
	d.serveFile("--kind", "p:build")
	d.edit("  build: {", "  ok: {wait_for: ok}\n  build: {after: ok, ")
	refused := map[string]string{}
	for _, approval := range []string{
		``,
		`{"key": "ok", "kind": "coppice.group", "children": []},`,
		`{"key": "ok", "kind": "coppice.signal", "wait_for": {"name": "ok"}},`,
		`{"key": "ok", "kind": "coppice.signal", "wait_for": {"name": "ok", "timeout": "1ms", "skip_on_timeout": true}},`,
	} {
		refused[approval] = d.insertDocument(`{"kind": "pipeline:p", "children": [` + approval + `{"kind": "p:ship", "key": "ship"}]}`)
	}
	approved := d.insertRun("v=approved")
	d.run("signal", "send", approved, "ok").ok()
	d.run("reaper", "run", "--drain").ok()
	d.serveFile()
	d.ran("approved earlier")
	for approval, id := range refused {
		assert.Contains(t, d.column("SELECT error FROM {s}.dead_jobs WHERE root_id = "+id), "only after the signal of the step ok", approval)
	}
	d.run("tree", "rerun", approved, "--from", "ship", "--yes").ok()
	unapproved := "tree rerun --from ship --yes " + d.column("SELECT job_id FROM {s}.schedule_runs")
	d.requireStop(unapproved, "changed_definition")
	d.runWords(unapproved + " --allow changed_definition").ok()
	d.serveFile()
	d.ran("approved earlier")
}

func TestRemovedMaxRunningNoLongerLimitsAServedStep(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
steps: {kept: &s {command: ["true"], max_running: 1}, lifted: *s, removed: *s, named: *s, changed: *s}`)
	d.serveFile().ok()
	d.run("limit", "set", "p:changed", "--max", "2").ok()
	d.write("p.yaml", `name: p
steps: {lifted: &s {command: ["true"]}, kept: {<<: *s, max_running: 1}, named: {<<: *s, limit: "p:named"}, changed: *s}`)
	d.serveFile().ok()
	assert.Equal(t, "p:changed p:kept p:named", d.column("SELECT key FROM {s}.limits"))
}

func TestFailedScriptNamesItsLine(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
steps:
  pipe: {script: "#!/bin/sh\necho cause >&2\nfalse | cat\ntrue"}
  function: {script: "f() {\n  sh -c 'exit 7'\n}\nf"}
  assignment: {script: "true\nx=$(false)\ntrue"}
  ignored: {script: "echo $(false)\nset +e\nfalse\nexit 3"}
  syntax: {script: "echo )\ntrue"}
`)
	d.insertRun()
	d.serveFile()
	for step, want := range map[string]string{
		"pipe":       "^exit status 1 at line 3 of the script: cause$",
		"function":   "^exit status 7 at line 2 of the script$",
		"assignment": "^exit status 1 at line 2 of the script$",
		"ignored":    "^exit status 3$",
		"syntax":     "line 1: syntax error",
	} {
		assert.Regexp(t, want, d.column("SELECT error FROM {s}.dead_jobs WHERE child_key = '"+step+"'"))
	}
}

func TestServedFileRunsOnEveryNodeOfACluster(t *testing.T) {
	t.Parallel()
	c, d := testcluster.New(t, 2), newServedDir(t, servedPipeline)
	d.env[app.DatabaseEnv] = c.URL
	d.edit("each: list,", "each: list, max_running: 1,")
	d.write("broken", "y-far\n")
	far := strings.TrimSpace(d.run("tree", "insert", d.path("p.yaml"), "--param", "v=far", "--tenant", c.TenantOn(2)).ok())
	d.serveFile()
	d.ran("list-far x-far y-far")
	assert.Contains(t, d.run("limit", "list", "--node", "2").ok(), "p:rows")

	d.write("broken", "")
	d.edit("max_running: 1,", "")
	d.run("dlq", "retry", "--queue", "p", "--yes").ok()
	d.run("schedule", "trigger", "p").ok()
	d.serveFile().ok()
	d.ran("child-far child-one last-far last-one list-one x-one y-far y-one")
	assert.NotContains(t, d.run("limit", "list", "--node", "2").ok(), "p:rows")
	assert.JSONEq(t, `{"last": "last-far"}`, d.run("tree", "wait", far).ok())

	d.run("tree", "rerun", far, "--from", "last", "--yes").ok()
	d.serveFile().ok()
	d.ran("child-far last-far")
	assert.Equal(t, `far {"failed":["rows"],"params":{"v":"far"},"tree":`+far+"}\n", d.read("alerts"))
}

func TestFailureJobOfAServedFileCanUndoARun(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, servedPipeline)
	d.write("broken", "y-two\n")
	id := d.insertDocument(`{"kind": "pipeline:p", "queue": "p", "args": {"v": "two"}, "on_dead": "fail",
		"on_failure": {"kind": "p:on_failure"}, "on_failure_undoes": true, "children": [
		{"kind": "p:list", "key": "list"}, {"kind": "p:rows", "key": "rows", "after": ["list"], "max_attempts": 1, "on_dead": "fail"}]}`)
	d.serveFile()
	assert.Equal(t, `two {"failed":["rows"],"params":{"v":"two"},"tree":`+id+"}\n", d.read("alerts"))
	d.write("broken", "")
	d.write("ran", "")
	assert.Contains(t, d.run("dlq", "retry", id, "--yes").out, "undone")
	d.run("tree", "rerun", id, "--yes").ok()
	d.serveFile().ok()
	d.ran("list-two x-two y-two")
}

// remotePost starts a server, and returns a function that posts to it as a worker of queue p. Each response is decoded into reply.
func (d *pipelineDir) remotePost(reply any) func(path, body string) {
	token := strings.TrimSpace(d.run("token", "create", "lister", "--role", "worker", "--queue", "p").ok())
	server := d.serve()
	return func(path, body string) {
		r, err := http.NewRequestWithContext(d.t.Context(), http.MethodPost, server.url+"api/v1/workers"+path, strings.NewReader(body))
		require.NoError(d.t, err)
		r.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
		response, err := server.client.Do(r)
		require.NoError(d.t, err)
		defer func() { _ = response.Body.Close() }()
		require.Less(d.t, response.StatusCode, http.StatusMultipleChoices)
		require.NoError(d.t, json.NewDecoder(response.Body).Decode(reply))
	}
}

func TestARemoteStepOfATriggerSeesTheTickOfItsPeriod(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nschedule: 0 3 1 1 *\nparams: {day: {date: -1d}}\nsteps: {load: {script: x}}")
	d.serveFile()
	d.runWords("queue pause p").ok() // so that the file's worker only starts the run
	d.runAndServe("schedule trigger p --param day=2024-12-31")
	d.runWords("queue resume p").ok()
	var reply struct {
		Worker string
		Jobs   []struct {
			Tick struct {
				ScheduledAt string `json:"scheduled_at"`
			}
		}
	}
	post := d.remotePost(&reply)
	post("", `{"queues": ["p"], "kinds": ["p:load"], "lease": 600}`)
	post("/"+reply.Worker+"/claim", `{"limit": 10, "wait": 20}`)
	require.Len(t, reply.Jobs, 1)
	assert.Equal(t, "2025-01-01T03:00:00Z", reply.Jobs[0].Tick.ScheduledAt)
}

func TestRemoteWorkerRunsAStepOfAServedFile(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, servedPipeline)
	var reply struct {
		Worker string
		Jobs   []struct{ ID, Claim int64 }
	}
	post := d.remotePost(&reply)
	id := d.insertRun()
	post("", `{"queues": ["p"], "kinds": ["p:list"], "lease": 600}`)
	post("/"+reply.Worker+"/claim", `{"limit": 10, "wait": 20}`)
	require.Len(t, reply.Jobs, 1)
	job := fmt.Sprintf(`"id": %d, "claim": %d`, reply.Jobs[0].ID, reply.Jobs[0].Claim)
	post("/"+reply.Worker+"/start", `{"jobs": [{`+job+`}]}`)
	post("/"+reply.Worker+"/settle", `{"outcomes": [{`+job+`, "outcome": "complete", "result": ["remote"]}]}`)
	d.serveFile().ok()
	d.ran("child-one last-one remote-one")
	assert.JSONEq(t, `{"last": "last-one"}`, d.run("tree", "wait", id).ok())
}
