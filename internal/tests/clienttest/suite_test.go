package clienttest_test

import (
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// language describes how one client's tests are written and run.
type language struct {
	folder    string // of the tests
	extension string
	testFile  *regexp.Regexp
	imports   *regexp.Regexp // its group is the name of a module
	summary   *regexp.Regexp // in the output, if at least one test has run

	// command returns what runs a file.
	command func(t *testing.T, file string) *exec.Cmd
}

// testFile is a file of tests that is ready to run.
type testFile struct {
	language
	name string
	text string // with that of the files which it imports, directly or not
}

// files returns the files to run.
func (l language) files(t *testing.T) (all []testFile) {
	t.Helper()
	names, err := fs.Glob(os.DirFS(inRepository(t, l.folder)), "*"+l.extension)
	require.NoError(t, err)
	for _, name := range names {
		if !l.testFile.MatchString(name) {
			continue
		}
		var text strings.Builder
		for files, i := []string{name}, 0; i < len(files); i++ {
			source := read(t, l.folder+"/"+files[i])
			text.WriteString(source)
			for _, match := range l.imports.FindAllStringSubmatch(source, -1) {
				if imported := match[1] + l.extension; slices.Contains(names, imported) && !slices.Contains(files, imported) {
					files = append(files, imported)
				}
			}
		}
		all = append(all, testFile{l, name, text.String()})
	}
	require.NotEmpty(t, all, l.folder)
	return all
}

// run gives the file a database and a server of its own, because some tests kill the server or expire every lease.
func (f testFile) run(t *testing.T) {
	t.Helper()
	cmd := f.command(t, f.name)
	cmd.Env = append(startServer(t, f.text), cmd.Env...)
	output, err := cmd.CombinedOutput()
	t.Logf("%s", output)
	require.NoError(t, err)
	assert.True(t, f.summary.Match(output), "no test has run, or the run was cut short")
}
