//go:build unix

package cli

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// folderToCheck returns a folder with files, given as names and texts in turn. A text that begins with "->" makes a link.
func folderToCheck(t *testing.T, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	for i := 0; i < len(files); i += 2 {
		path := filepath.Join(dir, files[i])
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		if target, isLink := strings.CutPrefix(files[i+1], "->"); isLink {
			require.NoError(t, os.Symlink(target, path))
		} else {
			require.NoError(t, os.WriteFile(path, []byte(files[i+1]), 0o600))
		}
	}
	return dir
}

// pipelineToCheck returns a file whose steps begin in line 4.
func pipelineToCheck(name string, steps ...string) string {
	return "name: " + name + "\nschedule: '@daily'\nsteps:\n  " + strings.Join(steps, "\n  ") + "\n"
}

// refusedByBoth requires that a dry run and a start print the same errors. The start has no database, so it must fail before it connects.
func refusedByBoth(t *testing.T, c *console, code int, flags ...string) view.WorkCheck {
	t.Helper()
	start := c.run(append([]string{"work"}, flags...)...)
	dry := c.run(append([]string{"work", "--dry-run", "--json"}, flags...)...)
	require.Equal(t, code, start.code, start.err)
	require.Equal(t, code, dry.code, dry.err)
	assert.Equal(t, start.err, dry.err)
	found := parseJSON[view.WorkCheck](t, dry.out)
	assert.False(t, found.OK)
	return found
}

func placesOfErrors(found view.WorkCheck) string {
	var places []string
	for _, e := range found.Errors {
		places = append(places, fmt.Sprint(filepath.Base(e.File), ":", e.Line))
	}
	return strings.Join(places, " ")
}

func TestWorkDryRunAndAStartListAllErrorsAndNoFalseOnes(t *testing.T) {
	t.Parallel()
	const step = "x: {script: x}"
	file := pipelineToCheck
	valid := file("a", step)
	needsA := file("b", "x: {script: x, needs: 'a:x'}")
	for _, c := range []struct{ name, a, b, want string }{
		{"two files", valid + "zzz: 1", "kinds: {k: {}}", "a.yaml:5 b.yaml:1"},
		{"fields and steps", file("a", "x: {scrpt: x, timout: 1}", "y: {script: x, if: x}") + "leas: 1", needsA, "a.yaml:4 a.yaml:4 a.yaml:6"},
		{"dependencies", file("a", "x: {script: x, after: q}", "y: {}", "z: {script: x, after: r}"), needsA, "a.yaml:4 a.yaml:5 a.yaml:6"},
		{"programs", valid, "kinds:\n k: {command: [./none]}\n l: {script: x, dir: none}", "b.yaml:2 b.yaml:3"},
		{"syntax", "name: 'a", needsA, "a.yaml:1"},
		{"misspelled steps", strings.Replace(valid, "steps", "stpes", 1), needsA, "a.yaml:3"},
		{"misspelled name", strings.Replace(valid, "name", "nme", 1), needsA, "a.yaml:1"},
		{"invalid param", file("a", "x: {command: [echo, '{q}']}") + "params: {p: , q: 1}", needsA, "a.yaml:5"},
		{"one default", file("a", step, "y: {script: x}") + "defaults: {dir: none}", needsA, "a.yaml:6"},
		{"a copy", valid, valid, "b.yaml:1"},
		{"settings", valid + "lease: 5\ngrace: 5", needsA + "grace: 6\nlease: 6", "b.yaml:5 b.yaml:6"},
		{"needs", file("a", "y: {script: x, needs: 'b:y'}"), needsA, "a.yaml:4 b.yaml:4"},
		{"no periods", "name: a\nsteps: {" + step + "}", needsA, "b.yaml:4"},
		{"the engine's kind", valid, "kinds:\n coppice.group: {script: x}", "b.yaml:2"},
		{"a step's kind", valid, "kinds:\n 'a:x': {script: x}", "b.yaml:2"},
		{"queue", file("a", "x: {script: x, queue: ''}"), needsA, "a.yaml:4"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			found := refusedByBoth(t, newConsole(t), exitUsage, "--config", folderToCheck(t, "a.yaml", c.a, "b.yaml", c.b))
			assert.Equal(t, c.want, placesOfErrors(found), found.Errors)
			assert.Empty(t, found.Warnings)
		})
	}
}

func TestWorkDryRunChecksFlagsAndSettings(t *testing.T) {
	t.Parallel()
	dir := folderToCheck(t, "a.yaml", pipelineToCheck("a", "x: {script: x}"), "broken/b.yaml", "kinds: {k: {}}")
	assert.Len(t, refusedByBoth(t, newConsole(t), exitUsage, "--config", dir, "--kind", "k", "--lease", "0s", "--fatal-code", "0").Errors, 3)
	assert.Len(t, refusedByBoth(t, newConsole(t), exitUsage, "--config", dir+"/broken", "--kind", "k").Errors, 1)
	assert.Len(t, refusedByBoth(t, newConsole(t), exitUsage, "--kind", "coppice.group", "--", "./none").Errors, 2)
	newConsole(t).run("work", "--dry-run", "--config", dir, "--health", "a:b").fails(exitUsage, "--health")
	for name, code := range map[string]int{app.KeysEnv: exitFailed, app.SchemaEnv: exitDatabase, app.DatabaseEnv: exitDatabase} {
		c := newConsole(t)
		c.env[name] = "mysql://" + strings.Repeat("x", 64)
		assert.Len(t, refusedByBoth(t, c, code, "--config", dir).Errors, 1, name)
		assert.Len(t, refusedByBoth(t, c, exitUsage, "--config", dir+"/broken").Errors, 2, name)
	}
}

func TestWorkDryRunPrintsTheErrorsAfterAFileWithVeryMany(t *testing.T) {
	t.Parallel()
	var steps []string
	for i := range 200 {
		steps = append(steps, fmt.Sprintf("s%d: {}", i))
	}
	got := newConsole(t).run("work", "--dry-run", "--config", folderToCheck(t, "a.yaml", pipelineToCheck("a", steps...), "b.yaml", "kinds: 1"))
	got.fails(exitUsage, "a.yaml: line 53: too many errors")
	assert.Contains(t, got.err, "b.yaml: line 1: kinds: ")
	assert.Empty(t, got.out)
}

func TestWorkDryRunRefusesARunThatNoScheduleCanHold(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	steps := []string{"x: &x {wait_for: {}}"}
	for i := range 25_000 {
		steps = append(steps, fmt.Sprintf("s%d: *x", i))
	}
	found := refusedByBoth(t, newConsole(t), exitUsage, "--config", folderToCheck(t, "a.yaml", pipelineToCheck("a", steps...)))
	assert.Equal(t, "a.yaml:2", placesOfErrors(found), found.Errors)
}

func TestWorkDryRunNeedsNoServerAndNoPort(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { assert.NoError(t, taken.Close()) }()
	c := newPrivateConsole(t)
	dir := folderToCheck(t, "k.yml", "kinds: {k: {script: x}}",
		"a.yaml", pipelineToCheck("a", "x: {script: x, needs: other}", "y: {after: x, command: [./built]}"))
	got := c.run("work", "--dry-run", "--config", dir, "--health", taken.Addr().String())
	assert.Equal(t, "dry run: no errors in 1 pipeline (a) and 1 kind (k); the database was not checked\n", got.ok())
	assert.Contains(t, got.err, `none of these files is the pipeline "other"`)
	assert.Contains(t, got.err, `a.yaml: line 5: steps.y.command: program "./built" not found`)
	written, err := os.ReadDir(c.env[app.CacheEnv])
	require.NoError(t, err)
	assert.Empty(t, written)
	newConsole(t).run("work", "--config", dir).fails(exitDatabase, "check --database-url")
}

func TestWorkDryRunNeedsNoSecretsAndSeesTheErrorsBehindThem(t *testing.T) {
	t.Parallel()
	folder := func(program, header string) string {
		return folderToCheck(t, "a.yaml", pipelineToCheck("a", "x: {pass_env: A, secrets: B, command: ["+program+"]}")+"secrets: [C]",
			"b.yaml", "kinds: {k: {webhook: {url: {env: D}, secret: [{env: E}, {file: key}], headers: {"+header+": {env: A}}}}}")
	}
	c := newConsole(t)
	dir := folder("echo", "Token")
	got := c.run("work", "--dry-run", "--json", "--config", dir, "--env", "F")
	found := readJSON[view.WorkCheck](got)
	assert.True(t, found.OK)
	assert.Equal(t, strings.Fields("A B C D E F"), found.MissingVariables)
	assert.Equal(t, []string{filepath.Join(dir, "key")}, found.MissingFiles)
	assert.Regexp(t, "^not checked: .* A, B, C, D, E, F, .*key\n$", got.err)
	c.run("work", "--config", dir).fails(exitUsage, "the variable D is not set")
	c.run("work", "--dry-run", "--config", folder("./none", "Host")).fails(exitUsage, "found 2 errors")
	c.env["E"] = "set, but wrong"
	c.run("work", "--dry-run", "--config", dir).fails(exitUsage, "is not whsec_")
}

func TestWorkDryRunReadsAConfigMapAndIgnoresBackups(t *testing.T) {
	t.Parallel()
	files := []string{
		"..2026/a.yaml", pipelineToCheck("a", "x: {script: x}"), "..data", "->..2026", "a.yaml", "->..data/a.yaml", "folder.yaml", "->..data",
		".#a.yaml", "->user@host.1", "rows.json", "{\"steps\": 1}\n{\"steps\": 2}",
	}
	for name := range strings.FieldsSeq("a.yaml~ #a.yaml# .a.yaml.swp ._a.yaml a.yaml.dpkg-old a.yaml.dpkg-new a.yaml.rpmsave a.yaml.orig") {
		files = append(files, name, "{")
	}
	dir := folderToCheck(t, files...)
	found := readJSON[view.WorkCheck](newConsole(t).run("work", "--dry-run", "--json", "--config", dir))
	assert.Equal(t, []string{filepath.Join(dir, "a.yaml")}, found.Files)
	assert.Empty(t, found.Warnings)
}

func TestWorkDryRunPassesOverNoFileThatItCannotRead(t *testing.T) {
	t.Parallel()
	dir := folderToCheck(t, "a.yaml", "->gone", "b.yaml", "->b.yaml", "c.json", "{\n"+`"steps": {"x": {"script": "x",}}}`, "e.json", "->gone")
	require.NoError(t, syscall.Mkfifo(filepath.Join(dir, "d.yaml"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "f.yaml"), nil, 0)) // root can read it, and finds it empty
	found := refusedByBoth(t, newConsole(t), exitUsage, "--config", dir, "--reload")
	require.Equal(t, "a.yaml:0 b.yaml:0 c.json:2 d.yaml:0 f.yaml:0", placesOfErrors(found))
	assert.Equal(t, "is a link to gone, which does not exist", found.Errors[0].Message)
	assert.Contains(t, strings.Join(found.Warnings, "\n"), "e.json: is a link to gone")
}

func TestPlainStartOnlyWarnsOfInvalidJSONThatResemblesAPipeline(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	dir := folderToCheck(t, "a.yaml", "name: a\nsteps: {x: {script: 'true'}}", "c.json", `{"name": "c", "steps": {"x": {"script": "x",}}}`)
	got := f.run("work", "--config", dir, "--until-idle")
	got.ok()
	assert.Regexp(t, `c.json: invalid JSON.*if it is a pipeline, it does not run`, got.err)
	for _, flag := range []string{"--dry-run", "--reload"} {
		assert.Equal(t, exitUsage, f.run("work", "--config", dir, "--until-idle", flag).code, flag)
	}
}
