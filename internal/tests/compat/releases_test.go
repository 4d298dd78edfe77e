package compat_test

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
)

const (
	module   = "github.com/coppicehq/coppice"
	sumsFile = "SHA256SUMS"
)

func TestMain(m *testing.M) { testdb.Main(m) }

// release is the folder with the recorded data of one release.
type release string

func (r release) version() string { return filepath.Base(string(r)) }

func (r release) numbers() (all []int) {
	for part := range strings.SplitSeq(r.version(), ".") {
		n, _ := strconv.Atoi(part)
		all = append(all, n)
	}
	return all
}

func (r release) path(names ...string) string {
	return filepath.Join(append([]string{string(r)}, names...)...)
}

func (r release) read(t testing.TB, names ...string) string {
	t.Helper()
	return readFile(t, r.path(names...))
}

func isVersion(name string) bool { return regexp.MustCompile(`^\d+\.\d+\.\d+$`).MatchString(name) }

// releasesIn returns the releases in dir, the oldest first.
func releasesIn(t testing.TB, dir string) []release {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	var all []release
	for _, entry := range entries {
		if isVersion(entry.Name()) {
			all = append(all, release(filepath.Join(dir, entry.Name())))
		}
	}
	slices.SortFunc(all, func(a, b release) int { return slices.Compare(a.numbers(), b.numbers()) })
	return all
}

// eachRelease runs check as a parallel subtest for every release.
func eachRelease(t *testing.T, check func(*testing.T, release)) {
	t.Helper()
	eachReleaseSince(t, "0.1.0", check)
}

// eachReleaseSince leaves out the releases before first. It fails if first is not recorded.
func eachReleaseSince(t *testing.T, first string, check func(*testing.T, release)) {
	t.Helper()
	all := releasesIn(t, "testdata")
	i := slices.Index(all, release(filepath.Join("testdata", first)))
	require.GreaterOrEqual(t, i, 0, "%s is not recorded, so there is nothing to compare", first)
	for _, r := range all[i:] {
		t.Run(r.version(), func(t *testing.T) {
			t.Parallel()
			check(t, r)
		})
	}
}

// report fails the test if there are problems, and lists them.
func report(t testing.TB, heading string, problems []string) {
	t.Helper()
	if len(problems) > 0 {
		t.Errorf("%s:\n%s", heading, strings.Join(problems, "\n"))
	}
}

func readFile(t testing.TB, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	return string(text)
}

func writeFile(t testing.TB, name, text string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
	require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
}

// filesIn returns the slash-separated names of the files below dir, relative to it. A missing dir has none.
func filesIn(t testing.TB, dir string) []string {
	t.Helper()
	if _, err := os.Stat(dir); os.IsNotExist(err) {
		return nil
	}
	var names []string
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			names = append(names, name)
		}
		return err
	}))
	return names
}

// checksums lists the files of a release in the format of sha256sum.
func checksums(t testing.TB, r release) string {
	t.Helper()
	var b strings.Builder
	for _, name := range filesIn(t, string(r)) {
		if name != sumsFile {
			fmt.Fprintf(&b, "%x  %s\n", sha256.Sum256([]byte(r.read(t, name))), name)
		}
	}
	return b.String()
}

func TestReleasedDataIsUnchanged(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, r release) {
		t.Helper()
		assert.Equal(t, strings.Split(r.read(t, sumsFile), "\n"), strings.Split(checksums(t, r), "\n"),
			"%s records a release and must not be edited: change the code instead", r)
	})
}
