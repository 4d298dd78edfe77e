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

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/testcheck"
	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
)

// A script is a file NAME.script with steps that run in order, on an empty database of their own. One whose name begins
// with "slow-" runs built programs and is skipped under -short. These lines begin a step:
//
//	$ [NAME=VALUE ...] PROGRAM ARGS   run a program; single quotes group words
//	sql STATEMENT                     run SQL
//	load FILE                         run the SQL in a file beside the script
//	write FILE TEXT                   write a line to a file in $DIR
//
// $URL is the database, which COPPICE_DATABASE_URL also names, and $DIR is an empty folder. These lines follow a "$" line:
//
//	exit CODE        the exit code, if it is not 0
//	stdin TEXT       standard input
//	interrupt        press Ctrl-C after the first line of output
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
		case "$", "sql", "load", "write":
			steps = append(steps, &step{i + 1, comments + line + "\n", verb, rest, map[string]string{}, facts{}})
			comments = ""
		case "exit", "stdin", "interrupt", "match", "stdout", "pin", "set":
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
	if s.has("stdout") {
		for i, line := range strings.Split(got.stdout, "\n") {
			answer[fmt.Sprintf("line %02d", i+1)] = strconv.Quote(line)
		}
	} else if strings.Contains(s.rest, " --json") {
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
	db, dir := testdb.NewWith(t, testdb.Empty{}), scriptFolder(t)
	vars := map[string]string{"URL": db.URL, "DIR": dir}
	var recorded strings.Builder
	for _, s := range parseScript(t, name) {
		recorded.WriteString(s.text)
		switch s.verb {
		case "sql", "load":
			sql := s.rest
			if s.verb == "load" {
				sql = readFile(t, filepath.Join(filepath.Dir(name), s.rest))
			}
			_, err := db.Pool.Exec(t.Context(), sql)
			require.NoError(t, err, "%s:%d", name, s.line)
		case "write":
			file, text, _ := strings.Cut(s.rest, " ")
			writeFile(t, filepath.Join(dir, file), text+"\n")
		case "$":
			env := map[string]string{"COPPICE_DATABASE_URL": db.URL, pglocal.CacheDirEnv: filepath.Join(dir, "cache")}
			own, args := s.command(vars)
			maps.Copy(env, own)
			got := run(t, invocation{args, env, s.options["stdin"], s.has("interrupt")})
			got.stdout = strings.ReplaceAll(got.stdout, dir, "$DIR")
			if recording {
				s.recorded = nil
			}
			answer, problems := s.check(got)
			report(t, fmt.Sprintf("%s:%d: %s", name, s.line, s.rest), problems)
			recorded.WriteString(packAnswer(answer))
			if variable, path, ok := strings.Cut(s.options["set"], " "); ok {
				vars[variable] = strings.Trim(describeAnswer(got.stdout, []string{path})["value "+path], `"`)
			}
		}
	}
	if recording {
		writeFile(t, name, recorded.String())
		return
	}
	if migrations.Check(t.Context(), db.Pool, db.Schema) == nil { // some scripts leave no tables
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

// replay runs the slow scripts of a release, or the others, as parallel subtests.
func replay(t *testing.T, r release, run runner, slow bool) {
	t.Helper()
	for _, name := range r.scripts(t) {
		if strings.HasPrefix(filepath.Base(name), "slow-") == slow {
			t.Run(filepath.Base(name), func(t *testing.T) {
				t.Parallel()
				runScript(t, name, run, false)
			})
		}
	}
}

func TestReleasedScriptsGetTheSameAnswers(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, r release) {
		t.Helper()
		replay(t, r, inProcess, false)
	})
}

func TestReleasedProgramsAndSlowScriptsRun(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	eachRelease(t, func(t *testing.T, r release) {
		t.Helper()
		replay(t, r, build(t, moduleRoot, r), true)
	})
}
