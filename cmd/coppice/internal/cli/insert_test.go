package cli

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func saveDocument(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestTheManualsDocumentsAreValid(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../../docs/reference/documents.md")
	require.NoError(t, err)
	examples := regexp.MustCompile("(?s)```(?:yaml|json)\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	require.Len(t, examples, 2)
	for i, example := range examples {
		c := newConsole(t)
		c.stdin = example[1]
		require.Equal(t, []int{3, 2}[i], readJSON[view.InsertDryRun](c.run("tree", "insert", "-", "--dry-run", "--json")).Jobs)
	}
}

func TestInvalidDocumentsNameTheFileAndTheLine(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, text, want string }{
		{"a.yaml", "kind: a\nchildren:\n- kind: b\n  queu: q", `a.yaml:4: children[0].queu: unknown field; did you mean "queue"?`},
		{"a.yaml", "kind: a\n---\nkind: b\npriority: 40000", "a.yaml:4: jobs[1].priority: 40000 is outside"},
		{"a.yml", "kind: a\nargs:\n  zip: 01234", "a.yml:3: args.zip: 01234 is ambiguous"},
		{"a.txt", "kind: a\nargs:\n\tb: 1", "a.txt:3: invalid YAML: indent with spaces"},
		{"a.json", "\ufeff\r\n{\"kind\": \"a\",\r\n\"delay\": \"soon\"}", "a.json:3: delay: invalid duration"},
		{"a.json", "{\"kind\": \"a\",\n}", "a.json: invalid JSON at line 2, column 1: trailing comma"},
		{"a", `{kind: a}`, "keys need double quotes"},
		{"a.json", "[{\"kind\": \"a\"},\n{}]", "a.json:2: jobs[1].kind: is empty"},
		{"a.yaml", "jobs: [{kind: a}]\nqueue: q", `a.yaml:2: queue: expected an object whose only field is "jobs"`},
		{"a.yaml", "kind:a", "with a space after the colon"},
		{"a.csv", "id,name\n1,a", "use --each"},
		{"a.yaml", "", "the document is empty"},
	} {
		file := saveDocument(t, c.name, c.text)
		newConsole(t).run("tree", "insert", file).fails(exitUsage, c.want)
		if !strings.Contains(c.want, "jobs") && c.name != "a.csv" {
			newConsole(t).run("schedule", "create", "s", "--cron", "@daily", "--job", "@"+file).fails(exitUsage, c.want)
		}
	}
}

func TestInvalidJobFlagsAreNamed(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]string{
		"--args {user:7}":                   "Windows PowerShell and cmd.exe remove the inner quotes",
		"--args '{user: 7}'":                "split the JSON at a space; cmd.exe does not take single quotes",
		"--args args.json":                  "put @ before its name",
		"--queue=":                          "--queue is empty",
		"--queue a --queue b":               "--queue: given more than once",
		"--delay 5":                         "--delay: ambiguous duration",
		"--attempt-timeout -2s":             "--attempt-timeout: -2s is outside",
		"--max-attempts 0":                  "--max-attempts: 0 is outside",
		"--delay 1h --run-at 2030-01-01":    "--run-at: cannot be used with --delay",
		"--meta a":                          "--meta: expected KEY=VALUE",
		"--timeout 1s":                      "use --attempt-timeout",
		"--on-duplicate replace --wait=yes": "expected true or false",
	} {
		newConsole(t).run(strings.Fields("job insert --kind k "+flags)...).fails(exitUsage, want)
	}
}

func TestEveryJobFlagSetsItsField(t *testing.T) {
	t.Parallel()
	values := map[string]string{
		"run-at": "2030-01-01", "on-lost": "retry", "on-dead": "fail", "on-duplicate": "ignore", "meta": "a=b", "tolerate-ratio": "5%",
		"on-missing": "cancel", "duration": "1h", "int": "2", "string": "x",
		"job": "f",
	}
	renamed := map[string]string{"limit-key": "limit", "attempt-timeout": "timeout", "tag": "tags"}
	for _, o := range flagsInGroup(findCommand("job insert"), app.OptionGroup) {
		dependent := map[string]string{"on-failure-when": "=dead", "on-failure-undoes": "", "dedup-for": "=1h", "once-for": "=1h"}
		if value, ok := dependent[o.Name]; ok {
			out := newConsole(t).run("job", "insert", "--kind", "k", "--dry-run", "--on-failure", "f", "--dedup-key", "d", "--"+o.Name+value).ok()
			assert.Contains(t, out, strings.ReplaceAll(o.Name, "-", "_"))
			continue
		}
		out := newConsole(t).run("job", "insert", "--kind", "k", "--dry-run", "--"+o.Name, cmp.Or(values[o.Name], values[o.Value.Type()])).ok()
		job := parseJSON[map[string]any](t, out)
		assert.Len(t, job, 2, o.Name)
		assert.Contains(t, job, cmp.Or(renamed[o.Name], strings.ReplaceAll(o.Name, "-", "_")))
	}
}

// insertFixture runs commands beside a worker that the test drives.
type insertFixture struct {
	*storetest.Fixture
	t      *testing.T
	worker tree.WorkerID
}

func newInsertFixture(t *testing.T) *insertFixture {
	t.Helper()
	f := storetest.New(t)
	return &insertFixture{f, t, f.Worker()}
}

// cli returns a console with the input. A command that waits runs one step after each poll.
func (f *insertFixture) cli(stdin string, steps ...func()) *console {
	c := newConsole(f.t).on(f.DB)
	c.stdin = stdin
	c.after = func(d time.Duration) <-chan time.Time {
		if len(steps) > 0 {
			steps[0]()
			steps, d = steps[1:], 0
		}
		return time.After(d)
	}
	return c
}

func (f *insertFixture) complete(queue, result string) func() {
	return func() {
		done := storetest.Completed(&f.MustClaim(f.worker, queue, 1)[0])
		done.Result = []byte(result)
		f.MustSettle(f.worker, done)
	}
}

func (f *insertFixture) kill(queue string) func() {
	return func() { f.KillWithError(f.worker, queue, "the disk is full") }
}

func (f *insertFixture) last() string {
	return f.QueryText(`SELECT max(root_id)::text FROM coppice.jobs`)
}

func TestInsertStoresJobsAndReportsDuplicates(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newInsertFixture(t)
	f.Exec(`UPDATE coppice.workers SET queues = '{mail}', kinds = '{send}'`)
	const args = `{"n":12345678901234567890.10}`
	first := f.cli(args).run("job", "insert", "--kind", "send", "--queue", "mail", "--args", "@-", "--dedup-key", "d")
	id := f.last()
	require.Equal(t, id+"\n", first.ok())
	require.Equal(t, "inserted job "+id+"\n", first.err)
	require.Equal(t, args, f.QueryText(`SELECT args::text FROM coppice.jobs`))

	again := f.cli("").run("job", "insert", "--kind", "send", "--dedup-key", "d")
	require.Equal(t, first.out, again.ok())
	require.Equal(t, "duplicate: live job "+id+" holds the dedup key\n", again.err)
	f.cli("kind: a\nchildren:\n- kind: b\n  dedup_key: d").run("tree", "insert", "-").
		fails(exitFailed, "standard input:4: children[0].dedup_key: live job "+id+" holds the key")
	require.Equal(t, 1, f.QueryInt(`SELECT count(*) FROM coppice.jobs`))

	const keyed = "kind: a\ndedup_key: e\nchildren:\n- kind: b"
	f.cli(keyed).run("tree", "insert", "-").ok()
	f.cli("").run("job", "dead-letter", f.QueryText(`SELECT id::text FROM coppice.jobs WHERE kind = 'b'`), "--yes", "--why", "test").ok()
	f.cli(keyed).run("tree", "insert", "-").fails(exitFailed, "its tree is stalled")

	list := f.cli("- {kind: sned, queue: mail}\n- {kind: send, queue: mail, children: [{kind: send, queue: mial}]}").
		run("tree", "insert", "-", "--json")
	require.Equal(t, 3, readJSON[view.Inserts](list).Inserted)
	for _, note := range []string{`handler for kind "sned"`, `did you mean "send"?`, `finalizer for kind "send"`, `did you mean "mail"?`} {
		require.Contains(t, list.err, note)
	}

	f.cli("kind: a\nargs: {n: 1.10}").run("schedule", "create", "s", "--cron", "@daily", "--job", "@-").ok()
	//nolint:testifylint // JSONEq would ignore the digits
	require.Equal(t, `{"kind":"a","args":{"n":1.10}}`, f.QueryText(`SELECT job::text FROM coppice.schedules`))
}

func TestWaitExitsByTheOutcome(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newInsertFixture(t)
	job := func(queue string, flags ...string) []string {
		return append([]string{"job", "insert", "--kind", "task", "--queue", queue, "--wait"}, flags...)
	}
	require.Equal(t, "[1.10,\"<\"]\n", f.cli("", f.complete("a", `[1.10, "<"]`)).run(job("a")...).ok())
	f.cli("", f.kill("a")).run(job("a")...).fails(exitFailed, "the disk is full; to retry it, run coppice dlq retry ")
	f.cli("", func() { f.cli("").run("job", "cancel", f.last(), "--why", "too late", "-y").ok() }).run(job("a")...).
		fails(exitFailed, ": too late")
	forgetful := f.cli("", func() {
		done := storetest.Completed(&f.MustClaim(f.worker, "a", 1)[0])
		done.Keep = false
		f.MustSettle(f.worker, done)
	})
	require.Equal(t, "unknown", readJSON[view.JobOutcome](forgetful.run(job("a", "--json")...)).Outcome)

	// The wait lasts until the other branch has run, and continues after a retry.
	const branches = "kind: task\nqueue: root\n" +
		"children: [{kind: task, queue: root, children: [{kind: task, queue: a}]}, {kind: task, queue: b}]"
	got := f.cli(branches, f.kill("a"), f.complete("b", "1")).run("tree", "insert", "-", "--wait")
	root := f.last()
	got.fails(exitFailed, "the disk is full; to continue, run coppice dlq retry --tree "+root)
	require.Empty(t, got.out)
	require.Zero(t, f.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE queue = 'b'`))
	f.cli("").run("dlq", "retry", "--tree", root, "-y").ok()
	require.Equal(t, "4\n", f.cli("", f.complete("a", "2"), f.complete("root", "3"), f.complete("root", "4")).run("tree", "wait", root).ok())

	// The suggested retry of a root that failed with its child restores both.
	got = f.cli("kind: task\nqueue: root\non_dead: fail\nchildren: [{kind: task, queue: a}]", f.kill("a"), func() {
		_, err := control.Cascade(t.Context(), pgdb.Of(f.Store), tree.ID(f.QueryInt(`SELECT max(root_id) FROM coppice.jobs`)))
		require.NoError(t, err)
	}).run("tree", "insert", "-", "--wait", "--timeout", "1m")
	got.fails(exitFailed, "the disk is full")
	_, retry, _ := strings.Cut(got.err, "to retry it, run coppice ")
	f.cli("").run(append(strings.Fields(retry), "-y")...).ok()
	require.Equal(t, "2\n", f.cli("", f.complete("a", "1"), f.complete("root", "2")).run("tree", "wait", f.last(), "--timeout", "1m").ok())

	got = f.cli("- {kind: task, queue: a}\n- {kind: task, queue: b}", f.complete("b", "5"), f.kill("a")).run("tree", "insert", "-", "--wait")
	got.fails(exitFailed, "is dead")
	require.Equal(t, "null\n5\n", got.out)

	got = f.cli("").run(job("slow", "--timeout", "1ms", "--json")...)
	got.fails(exitTimeout, "to keep waiting, run coppice tree wait "+f.last())
	require.Equal(t, view.OutcomePending, parseJSON[view.JobOutcome](t, got.out).Outcome)
	ctx, interrupt := context.WithCancel(t.Context())
	f.cli("", interrupt).runUntil(ctx, job("slow")...).fails(exitInterrupted, "was not cancelled")
	require.Equal(t, 2, f.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE state = 'ready'`))
	f.cli("").run("tree", "wait", "999999").fails(exitFailed, "not found")
}

func TestWaitPrintsNoPlaceholderOrCiphertext(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newInsertFixture(t)
	keys := strings.TrimSpace(newConsole(t).run("encryption", "keygen", "k").ok())
	withKeys := func(args ...string) result {
		c := f.cli("")
		c.env[app.KeysEnv] = keys
		return c.run(args...)
	}
	id := strings.TrimSpace(withKeys("job", "insert", "--kind", "task", "--queue", "a", "--args", `"`+secret+`"`).ok())
	require.NotContains(t, f.QueryText(`SELECT args::text FROM coppice.jobs`), secret)
	f.complete("a", `"`+secret+`"`)()
	withKeys("encryption", "reencrypt", "-y").ok()
	require.Equal(t, `"`+secret+"\"\n", withKeys("tree", "wait", id).ok())
	got := f.cli("").run("tree", "wait", id)
	got.fails(exitFailed, app.KeysEnv)
	require.Empty(t, got.out)

	f.cli("").run("queue", "hide", "a").ok()
	got = withKeys("tree", "wait", id)
	got.fails(exitFailed, "--reveal")
	require.Empty(t, got.out)
	require.Contains(t, withKeys("tree", "wait", id, "--reveal").ok(), secret)
}

func TestAnInsertWithoutAnAnswerSaysSo(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newInsertFixture(t)
	defer f.Lock(`LOCK coppice.jobs IN SHARE MODE; SELECT 1`)()
	done := make(chan result)
	go func() { done <- f.cli("").run("job", "insert", "--kind", "task") }()
	f.WaitBlocked(1)
	f.KillBlocked()
	(<-done).fails(exitDatabase, "may or may not have been committed")
}

func TestWaitSurvivesALostConnection(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newInsertFixture(t)
	id := f.MustInsert(tree.New(storetest.Task{}))[0]
	ended := make(chan struct{})
	c := f.cli("", func() { // the next poll blocks, and loses its connection
		unlock := f.Lock(`LOCK coppice.jobs; SELECT 1`)
		go func() {
			defer close(ended)
			defer unlock()
			f.WaitBlocked(1)
			f.KillBlocked()
		}()
	}, func() { <-ended }, f.complete("default", "7"))
	got := c.run("tree", "wait", id.String())
	require.Equal(t, "7\n", got.ok())
	require.Contains(t, got.err, "the database does not answer; still waiting\nthe database answers again\n")
}
