package compat_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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
		source = filepath.Join(moduleRoot, source)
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
	copyFiles(t, filepath.Join(source, "examples"), r.path("programs"))
	program := regexp.MustCompile("(?ms)^```go\n(package main\n.*?)^```$").FindStringSubmatch(readFile(t, filepath.Join(source, "README.md")))
	require.NotNil(t, program, "README.md has no program")
	writeFile(t, r.path("programs", "readme", "main.go"), program[1])

	c := loadCheckout(t, source)
	writeFile(t, r.path("api.txt"), describeAPI(c.publicPackages(t), previousAPI).String())
	writeFile(t, r.path("json.txt"), printedTypes(c.commandSources(t)).String())
	writeFile(t, r.path("openapi.json"), readFile(t, filepath.Join(source, "docs", "openapi.json")))
	run := build(t, source, r)
	writeFile(t, r.path("commands.txt"), describeCommands(t, run).String())
	for _, name := range r.scripts(t) {
		runScript(t, name, run, true)
	}
	report(t, "add scripts to testdata/next/scripts that cover", uncovered(t, r))
	if !t.Failed() {
		writeFile(t, r.path(sumsFile), checksums(t, r))
		require.NoError(t, os.Rename(string(r), string(final)))
	}
}

// copyFiles copies the files below a folder, except for tests.
func copyFiles(t testing.TB, from, to string) {
	t.Helper()
	for _, name := range filesIn(t, from) {
		if !strings.HasSuffix(name, "_test.go") {
			writeFile(t, filepath.Join(to, name), readFile(t, filepath.Join(from, name)))
		}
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
