package compat_test

import (
	"fmt"
	"go/format"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/tests/compat"
)

// newRelease returns the folder in dir for a version that is not recorded yet.
func newRelease(dir, version string) (release, error) {
	if !isVersion(version) {
		return "", fmt.Errorf("invalid version %q: expected three numbers, as in 0.2.0", version)
	}
	name := filepath.Join(dir, version)
	if _, err := os.Lstat(name); !os.IsNotExist(err) {
		return "", fmt.Errorf("%s exists: a release is recorded once", name)
	}
	return release(name), nil
}

// TestRecordRelease adds the folder of a release: see the package comment. After a failure, what it has recorded is in
// testdata/incomplete.
func TestRecordRelease(t *testing.T) {
	t.Parallel()
	version, source := os.Getenv("COPPICE_RECORD"), os.Getenv("COPPICE_RECORD_SOURCE")
	if version == "" {
		t.Skip("set COPPICE_RECORD to the version to record")
	}
	if !filepath.IsAbs(source) {
		source = filepath.Join(compat.Root(t), source)
	}
	final, err := newRelease("testdata", version)
	require.NoError(t, err)
	r := release(filepath.Join("testdata", "incomplete"))
	require.NoError(t, os.RemoveAll(string(r)))

	var previousAPI facts
	if earlier := releasesIn(t, "testdata"); len(earlier) > 0 {
		newest := earlier[len(earlier)-1]
		previousAPI = parseFacts(newest.read(t, "api.txt"))
		copyFiles(t, newest.path("scripts"), r.path("scripts"))
	}
	copyFiles(t, filepath.Join("testdata", "next", "scripts"), r.path("scripts"))
	copyPrograms(t, source, "examples", r)
	program := regexp.MustCompile("(?ms)^```go\n(package main\n.*?)^```$").FindStringSubmatch(readFile(t, filepath.Join(source, "README.md")))
	require.NotNil(t, program, "README.md has no program")
	writeFile(t, r.path("programs", "readme", "main.go"), program[1])

	c := loadCheckout(t, source)
	writeFile(t, r.path("api.txt"), describeAPI(c.publicPackages(t), previousAPI).String())
	writeFile(t, r.path("json.txt"), printedTypes(c.commandSources(t)).String())
	for _, name := range []string{"openapi.json", "tree.schema.json", "pipeline.schema.json"} {
		writeFile(t, r.path(name), readFile(t, filepath.Join(source, "docs", name)))
	}
	for _, language := range clientLanguages() {
		writeFile(t, r.path(language+".txt"), describeClient(t, source, language).String())
	}
	run := binaries(buildCommand(t, source), buildPrograms(t, source, r))
	commands := describeCommands(t, run)
	require.Contains(t, commands, "coppice dlq retry --all", "the layout of the help has changed")
	writeFile(t, r.path("commands.txt"), commands.String())
	var scripts sync.WaitGroup
	slots := make(chan struct{}, 4)
	for _, name := range r.scripts(t) {
		slots <- struct{}{}
		scripts.Go(func() {
			defer func() { <-slots }()
			t.Run(filepath.Base(name), func(t *testing.T) { runScript(t, name, run, true) })
		})
	}
	scripts.Wait()
	report(t, "add scripts to testdata/next/scripts that cover", uncovered(t, r))
	if !t.Failed() {
		writeFile(t, r.path(sumsFile), checksums(t, r))
		require.NoError(t, os.Rename(string(r), string(final)))
	}
}

// copyFiles copies the files below a folder.
func copyFiles(t testing.TB, from, to string) {
	t.Helper()
	for _, name := range filesIn(t, from) {
		writeFile(t, filepath.Join(to, name), readFile(t, filepath.Join(from, name)))
	}
}

// copyPrograms records the Go code below a folder of source. Internal packages may move or change, so those that it
// imports are recorded with it. Only pglocal keeps its path.
func copyPrograms(t testing.TB, source, dir string, r release) {
	t.Helper()
	internal := regexp.MustCompile(regexp.QuoteMeta(module) + `/internal/[\w/]+`)
	for _, name := range filesIn(t, filepath.Join(source, dir)) {
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := format.Source([]byte(internal.ReplaceAllStringFunc(readFile(t, filepath.Join(source, dir, name)), func(path string) string {
			folder := strings.TrimPrefix(path, module+"/")
			if folder == "internal/pglocal" {
				return path
			}
			copyPrograms(t, source, folder, r)
			return module + "/examples/" + folder
		})))
		require.NoError(t, err)
		writeFile(t, r.path("programs", strings.TrimPrefix(dir, "examples"), name), string(text))
	}
}

func TestRecordingRefusesAnExistingRelease(t *testing.T) {
	t.Parallel()
	_, err := newRelease("testdata", "0.1.0")
	assert.ErrorContains(t, err, "a release is recorded once")
	_, err = newRelease("testdata", "0.1.0/scripts")
	assert.ErrorContains(t, err, "invalid version")
	_, err = newRelease(t.TempDir(), "0.1.0")
	assert.NoError(t, err)
}

func TestReleasesAreOrderedByNumber(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, name := range []string{"0.10.0", "0.9.1", "next"} {
		require.NoError(t, os.Mkdir(filepath.Join(dir, name), 0o755))
	}
	assert.Equal(t, []release{release(filepath.Join(dir, "0.9.1")), release(filepath.Join(dir, "0.10.0"))}, releasesIn(t, dir))
}
