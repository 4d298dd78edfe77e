package clienttest_test

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// language describes how one client's tests are written and run. Their formatters make the patterns reliable.
type language struct {
	folder    string // of the tests
	extension string
	testFile  *regexp.Regexp
	test      *regexp.Regexp // the text of a test, or of a loop that defines several
	imports   *regexp.Regexp // its group is the name of a module
	filler    string         // takes the place of a test that is left out

	// command returns what runs a file. The workspace has a folder of tests for each version.
	command func(t *testing.T, workspace, version, file string) *exec.Cmd
	summary *regexp.Regexp // in the output, if at least one test has run
	failure *regexp.Regexp // in the output; its group is the name of a test
}

// suite has the text of one version's tests and helpers, by file name.
type suite map[string]string

func (l language) read(t *testing.T, checkout fs.FS) suite {
	t.Helper()
	names, err := fs.Glob(checkout, l.folder+"/*"+l.extension)
	require.NoError(t, err)
	require.NotEmpty(t, names, l.folder)
	s := suite{}
	for _, name := range names {
		text, err := fs.ReadFile(checkout, name)
		require.NoError(t, err)
		s[path.Base(name)] = string(text)
	}
	return s
}

// helpers returns the text that a file's tests depend on: the rest of the file, and the files that it imports, directly or not.
func (l language) helpers(s suite, file string) string {
	var text strings.Builder
	for files, i := []string{file}, 0; i < len(files); i++ {
		text.WriteString(l.test.ReplaceAllString(s[files[i]], ""))
		for _, match := range l.imports.FindAllStringSubmatch(s[files[i]], -1) {
			if name := match[1] + l.extension; !slices.Contains(files, name) {
				files = append(files, name)
			}
		}
	}
	return regexp.MustCompile(`\n+`).ReplaceAllString(text.String(), "\n")
}

// withoutRepeats removes the tests that one of the later suites has too, with the same helpers. The others keep their line numbers.
// It returns the files that have a test left.
func (l language) withoutRepeats(s suite, later []suite) (reduced suite, files []string) {
	reduced = maps.Clone(s)
	for file, text := range s {
		if !l.testFile.MatchString(file) {
			continue
		}
		var repeated []string
		for _, other := range later {
			if l.helpers(other, file) == l.helpers(s, file) {
				repeated = append(repeated, l.test.FindAllString(other[file], -1)...)
			}
		}
		reduced[file] = l.test.ReplaceAllStringFunc(text, func(test string) string {
			if slices.Contains(repeated, test) {
				return l.filler + strings.Repeat("\n", strings.Count(test, "\n"))
			}
			return test
		})
		if reduced[file] == text || l.test.MatchString(reduced[file]) {
			files = append(files, file)
		}
	}
	return reduced, files
}

// current names the tests of the working tree, where a release's have its version.
const current = "current"

// testFile is a file of tests that is ready to run.
type testFile struct {
	language
	workspace, version, name string
	text                     string // with its helpers
	exceptions               map[string]string
}

// prepare writes the tests of every version into a workspace, and returns the files to run.
func (l language) prepare(t *testing.T, workspace string) (all []testFile) {
	t.Helper()
	var later []suite
	add := func(r release, s suite) {
		reduced, files := l.withoutRepeats(s, later)
		later = append(later, s)
		require.NoError(t, os.Mkdir(filepath.Join(workspace, r.version), 0o700))
		for name, text := range reduced {
			require.NoError(t, os.WriteFile(filepath.Join(workspace, r.version, name), []byte(text), 0o600))
		}
		for _, name := range files {
			all = append(all, testFile{l, workspace, r.version, name, reduced[name] + l.helpers(s, name), r.exceptions[name]})
		}
	}
	add(release{version: current}, l.read(t, os.DirFS(inRepository(t, "."))))
	for _, r := range releases() {
		add(r, l.read(t, r.checkout(t)))
	}
	return all
}

// run gives the file a database and a server of its own, because some tests kill the server or expire every lease.
func (f testFile) run(t *testing.T) {
	t.Helper()
	cmd := f.command(t, f.workspace, f.version, f.name)
	cmd.Env = append(startServer(t, f.text), cmd.Env...)
	output, err := cmd.CombinedOutput()
	t.Logf("%s", output)
	failed := map[string]bool{}
	for _, match := range f.failure.FindAllSubmatch(output, -1) {
		failed[string(match[1])] = true
	}
	if len(failed) == 0 {
		require.NoError(t, err)
	}
	assert.True(t, f.summary.Match(output), "no test has run, or the run was cut short")
	assert.Empty(t, unexpected(failed, f.exceptions))
}

func TestAReleasedTestRunsUnlessItAndItsHelpersAreUnchanged(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		language
		file  string
		suite suite
	}{
		{python(), "test_a.py", suite{
			"test_a.py": "import outer\n\nclass A(local):\n" +
				"    def test_a(self):\n        a()\n\n        first()\n\n    def test_b(self):\n        second()\n",
			"outer.py":   "from support import x\n",
			"support.py": "shared", "other.py": "unused",
		}},
		{typeScript(), "a.test.ts", suite{
			"a.test.ts": "import { local } from \"./outer.js\";\n\n" +
				"test(\"a\", () => {\n  first();\n});\n\nfor (const b of c) {\n  test(b, second);\n}\n",
			"outer.ts":   "import { x } from \"./support.js\";\n",
			"support.ts": "shared", "other.ts": "unused",
		}},
	} {
		both := []string{"first", "second"}
		for edited, want := range map[string][]string{"unused": nil, "first": {"first"}, "second": {"second"}, "local": both, "shared": both} {
			later := suite{}
			for name, text := range c.suite {
				later[name] = strings.ReplaceAll(text, edited, "edited")
			}
			reduced, files := c.withoutRepeats(c.suite, []suite{later})
			assert.Equal(t, want, regexp.MustCompile(`first|second`).FindAllString(reduced[c.file], -1), "%s: %s", c.file, edited)
			assert.Len(t, files, min(len(want), 1), "%s: %s", c.file, edited)
		}
	}
}
