package compat_test

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/tests/compat"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

// command is the path of a built coppice command.
type command string

func buildCommand(t testing.TB, source string) command {
	t.Helper()
	path := filepath.Join(t.TempDir(), "coppice")
	goCommand(t, source, "build", "-buildvcs=false", "-ldflags=-s -w", "-o", path, "./cmd/coppice")
	return command(path)
}

// result is what a command did.
type result struct {
	code           int
	stdout, stderr string
}

// runner runs the command with some arguments.
type runner func(t testing.TB, args ...string) result

// in returns a runner that works in a folder, with further environment variables.
func (c command) in(dir string, env []string) runner {
	return func(t testing.TB, args ...string) result {
		t.Helper()
		var stdout, stderr strings.Builder
		cmd := exec.CommandContext(t.Context(), string(c), args...)
		cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, append(os.Environ(), env...), &stdout, &stderr
		if err := cmd.Run(); !errors.As(err, new(*exec.ExitError)) {
			require.NoError(t, err)
		}
		return result{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
	}
}

// newDatabase returns the variable that names an empty database, after the command has migrated it.
func (c command) newDatabase(t testing.TB) (variable string, db *testdb.DB) {
	t.Helper()
	db = testdb.NewWith(t, testdb.Empty{})
	variable = "COPPICE_DATABASE_URL=" + db.URL
	r := c.in("", []string{variable})(t, "migrate", "up")
	require.Zero(t, r.code, r.stderr)
	return variable, db
}

// yamlReaders returns the commands that check a file, by the names of their folders.
func yamlReaders() map[string]string {
	return map[string]string{"work": "work --dry-run --config", "insert": "tree insert --dry-run", "run": "run --dry-run"}
}

// newYAMLChecker returns a function that has one of the [yamlReaders] check a file. The programs, lists and secrets that the file names are made up.
func newYAMLChecker(t testing.TB, c command) func(reader, text string) result {
	t.Helper()
	database, _ := c.newDatabase(t)
	return func(reader, text string) result {
		dir, env := t.TempDir(), []string{database}
		for _, name := range regexp.MustCompile(`\./[\w./-]+|\w+\.(py|sh)\b`).FindAllString(text, -1) {
			writeFile(t, filepath.Join(dir, name), "#!/bin/sh\n")
			require.NoError(t, os.Chmod(filepath.Join(dir, name), 0o700))
		}
		for _, name := range regexp.MustCompile(`\w+\.csv\b`).FindAllString(text, -1) {
			writeFile(t, filepath.Join(dir, name), "customer,total\nann,1\n")
		}
		for _, folder := range regexp.MustCompile(`\bdir: (\w+)`).FindAllStringSubmatch(text, -1) {
			require.NoError(t, os.Symlink(".", filepath.Join(dir, folder[1])))
		}
		for _, name := range regexp.MustCompile(`\b[A-Z]+(_[A-Z]+)+\b|PGPASSWORD`).FindAllString(text, -1) {
			if !strings.HasPrefix(name, "COPPICE_") {
				env = append(env, name+"=whsec_"+strings.Repeat("A", 32))
			}
		}
		writeFile(t, filepath.Join(dir, "example.yaml"), text)
		return c.in(dir, env)(t, append(strings.Fields(yamlReaders()[reader]), "example.yaml")...)
	}
}

// TestTheCommandKeepsToTheReleasedManual builds the command once for all its cases.
func TestTheCommandKeepsToTheReleasedManual(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	c := buildCommand(t, compat.Root(t))
	t.Run("commands and flags", func(t *testing.T) {
		t.Parallel()
		report(t, "commands", commandBreaks(parseFacts(recorded(t, "commands.txt")), describeCommands(t, c.in("", nil))))
	})
	t.Run("files in the pages", func(t *testing.T) {
		t.Parallel()
		check := newYAMLChecker(t, c)
		for reader := range yamlReaders() {
			names := filesIn(t, filepath.Join(recordedFolder, "yaml", reader))
			require.NotEmpty(t, names)
			for _, name := range names {
				r := check(reader, readFile(t, compat.Recorded(t, "yaml/"+reader+"/"+name)))
				assert.Zero(t, r.code, "%s/%s: %s", reader, name, r.stderr)
			}
		}
	})
	t.Run("sales", func(t *testing.T) {
		t.Parallel()
		data := t.TempDir()
		run, db := c.inExample(t, "sales", "DATA="+data)
		for _, line := range []string{
			"work --config . --until-idle", "schedule trigger report --yes --param day=2024-03-01", "schedule trigger sales --yes --param day=2024-03-01",
			"work --config . --until-idle",
		} {
			r := run(t, strings.Fields(line)...)
			require.Zero(t, r.code, "%s: %s", line, r.stderr)
		}
		var completed int
		require.NoError(t, db.Pool.QueryRow(t.Context(), `SELECT count(*) FROM coppice.history WHERE parent_id IS NULL AND state = 'completed'`).Scan(&completed))
		assert.Equal(t, 2, completed)
		assert.NotEmpty(t, filesIn(t, data))
	})
	t.Run("timezones", func(t *testing.T) {
		t.Parallel()
		if _, err := exec.LookPath("python3"); err != nil {
			t.Skip("needs python3")
		}
		run, _ := c.inExample(t, "timezones")
		r := run(t, "run", "pipeline.yaml")
		require.Zero(t, r.code, r.stderr)
		assert.Equal(t, "5 of 10 zones are in the north\n", r.stdout)
	})
}

// inExample returns a runner that works on a new database, in a copy of a recorded example. Its tables have only their first ten rows.
func (c command) inExample(t *testing.T, example string, env ...string) (runner, *testdb.DB) {
	t.Helper()
	folder, dir := "programs/examples/"+example, t.TempDir()
	for _, name := range filesIn(t, filepath.Join(recordedFolder, folder)) {
		text := readFile(t, compat.Recorded(t, folder+"/"+name))
		if filepath.Ext(name) == ".csv" {
			text = strings.Join(strings.SplitAfter(text, "\n")[:11], "")
		}
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
	}
	database, db := c.newDatabase(t)
	t.Cleanup(func() {
		st, err := store.New(db.Pool, db.Schema)
		require.NoError(t, err)
		testcheck.AssertInvariants(t, st)
	})
	return c.in(dir, append(env, database)), db
}

// TestReleasedGoProgramsRun compiles the recorded programs, and runs their examples and tests.
func TestReleasedGoProgramsRun(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	loadCheckout(t, compat.Root(t)) // so that go test does not reuse this result after a change of the code
	replace := map[string]string{}
	for _, name := range filesIn(t, upgradedFolder) {
		replace[filepath.Join(recordedFolder, name)] = compat.Recorded(t, name)
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "overlay.json")
	writeFile(t, file, string(overlay))

	cmd := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-p=2", "-overlay", file, "./"+recordedFolder+"/programs/...")
	cmd.Env = append(os.Environ(), "COPPICE_ALL=", "COPPICE_SKIPPED=") // their long tests are left out, and are no tests of this repository
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "a program of %s is broken; change the code, or list a deliberate break:\n%s", compat.LastVersion, out)
	assert.Regexp(t, `(?m)^ok .*/programs/engine\s`, string(out))

	db := testdb.NewWith(t, testdb.Empty{})
	readme := filepath.Join(t.TempDir(), "readme")
	goCommand(t, "", "build", "-buildvcs=false", "-overlay", file, "-o", readme, "./"+recordedFolder+"/programs/readme")
	r := command(readme).in("", []string{"COPPICE_DATABASE_URL=" + db.URL})(t)
	assert.Equal(t, "Poems: 7 words in 2 texts\n", r.stdout, r.stderr)
}
