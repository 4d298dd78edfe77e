package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
)

// Exit codes and names that users rely on.
const (
	exitOK          = 0
	exitFailed      = 1
	exitUsage       = 2
	exitDatabase    = 3
	exitTimeout     = 124
	exitInterrupted = 130

	adminTokenEnv   = "COPPICE_ADMIN_TOKEN"
	metricsTokenEnv = "COPPICE_METRICS_TOKEN"
	demoQueue       = "demo-"
)

func TestMain(m *testing.M) {
	runIfWorkerProcess()
	testdb.MainWithFewPartitions(m)
}

// console runs commands as a user would, in this process.
type console struct {
	t          testing.TB
	env        map[string]string
	terminal   bool   // all three streams are terminals
	stdin      string // standard input
	beforeRead func() // called before stdin is read; may be nil
	columns    int    // of the terminal
	after      func(time.Duration) <-chan time.Time
	onEnv      func(name string) // called when a variable is read; may be nil
}

func (s *console) getenv(name string) string {
	if s.onEnv != nil {
		s.onEnv(name)
	}
	return s.env[name]
}

// newConsole returns a console without a database.
func newConsole(t testing.TB) *console {
	t.Helper()
	// An unreachable URL, so that no test starts a private server by mistake.
	return &console{t: t, env: map[string]string{app.DatabaseEnv: "postgres:///none?host=/nonexistent"}}
}

// on points the console at a test's database.
func (s *console) on(db *testdb.DB) *console {
	s.env[app.DatabaseEnv] = db.URL
	return s
}

// result is the exit code and output of a command.
type result struct {
	t    testing.TB
	code int
	out  string
	err  string
}

// readHook is an empty reader that calls itself when it is read.
type readHook func()

func (p readHook) Read([]byte) (int, error) {
	if p != nil {
		p()
	}
	return 0, io.EOF
}

// app returns an App with the console's settings and the given outputs.
func (s *console) app(out, err io.Writer) *App {
	return &App{app.App{
		Streams: term.Streams{
			In: io.MultiReader(readHook(s.beforeRead), strings.NewReader(s.stdin)), Out: out, Err: err,
			Env:        s.getenv,
			InTerminal: s.terminal, OutTerminal: s.terminal, ErrTerminal: s.terminal,
			Size: func() (int, int) { return s.columns, 24 },
		},
		After: s.after,
	}}
}

// newPrivateConsole returns a console whose commands use a private server in a temporary folder.
func newPrivateConsole(t testing.TB) *console {
	t.Helper()
	folder := t.TempDir()
	for _, path := range []string{folder + "/..", folder} { // root's server runs as another account
		require.NoError(t, os.Chmod(path, 0o755))
	}
	return &console{t: t, env: map[string]string{app.CacheEnv: folder}}
}

func (s *console) run(args ...string) result {
	s.t.Helper()
	return s.runUntil(s.t.Context(), args...)
}

// runWords runs a command whose arguments contain no spaces.
func (f *fixture) runWords(line string) result { return f.run(strings.Fields(line)...) }

// do runs a command that must succeed, whose arguments contain no spaces.
func (f *fixture) do(format string, args ...any) string {
	f.t.Helper()
	got := f.run(strings.Fields(fmt.Sprintf(format, args...))...)
	return got.ok() + got.err
}

func (s *console) runUntil(ctx context.Context, args ...string) result {
	s.t.Helper()
	var out, err strings.Builder
	a := s.app(&out, &err)
	code := a.Run(ctx, args)
	return result{s.t, code, out.String(), err.String()}
}

// ok requires success and returns stdout.
func (s result) ok() string {
	s.t.Helper()
	require.Equal(s.t, exitOK, s.code, "stderr: %s", s.err)
	return s.out
}

// fails requires an exit code, and the given text on stderr.
func (s result) fails(code int, words string) {
	s.t.Helper()
	require.Equal(s.t, code, s.code, "stdout: %s\nstderr: %s", s.out, s.err)
	require.Contains(s.t, s.err, words)
}

// readJSON requires success, and JSON without fields that T lacks.
func readJSON[T any](s result) T {
	s.t.Helper()
	return parseJSON[T](s.t, s.ok())
}

func parseJSON[T any](t testing.TB, text string) (v T) {
	t.Helper()
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	require.NoError(t, d.Decode(&v), text)
	return v
}

// fixture is a test database with a console that is connected to it.
type fixture struct {
	*testdb.DB
	*console

	store *store.Store
}

// newFixture returns a fixture on an empty schema. The test ends with the invariant check.
func newFixture(t testing.TB) *fixture {
	t.Helper()
	return fixtureOn(t, testdb.New(t))
}

func fixtureOn(t testing.TB, db *testdb.DB) *fixture {
	t.Helper()
	st, err := store.New(db.Pool, db.Schema)
	require.NoError(t, err)
	t.Cleanup(func() {
		testcheck.AssertInvariants(t, st)
		db.AssertNoDeadlocks(t)
	})
	return &fixture{db, newConsole(t).on(db), st}
}

func (f *fixture) exec(sql string) {
	f.t.Helper()
	_, err := f.Pool.Exec(f.t.Context(), strings.ReplaceAll(sql, "{s}", f.Schema))
	require.NoError(f.t, err)
}

// row holds column values for insert. By default, a job is a root of kind k in queue q with args {}, and is ready, dead
// or completed according to its table.
type row map[string]any

func (f *fixture) insert(table string, r row) {
	f.t.Helper()
	all := row{"root_id": r["id"], "kind": "k", "queue": "q", "args": "{}"}
	switch table {
	case "jobs":
		all["state"] = "ready"
	case "dead_jobs":
		all["state"], all["reason"] = "dead", "fatal"
	case "history":
		all["state"] = "completed"
	}
	maps.Copy(all, r)
	columns := slices.Sorted(maps.Keys(all))
	values, args := make([]string, len(columns)), make([]any, len(columns))
	for i, c := range columns {
		values[i], args[i] = fmt.Sprintf("$%d", i+1), all[c]
	}
	_, err := f.Pool.Exec(f.t.Context(), fmt.Sprintf("INSERT INTO %s.%s (%s) VALUES (%s)",
		f.Schema, table, strings.Join(columns, ", "), strings.Join(values, ", ")), args...)
	require.NoError(f.t, err)
}

// addAlbumTree adds a tree with children in every state: 1 is the root, and 7 is a stalled finalizer.
func (f *fixture) addAlbumTree() {
	f.exec(`INSERT INTO {s}.workers (id, expires_at, pid, name, host, queues, kinds)
		VALUES (9, now() + interval '1 hour', 1, 'w', 'h', '{media}', '{}')`)
	f.insert("jobs", row{
		"id": 1, "kind": "album", "queue": "media", "state": "waiting", "round": 1,
		"pending": 3, "completed": 3, "dead": 1, "args": `{"album":7}`,
	})
	child := func(id int, more row) row {
		all := row{"id": id, "root_id": 1, "parent_id": 1, "kind": "resize", "queue": "media", "child_key": fmt.Sprintf("%d.png", id)}
		maps.Copy(all, more)
		return all
	}
	f.insert("history", child(2, nil))
	f.insert("history", child(3, nil))
	f.insert("dead_jobs", child(4, row{"error": "no such file\n\x1b[2J", "attempt": 3, "max_attempts": 3, "reason": "attempts_spent"}))
	f.insert("jobs", child(5, nil))
	f.insert("jobs", child(6, row{"state": "running", "worker_id": 9, "attempt": 2, "started_at": "now"}))
	f.insert("jobs", child(7, row{"kind": "chapter", "state": "waiting", "round": 1, "dead": 1, "stalled_at": "now"}))
	f.insert("dead_jobs", row{"id": 8, "root_id": 1, "parent_id": 7, "kind": "resize", "queue": "media"})
	f.exec(`INSERT INTO {s}.job_errors (job_id, root_id, worker_id, attempt, round, outcome, error, stack)
		VALUES (6, 1, 9, 1, 0, 'panic', 'panic: nil map', E'goroutine 1\n\tmain.go:3')`)
}

// fallsShort requires that a rerun or backfill fails for a reason, and returns what it printed.
func (s result) fallsShort(tb testing.TB, reason string) string {
	tb.Helper()
	require.Equal(tb, exitFailed, s.code, s.out+s.err)
	require.Regexp(tb, "is incomplete: .*"+reason, s.err)
	return s.out
}
