//go:build unix

package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// servedPipeline records its params in a step, in rows, in the child of a fan-out and in the failure job.
const servedPipeline = `name: p
params:
  v: one
kinds:
  child: {command: [sh, do, "child-{v}"]}
steps:
  list: {script: 'sh do "list-$v" > /dev/null; printf "x\ny\n"'}
  rows: {each: list, command: [sh, do, "{}-{v}"]}
  last:
    after: rows
    script: echo '{"kind":"child"}' > "$COPPICE_FAN_OUT_FILE"
    finalizer: [sh, do, "last-{v}"]
on_failure: {script: 'echo "$v $(cat)" >> alerts'}
`

func newServedDir(t *testing.T, pipeline string) *pipelineDir {
	t.Helper()
	testspeed.Slow(t)
	return newPipelineDir(t, pipeline)
}

// serveFile runs a worker for the pipeline until it is idle.
func (d *pipelineDir) serveFile(flags ...string) result {
	d.t.Helper()
	got := d.run(append([]string{"work", "--config", d.path("p.yaml"), "--until-idle"}, flags...)...)
	require.Contains(d.t, got.out, "idle after", got.err)
	return got
}

// insertRun returns the ID of a new run.
func (d *pipelineDir) insertRun(params ...string) string {
	d.t.Helper()
	args := []string{"tree", "insert", d.path("p.yaml")}
	for _, param := range params {
		args = append(args, "--param", param)
	}
	return strings.TrimSpace(d.run(args...).ok())
}

// column returns the sorted values of a query's one column, separated by spaces.
func (d *pipelineDir) column(query string) (values string) {
	d.t.Helper()
	query = `SELECT coalesce(string_agg(v::text, ' ' ORDER BY v::text COLLATE "C"), '') FROM (` + query + `) q (v)`
	require.NoError(d.t, d.Pool.QueryRow(d.t.Context(), strings.ReplaceAll(query, "{s}", d.Schema)).Scan(&values))
	return values
}

func (d *pipelineDir) deadIn(root string) string {
	return d.column("SELECT id FROM {s}.dead_jobs WHERE root_id = " + root)
}

func TestServedRunKeepsItsEncryptedParamsThroughRetryAndRerun(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, servedPipeline)
	d.env[app.KeysEnv] = "k1:" + strings.Repeat("A", 43) + "="
	const value = `it's "secret",  $HOME {v} *`
	ran := func(steps ...string) {
		t.Helper()
		assert.ElementsMatch(t, append(steps, ""), strings.Split(d.read("ran"), "-"+value+"\n"))
		d.write("ran", "")
	}
	d.write("broken", "y-"+value)
	id := d.insertRun("v=" + value)
	d.serveFile()
	ran("list", "x", "y")
	assert.JSONEq(t, `{"failed": ["rows"], "params": {"v": `+oneLineJSON(t, value)+`}, "tree": `+id+`}`, strings.TrimPrefix(d.read("alerts"), value))

	d.write("broken", "")
	d.edit("v: one", "v: two")
	d.run("dlq", "retry", "--queue", "p", "--yes").ok()
	d.serveFile().ok()
	ran("y", "child", "last")
	assert.JSONEq(t, oneLineJSON(t, map[string]string{"last": "last-" + value}), d.run("tree", "wait", id).ok())

	row := d.column("SELECT id FROM {s}.history WHERE child_key = '1'")
	assert.Contains(t, d.run("job", "logs", row).ok(), "log of x-")
	d.run("tree", "rerun", id, "--from", "rows", "--yes").ok()
	d.serveFile().ok()
	ran("x", "y", "child", "last")
	d.run("tree", "rerun", id, "--from", row, "--yes").ok()
	d.run("schedule", "trigger", "p", "--param", "v="+value).ok()
	d.serveFile().ok()
	ran("x", "child", "last", "list", "x", "y", "child", "last")
	assert.Empty(t, d.column("SELECT id FROM {s}.history h WHERE h::text LIKE '%secret%'"))
}

func TestServedRunFollowsTheDecisionsOfOperators(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, servedPipeline)
	d.write("broken", "y-completed\ny-dismissed\ny-purged\ny-cancelled\n")
	completed, dismissed := d.insertRun("v=completed"), d.insertRun("v=dismissed")
	purged, cancelled := d.insertRun("v=purged"), d.insertRun("v=cancelled")
	d.serveFile()
	alerts := d.read("alerts")
	assert.Equal(t, 4, strings.Count(alerts, `"failed":["rows"]`))
	d.write("ran", "")
	d.write("broken", "")

	d.run("dlq", "complete", d.deadIn(completed), "--result", `"by hand"`, "--why", "test", "--yes").ok()
	d.run("dlq", "dismiss", d.deadIn(dismissed), "--why", "test", "--yes").ok()
	d.exec("UPDATE {s}.dead_jobs SET failed_at = now() - interval '9 days' WHERE root_id = " + purged)
	d.run("queue", "retention", "p", "--dead", "7d", "--yes").ok()
	d.run("reaper", "run", "--drain").ok()
	d.run("tree", "cancel", cancelled, "--yes").ok()
	d.serveFile().ok()
	d.ran("child-completed last-completed")
	for _, id := range []string{dismissed, purged, cancelled} {
		assert.Equal(t, "cancelled", d.column("SELECT state FROM {s}.history WHERE id = "+id), id)
	}
	d.run("tree", "rerun", cancelled, "--from", "rows", "--yes").ok()
	d.serveFile().ok()
	d.ran("child-cancelled last-cancelled x-cancelled y-cancelled")
	assert.Equal(t, alerts, d.read("alerts"), "each run alerts once")
}

func TestLiveRunKeepsItsShapeAndUsesTheCurrentCommands(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
params: {kept: old, lost: old}
steps:
  a: {command: [sh, do, old]}
  removed: {command: [sh, do, removed]}
  rows: {each: [x], command: [sh, do, "{}"]}
`)
	id := d.insertRun()
	d.exec("UPDATE {s}.jobs SET created_at = '2026-03-10 12:00Z'")
	d.write("p.yaml", `name: p
params: {kept: new, gained: new, day: {date: -1d}}
steps:
  a: {queue: other, script: 'sh do "$kept-$gained-$day-$(env | grep -c ^los.=)"'}
  added: {after: a, command: [sh, do, added]}
  rows: {each: added, command: [sh, do, "{}"]}
`)
	assert.Contains(t, d.serveFile().err, `the file of p has no step "removed", but live runs have 1 job of it, first in tree `+id)
	d.ran("old-new-2026-03-09-0")
	assert.Contains(t, d.column("SELECT error FROM {s}.dead_jobs"), "now takes its rows from added, on which it did not depend")

	d.edit("  rows: {each: added", "  removed: {command: ['true']}\n  rows: {each: [z]")
	d.run("dlq", "retry", "--tree", id, "--yes").ok()
	d.serveFile().ok()
	assert.JSONEq(t, `{"a": "old-new-2026-03-09-0", "removed": null, "rows": ["z"]}`, d.run("tree", "wait", id).ok())
	d.run("tree", "rerun", id, "--from", "a", "--yes").ok()
	d.serveFile().ok()
	d.ran("old-new-2026-03-09-0 z")
}

func TestServedScheduleRepeatsATickOnlyOnRequest(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
schedule: {cron: "0 0 1 1 *", zone: Europe/Berlin}
params: {day: {date: -1d}}
steps:
  a: {each: [x], script: 'sh do "$day@$COPPICE_SCHEDULED_AT"'}
`)
	const ticks = "2019-12-31@2020-01-01T00:00:00+01:00 2020-12-31@2021-01-01T00:00:00+01:00"
	backfill := []string{"schedule", "backfill", "p", "--from", "2020-01-01", "--to", "2021-01-01", "--yes"}
	d.serveFile().ok()
	d.run(backfill...).ok()
	d.serveFile().ok()
	d.ran(ticks)

	d.exec("UPDATE {s}.schedules SET cursor_at = '2022-01-01 00:00+01', due_at = now()") // an outage since then
	d.serveFile().ok()
	assert.Len(t, strings.Fields(d.read("ran")), 1, "the latest tick is caught up")
	d.write("ran", "")
	d.write("p.yaml", d.read("p.yaml")+"  b: {command: [sh, do, b]}\n")
	d.serveFile().ok()
	d.ran("")

	d.run(append(backfill, "--rerun")...).ok()
	d.serveFile().ok()
	d.ran(ticks + " b b")
}

func TestInsertPassesOnlyDeclaredParamsToAServedFile(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, servedPipeline)
	d.edit("steps:", "steps:\n  show: {script: 'sh do \"$v-$(env | grep -c ^extr.=)-$(cat)\"'}")
	run := func(rest string) string { return `{"kind": "pipeline:p", ` + rest + `}` }
	refused := []string{
		`{"kind": "pipeline:p"}`,
		`{"kind": "p:list"}`,
		`{"kind": "child", "queue": "p"}`,
		`{"kind": "p:on_failure"}`,
		`{"kind": "coppice.group", "children": [{"kind": "p:list"}]}`,
		run(`"args": {"v": ["x"]}, "children": [{"kind": "p:list"}]`),
		run(`"children": [{"kind": "child"}]`),
		run(`"children": [{"kind": "p:rows", "children": [{"kind": "p:rows", "args": {"line": "mine"}}]}]`),
		run(`"children": [{"kind": "p:last", "children": []}]`),
		run(`"children": [{"kind": "coppice.group", "key": "list", "children": []}, {"kind": "p:rows", "after": ["list"]}]`),
	}
	claimsFanOut := `{"kind": "other", "meta": {"coppice.fanned_out": "1", "kept": "1"}}`
	d.insertDocument(claimsFanOut)
	d.exec("SELECT {s}.insert_tree('" + claimsFanOut + "')")
	assert.Equal(t, "kept kept", d.column("SELECT json_object_keys(meta) FROM {s}.jobs"))
	roots := map[string]string{}
	for _, document := range refused {
		roots[document] = d.insertDocument(document)
	}
	d.insertDocument(run(`"args": {"v": "given", "extra": "x"}, "children": [{"kind": "p:show", "args": {"command": ["sh", "do", "mine"]}}]`))
	d.serveFile()
	d.ran("given-0-{}")
	assert.Empty(t, d.read("alerts"))
	for document, id := range roots {
		assert.Regexp(t, "not part of a run|object of strings", d.column("SELECT error FROM {s}.dead_jobs WHERE root_id = "+id), document)
	}
}

func TestOptionsOfServedStepsApplyToTheirRows(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
concurrency: 4
params: {v: one}
steps:
  write: {script: 'printf "x\ny\n" > "$v.txt"'}
  file: {after: write, each: {file: "{v}.txt", lines: true}, command: [sh, do, "{}"], queue: io, priority: -3, limit: api, tolerate: 1}
  alone: {each: [a, b, c], max_running: 1, script: 'mkdir alone; sleep 0.02; rmdir alone'}
  both: {each: [a, b, c], max_running: 1, limit: api, script: 'mkdir both; sleep 0.02; rmdir both'}
`)
	d.write("broken", "y")
	id := d.insertRun("v=rows")
	d.serveFile()
	assert.JSONEq(t, `{"file": ["x", null], "alone": [null, null, null], "both": [null, null, null]}`, d.run("tree", "wait", id, "--timeout", "1m").out)
	assert.Equal(t, "p:alone,p,0,p:alone p:both,p,0,api,p:both:1 p:file,io,-3,api",
		d.column("SELECT DISTINCT concat_ws(',', kind, queue, priority, limit_key, group_key) FROM {s}.history WHERE parent_id <> root_id"))
	assert.Equal(t, "p:alone=1", d.column("SELECT key || '=' || max_running FROM {s}.limits"))

	d.write("broken", "")
	d.run("dlq", "retry", d.deadIn(id), "--reopen", "--yes").ok()
	d.serveFile().ok()
	assert.Equal(t, `["x","y"]`, d.column("SELECT result -> 'file' FROM {s}.history WHERE id = "+id))
}

func TestAlertWaitsForTheStepsThatStillRun(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
concurrency: 1
deadline: 1h
params: {v: one}
steps:
  a: {command: [sh, do, a]}
  b: {command: [sh, do, b], priority: 1} # after the first turn of on_failure
on_failure: {script: 'cat >> alerts'}
`)
	d.write("broken", "a\nb\n")
	id := d.insertRun()
	d.serveFile()
	assert.JSONEq(t, `{"failed": ["a", "b"], "params": {"v": "one"}, "tree": `+id+`}`, d.read("alerts"))
	d.ran("a b")

	d.write("alerts", "")
	late := d.insertRun("v=late")
	d.exec("UPDATE {s}.jobs SET deadline_at = deadline_at - interval '1 hour' WHERE id = " + late)
	d.edit("{v: one}", "{v: one, gained: {required: true}}")
	d.serveFile()
	d.ran("")
	assert.JSONEq(t, `{"failed": ["a", "b"], "params": {"v": "late", "gained": "coppice-invalid-param"}, "tree": `+late+`}`, d.read("alerts"))
}

func TestLateAlertReportsOnlyTheFailureThatRemains(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
params: {v: one}
kinds: {page: {script: 'echo "$v" >> alerts'}}
steps: {a: {command: [sh, do, "{v}"]}}
on_failure:
  script: echo '{"kind":"page"}' > "$COPPICE_FAN_OUT_FILE"
  finalizer: ["true"]
`)
	d.write("broken", "repaired\ntwice\n")
	d.insertRun("v=repaired")
	d.insertRun("v=twice")
	d.serveFile("--kind", "p:a")
	d.write("broken", "twice\n")
	d.run("dlq", "retry", "--queue", "p", "--yes").ok()
	d.serveFile("--kind", "p:a")
	d.run("queue", "hide", "p").ok()
	d.serveFile().ok()
	assert.Equal(t, "twice\n", d.read("alerts"))
}

func TestWorkServesAFolderOfPipelinesAndKinds(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, servedPipeline)
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = w.Write(body)
	}))
	defer echo.Close()
	d.env["SECRET"] = "whsec_" + strings.Repeat("A", 44)
	d.edit(`command: [sh, do, "child-{v}"]`, `webhook: {url: "`+echo.URL+`", secret: {env: SECRET}}`)
	d.write("q.yml", "name: q\nsteps: {list: {command: [sh, do, q]}}")
	d.write("kinds.yaml", "kinds: {plain: {command: [sh, do, plain]}}")
	d.write("data.json", "[1]")
	d.insertRun()
	d.run("tree", "insert", d.path("q.yml")).ok()
	d.insertDocument(`{"kind": "plain"}`)
	d.run("work", "--until-idle", "--config", d.dir, d.path("q.yml")).ok()
	d.ran("last-one list-one plain q x-one y-one")
	assert.Equal(t, "p q", d.column("SELECT name FROM {s}.schedules"))
	assert.Contains(t, d.column("SELECT result FROM {s}.history WHERE kind = 'child'"), `"params":{"v":"one"}`)
}

func TestScheduleIsCreatedFromAPipelineFile(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nparams: {v: one}\nsteps:\n  a: {command: [sh, do, 'a-{v}']}\n")
	const settings = "SELECT concat_ws(',', name, cron, zone, continue_on_failure, owner) FROM {s}.schedules"
	d.run("schedule", "create", "p", "--cron", "0 0 1 1 *", "--job", d.path("p.yaml")).ok()
	d.edit("one}\nsteps:", "one, w: new}\nsteps:\n  b: {command: [sh, do, 'b-{w}']}")
	d.run("schedule", "update", "p", "--job", "@"+d.path("p.yaml")).ok()
	d.run("schedule", "trigger", "p", "--param", "w=given").ok()
	d.serveFile().ok()
	d.ran("a-one b-given")
	assert.Equal(t, "p,0 0 1 1 *,UTC,t", d.column(settings), "the worker leaves the operator's ticks")

	d.edit("steps:", "schedule: {cron: '0 0 2 2 *', zone: Asia/Tokyo}\nsteps:")
	d.run("schedule", "create", "q", "--job", d.path("p.yaml")).fails(exitOK, "both will start runs")
	assert.Equal(t, "q,0 0 2 2 *,Asia/Tokyo,t", d.column(settings+" WHERE name = 'q'"))
	d.run("schedule", "update", "p", "--job", `{"kind": "other", "args": [1]}`).ok()
	d.run("work", "--config", d.path("p.yaml"), "--until-idle").fails(exitFailed, `inserts jobs of kind "other"`)
}

func TestBadPipelineFilesAreRefusedBeforeConnecting(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const steps = "\nsteps: {a: {command: [echo, '{v}']}}\nparams: {v: one}\n"
	for name, text := range map[string]string{
		"p.yaml": "name: p\nlease: 5s\nkinds: {k: {command: [echo]}}" + steps, "same.yaml": "name: p" + steps, "nameless.yaml": steps,
		"lease.yaml": "name: q\nlease: 6s" + steps, "kinds.yaml": "kinds: {k: {command: [echo]}}", "tree.yaml": "kind: k",
		"queues.yaml": "queues: [q]\nkinds: {l: {command: [echo]}}", "typo.yaml": "name: p\nshedule: '@daily'" + steps,
		"more.yaml": "kinds: {m: {command: [echo]}}",
	} {
		require.NoError(t, os.WriteFile(dir+"/"+name, []byte(text), 0o600))
	}
	require.NoError(t, os.Mkdir(dir+"/empty", 0o700))
	for command, want := range map[string]string{
		"work --config ~/p.yaml --config ~/same.yaml": `both define the pipeline "p"`,
		"work --config ~/p.yaml ~/kinds.yaml":         `both define the kind "k"`,
		"work --config ~/p.yaml ~/lease.yaml":         `"lease" is 5s in`,
		"work --config ~/kinds.yaml ~/queues.yaml":    `"queues" is [] in`,
		"work --config ~/empty":                       "has no .yaml",
		"work --config ~/nameless.yaml":               `needs a "name"`,
		"work --config ~/p.yaml --kind a":             "it has pipeline:p, p:a, k",
		"tree insert ~/nameless.yaml":                 `needs a "name"`,
		"tree insert ~/typo.yaml":                     "line 2: shedule",
		"tree insert ~/p.yaml --param w=1":            `unknown param "w"`,
		"tree insert ~/p.yaml --param v=-n":           "read as an option",
		"tree insert ~/tree.yaml --param v=1":         "--param needs",
		"schedule create s --job ~/p.yaml":            "--cron is required",
		"schedule create s --job ~/p.yaml --queue q":  "cannot change a pipeline",

		"work --config ~/kinds.yaml --config ~/more.yaml --kind x": `has no kind "x"; it has k, m`,
	} {
		newConsole(t).run(strings.Fields(strings.ReplaceAll(command, "~", dir))...).fails(exitUsage, want)
	}
}
