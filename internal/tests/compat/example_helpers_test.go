package compat_test

import (
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// testDeclaration is a top-level declaration in a test file.
type testDeclaration struct {
	names   []string        // what it declares; a method goes by the name of its type
	uses    map[string]bool // the identifiers in it that are declared elsewhere
	imports []string        // those of its file that it uses
	text    string
}

// declarationsIn returns the declarations of a file, if it belongs to an external test package.
func declarationsIn(t testing.TB, name string) (all []testDeclaration) {
	t.Helper()
	fset, text := token.NewFileSet(), readFile(t, name)
	file, err := parser.ParseFile(fset, name, text, 0)
	require.NoError(t, err)
	if !strings.HasSuffix(file.Name.Name, "_test") {
		return nil
	}
	source := func(n ast.Node) string { return text[fset.Position(n.Pos()).Offset:fset.Position(n.End()).Offset] }
	for _, decl := range file.Decls {
		d := testDeclaration{names: declaredBy(decl), uses: map[string]bool{}, text: source(decl)}
		ast.Inspect(decl, func(n ast.Node) bool {
			if id, ok := n.(*ast.Ident); ok {
				isTopLevel := id.Obj != nil && id.Obj == file.Scope.Lookup(id.Name)
				d.uses[id.Name] = d.uses[id.Name] || isTopLevel || slices.Contains(file.Unresolved, id)
			}
			return true
		})
		for _, spec := range file.Imports {
			local := path.Base(regexp.MustCompile(`(/v\d+)?"$|^"`).ReplaceAllString(spec.Path.Value, ""))
			if spec.Name != nil {
				local = spec.Name.Name
			}
			if d.uses[local] {
				d.imports = append(d.imports, source(spec))
			}
		}
		all = append(all, d)
	}
	return all
}

func declaredBy(decl ast.Decl) (names []string) {
	ast.Inspect(decl, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GenDecl:
			return true
		case *ast.FuncDecl:
			name := n.Name
			if n.Recv != nil {
				for part := range ast.Preorder(n.Recv.List[0].Type) {
					if id, ok := part.(*ast.Ident); ok {
						name = id
						break
					}
				}
			}
			names = append(names, name.Name)
		case *ast.TypeSpec:
			names = append(names, n.Name.Name)
		case *ast.ValueSpec:
			for _, id := range n.Names {
				names = append(names, id.Name)
			}
		}
		return false
	})
	return names
}

// exampleHelpers returns a file with what a package's example tests need from its other tests.
func exampleHelpers(t testing.TB, p listedPackage) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(p.Dir, "*_test.go"))
	require.NoError(t, err)
	var pending, others []testDeclaration
	for _, name := range files {
		if strings.Contains(filepath.Base(name), "example") {
			pending = append(pending, declarationsIn(t, name)...)
		} else {
			others = append(others, declarationsIn(t, name)...)
		}
	}
	imports := map[string]bool{`"testing"`: true, `"` + module + `/internal/testutil/testdb"`: true}
	texts := []string{"func TestMain(m *testing.M) { testdb.Main(m) }"}
	for ; len(pending) > 0; pending = pending[1:] {
		uses := pending[0].uses
		others = slices.DeleteFunc(others, func(d testDeclaration) bool {
			isNeeded := slices.ContainsFunc(d.names, func(name string) bool { return uses[name] })
			if isNeeded {
				pending, texts = append(pending, d), append(texts, d.text)
				for _, spec := range d.imports {
					imports[spec] = true
				}
			}
			return isNeeded
		})
	}
	text, err := format.Source(fmt.Appendf(nil, "package %s_test\n\nimport (\n%s\n)\n\n%s\n",
		p.Name, strings.Join(slices.Sorted(maps.Keys(imports)), "\n"), strings.Join(texts, "\n\n")))
	require.NoError(t, err)
	return string(text)
}
