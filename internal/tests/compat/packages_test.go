package compat_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// goCommand runs the go command in dir and returns its standard output.
func goCommand(t testing.TB, dir string, args ...string) []byte {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "go %s\n%s", strings.Join(args, " "), &stderr)
	return out
}

// listedPackage is a package as go list describes it.
type listedPackage struct {
	ImportPath, Name, Dir, Export string
	GoFiles                       []string
}

func (p listedPackage) public() bool {
	isHidden := func(folder string) bool { return folder == "internal" || folder == "examples" }
	return p.Name != "main" && len(p.GoFiles) > 0 && !slices.ContainsFunc(strings.Split(p.ImportPath, "/"), isHidden)
}

// checkout is the module's packages in one folder. It is not safe for concurrent use.
type checkout struct {
	packages []listedPackage
	fset     *token.FileSet
	importer types.Importer // reads the compiler's export data
}

func inModule(path string) bool { return path == module || strings.HasPrefix(path, module+"/") }

func loadCheckout(t testing.TB, dir string) *checkout {
	t.Helper()
	c := &checkout{fset: token.NewFileSet()}
	exports := map[string]string{}
	out := goCommand(t, dir, "list", "-export", "-deps", "-buildvcs=false", "-json=ImportPath,Name,Dir,Export,GoFiles", "./...")
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p listedPackage
		require.NoError(t, d.Decode(&p))
		exports[p.ImportPath] = p.Export
		if inModule(p.ImportPath) {
			c.packages = append(c.packages, p)
			// go test caches a result until a file that the test process itself has opened changes.
			_, err := os.ReadDir(p.Dir)
			require.NoError(t, err)
		}
	}
	c.importer = importer.ForCompiler(c.fset, "gc", func(path string) (io.ReadCloser, error) {
		if exports[path] == "" {
			return nil, fmt.Errorf("no export data for %s", path)
		}
		return os.Open(exports[path])
	})
	return c
}

// publicPackages returns the packages that other modules can import.
func (c *checkout) publicPackages(t testing.TB) (all []*types.Package) {
	t.Helper()
	for _, p := range c.packages {
		if p.public() {
			pkg, err := c.importer.Import(p.ImportPath)
			require.NoError(t, err)
			all = append(all, pkg)
		}
	}
	return all
}

// libraries returns the public packages.
func (c *checkout) libraries() []listedPackage {
	return slices.DeleteFunc(slices.Clone(c.packages), func(p listedPackage) bool { return !p.public() })
}

// deprecatedNames returns the names, such as store.Store.Claim, whose comments say that they are deprecated.
func (c *checkout) deprecatedNames(t testing.TB) map[string]bool {
	t.Helper()
	names := map[string]bool{}
	for _, p := range c.libraries() {
		add := func(comment *ast.CommentGroup, owner string, idents ...*ast.Ident) {
			for _, ident := range idents {
				if strings.Contains(comment.Text(), "Deprecated:") {
					names[strings.TrimPrefix(p.ImportPath, module+"/")+"."+owner+ident.Name] = true
				}
			}
		}
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(c.fset, filepath.Join(p.Dir, name), nil, parser.ParseComments)
			require.NoError(t, err)
			var group *ast.CommentGroup
			ast.Inspect(file, func(node ast.Node) bool {
				switch node := node.(type) {
				case *ast.FuncDecl:
					owner := ""
					if node.Recv != nil {
						owner = strings.TrimPrefix(types.ExprString(node.Recv.List[0].Type), "*") + "."
					}
					add(node.Doc, owner, node.Name)
					return false
				case *ast.GenDecl:
					group = node.Doc
				case *ast.ValueSpec:
					add(cmp.Or(node.Doc, group), "", node.Names...)
				case *ast.TypeSpec:
					add(cmp.Or(node.Doc, group), "", node.Name)
				}
				return true
			})
		}
	}
	return names
}

func typeCheck(t testing.TB, fset *token.FileSet, imports types.Importer, path string, texts ...string) *types.Package {
	t.Helper()
	var files []*ast.File
	for _, text := range texts {
		file, err := parser.ParseFile(fset, path, text, parser.SkipObjectResolution)
		require.NoError(t, err)
		files = append(files, file)
	}
	pkg, err := (&types.Config{Importer: imports}).Check(path, fset, files, nil)
	require.NoError(t, err)
	return pkg
}
