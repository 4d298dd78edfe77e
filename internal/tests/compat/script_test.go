package compat_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
)

// A script is a file NAME.script with steps that run in order, on an empty database of their own. One whose name begins
// with "slow-" runs built programs, and the others run the command in the test's process. These lines begin a step:
//
//	$ [NAME=VALUE ...] PROGRAM ARGS   run a program; single quotes group words
//	sql STATEMENT                     run SQL
//	load FILE                         run the SQL in a file beside the script
//	write FILE TEXT                   write a line to a file in $DIR
//	query SELECT ...                  record the one JSON value that it returns, or the error's SQLSTATE and column
//	http METHOD PATH [HEADER:VALUE]   record the server's response as {"status", "body"}; stdin is the request's body
//	metrics PATH [HEADER:VALUE]       record the names, types and labels of the server's metrics
//	certificate                       write cert.pem and key.pem, which requests trust, to $DIR
//	reload                            send SIGHUP to the server
//	stop                              press Ctrl-C in the server
//	cluster                           continue on a coordinator with two empty nodes; $ADMIN_URL is its superuser's
//	kill-node                         kill the second node
//
// $URL is the database, which COPPICE_DATABASE_URL also names, $DIR is an empty folder, and $SCRIPTS is the script's own.
// $WEBHOOK and $SECRET belong to [echoWebhook]. These lines follow a step that has a result:
//
//	exit CODE        the exit code, if it is not 0
//	stdin TEXT       standard input
//	interrupt        press Ctrl-C after the first line of output
//	server           leave the program running once it has printed its URL
//	eventually       repeat the step until it passes
//	match REGEXP     standard output must match
//	stdout           record all of standard output
//	pin PATH ...     record the values of these JSON fields; a final * matches any rest, and an array's value is its length
//	set NAME PATH    make the value of a JSON field available as $NAME
//	> FACT           written by recording
//
// With --json, the names and types of all fields are recorded. Pin only what is a promise: no text for humans, no times,
// and no result that is known to be wrong.
type step struct {
	line       int
	text       string // with the comments above it, without recorded lines
	verb, rest string
	options    map[string]string
	recorded   facts
}

func parseScript(t testing.TB, name string) []*step {
	t.Helper()
	var steps []*step
	comments := ""
	for i, line := range strings.Split(strings.TrimSuffix(readFile(t, name), "\n"), "\n") {
		verb, rest, _ := strings.Cut(line, " ")
		switch verb {
		case "", "#":
			comments += line + "\n"
		case "$", "sql", "load", "write", "query", "http", "metrics", "certificate", "reload", "stop", "cluster", "kill-node":
			steps = append(steps, &step{i + 1, comments + line + "\n", verb, rest, map[string]string{}, facts{}})
			comments = ""
		case "exit", "stdin", "interrupt", "server", "eventually", "match", "stdout", "pin", "set":
			steps[len(steps)-1].text += line + "\n"
			steps[len(steps)-1].options[verb] = rest
		case ">":
			maps.Copy(steps[len(steps)-1].recorded, unpackAnswer(rest))
		default:
			t.Fatalf("%s:%d: unknown directive %q", name, i+1, verb)
		}
	}
	return steps
}

func (s *step) has(option string) bool {
	_, ok := s.options[option]
	return ok
}

func (s *step) exitCode() int {
	code, _ := strconv.Atoi(s.options["exit"])
	return code
}

// command returns the variables that a "$" step sets, and its arguments.
func (s *step) command(vars map[string]string) (env map[string]string, args []string) {
	env = map[string]string{}
	for _, word := range splitWords(s.rest) {
		word = os.Expand(word, func(name string) string { return vars[name] })
		if name, value, ok := strings.Cut(word, "="); ok && args == nil {
			env[name] = value
		} else {
			args = append(args, word)
		}
	}
	return env, args
}

func splitWords(line string) (words []string) {
	quoted := false
	for word := range strings.FieldsFuncSeq(line, func(r rune) bool {
		quoted = quoted != (r == '\'')
		return r == ' ' && !quoted
	}) {
		words = append(words, strings.ReplaceAll(word, "'", ""))
	}
	return words
}

// check compares a result with what the step expects. It also returns the facts of the output.
func (s *step) check(got result) (answer facts, problems []string) {
	if got.code != s.exitCode() {
		return nil, []string{fmt.Sprintf("exit code: changed from %d to %d\n%s", s.exitCode(), got.code, got.stderr)}
	}
	if pattern := s.options["match"]; !regexp.MustCompile(pattern).MatchString(got.stdout) {
		problems = append(problems, fmt.Sprintf("standard output does not match %s: %q", pattern, got.stdout))
	}
	answer = facts{}
	switch {
	case s.has("stdout"):
		for i, line := range strings.Split(got.stdout, "\n") {
			answer[fmt.Sprintf("line %02d", i+1)] = strconv.Quote(line)
		}
	case s.verb == "metrics":
		answer = describeMetrics(got.stdout)
	case s.verb == "query":
		answer = describeAnswer(got.stdout, []string{".*"})
		maps.DeleteFunc(answer, func(name, _ string) bool { return !strings.HasPrefix(name, "value ") })
	case s.verb == "http":
		answer = describeAnswer(got.stdout, append(strings.Fields(s.options["pin"]), ".status"))
	case strings.Contains(s.rest, " --json"):
		answer = describeAnswer(got.stdout, strings.Fields(s.options["pin"]))
	}
	return answer, append(problems, breaks(s.recorded, answer, func(was, is string) bool {
		return is == oneLine && (was == oneDocument || was == jsonLines)
	})...)
}

// scriptFolder returns a folder that a private server can use. If the script starts one, it is stopped in the end.
func scriptFolder(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "compat") //nolint:usetesting // root's server runs as another account, which cannot enter t.TempDir
	require.NoError(t, err)
	require.NoError(t, os.Chmod(dir, 0o755))
	t.Cleanup(func() {
		if cache := filepath.Join(dir, "cache"); len(filesIn(t, cache)) > 0 {
			require.NoError(t, pglocal.Stop(context.Background(), pglocal.Options{Folder: cache, Force: true}))
		}
		require.NoError(t, os.RemoveAll(dir))
	})
	return dir
}

// runScript runs a script and reports the steps that differ from it. When recording, it writes the results into it instead.
func runScript(t testing.TB, name string, run runner, recording bool) {
	t.Helper()
	session := newSession(t, name, run)
	var recorded strings.Builder
	for _, s := range parseScript(t, name) {
		if recording {
			s.recorded = nil
		}
		got := session.do(t, s)
		answer, problems := s.check(got)
		end := time.Now().Add(commandTimeout / 2)
		for tick := time.Tick(200 * time.Millisecond); s.has("eventually") && len(problems) > 0 && (<-tick).Before(end); {
			got = session.do(t, s)
			answer, problems = s.check(got)
		}
		report(t, fmt.Sprintf("%s:%d: %s", name, s.line, s.rest), problems)
		recorded.WriteString(s.text + packAnswer(answer))
		if variable, path, ok := strings.Cut(s.options["set"], " "); ok {
			session.vars[variable] = strings.Trim(describeAnswer(got.stdout, []string{path})["value "+path], `"`)
		}
	}
	if recording {
		writeFile(t, name, recorded.String())
		return
	}
	if db := session.db; migrations.Check(t.Context(), db.Pool, db.Schema) == nil { // some scripts leave no tables
		st, err := store.New(db.Pool, db.Schema)
		require.NoError(t, err)
		testcheck.AssertInvariants(t, st)
	}
}

func (r release) scripts(t testing.TB) []string {
	t.Helper()
	names, err := filepath.Glob(r.path("scripts", "*.script"))
	require.NoError(t, err)
	require.NotEmpty(t, names)
	return names
}
