package repocheck_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// root returns the folder with go.mod.
func root(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	require.NoError(t, err)
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		parent := filepath.Dir(dir)
		require.NotEqual(t, dir, parent, "no go.mod above the test")
		dir = parent
	}
}

// read returns the content of a file of the repository.
func read(t testing.TB, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root(t), name))
	require.NoError(t, err)
	return string(text)
}

// goFile is one Go file of the repository.
type goFile struct {
	name string // slash-separated, from the root
	text string
	fset *token.FileSet
	ast  *ast.File
}

// dir returns the folder of the file, from the root.
func (f goFile) dir() string { return path.Dir(f.name) }

// under reports whether the file is in one of the folders, at any depth.
func (f goFile) under(dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return strings.HasPrefix(f.name, dir+"/") })
}

// isTest reports whether the file is compiled into tests only.
func (f goFile) isTest() bool { return strings.HasSuffix(f.name, "_test.go") }

// at returns the position of node as file:line.
func (f goFile) at(node ast.Node) string {
	p := f.fset.Position(node.Pos())
	return f.name + ":" + strconv.Itoa(p.Line)
}

// parsed holds the result of parseAll, which takes seconds under the race detector.
//
//nolint:gochecknoglobals // tests have nothing else to share it through
var parsed struct {
	once  sync.Once
	files []goFile
}

// goFiles returns every Go file of the repository, parsed. Tests share the result and must not change it.
func goFiles(t testing.TB) []goFile {
	t.Helper()
	parsed.once.Do(func() { parsed.files = parseAll(t) })
	require.NotEmpty(t, parsed.files)
	return parsed.files
}

func parseAll(t testing.TB) []goFile {
	t.Helper()
	var all []goFile
	base := root(t)
	skipped := []string{"bin", "testdata", "vendor", "node_modules"}
	err := filepath.WalkDir(base, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			if name != base && (strings.HasPrefix(entry.Name(), ".") || slices.Contains(skipped, entry.Name())) {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(name, ".go") {
			return nil
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		relative, err := filepath.Rel(base, name)
		if err != nil {
			return err
		}
		file := goFile{name: filepath.ToSlash(relative), text: string(text), fset: token.NewFileSet()}
		file.ast, err = parser.ParseFile(file.fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
		all = append(all, file)
		return err
	})
	require.NoError(t, err)
	return all
}
