package repocheck_test

import (
	"go/ast"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// storeFiles returns the source files of package store: the operator's API, and those with the deprecated names.
func storeFiles(t *testing.T) (api, deprecated []goFile) {
	t.Helper()
	for _, f := range goFiles(t) {
		switch {
		case f.dir() != "store" || f.isTest():
		case f.name == "store/deprecated.go":
			deprecated = append(deprecated, f)
		default:
			api = append(api, f)
		}
	}
	require.NotEmpty(t, deprecated)
	return api, deprecated
}

// exportedNames returns the exported names that the files declare, with methods and fields as Type.Name.
func exportedNames(files []goFile) (names []string) {
	add := func(prefix string, idents ...*ast.Ident) {
		for _, ident := range idents {
			if ident.IsExported() {
				names = append(names, prefix+ident.Name)
			}
		}
	}
	visit := func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			if node.Recv == nil {
				add("", node.Name)
			} else if _, receiver := splitTypeName(node.Recv.List[0].Type); ast.IsExported(receiver) {
				add(receiver+".", node.Name)
			}
			return false
		case *ast.ValueSpec:
			add("", node.Names...)
		case *ast.TypeSpec:
			add("", node.Name)
			if typ, ok := node.Type.(*ast.StructType); ok && node.Name.IsExported() {
				for _, field := range typ.Fields.List {
					add(node.Name.Name+".", field.Names...)
				}
			}
		}
		return true
	}
	for _, f := range files {
		ast.Inspect(f.ast, visit)
	}
	return names
}

func TestOperatorAPIUsesNoDeprecatedType(t *testing.T) {
	t.Parallel()
	api, deprecated := storeFiles(t)
	names := exportedNames(deprecated)
	for _, f := range api {
		assert.NotContains(t, f.text, "// Deprecated:", "%s: deprecated names belong in deprecated.go", f.name)
		ast.Inspect(f.ast, func(node ast.Node) bool {
			if field, ok := node.(*ast.Field); ok { // a parameter, result or struct field
				ast.Inspect(field.Type, func(node ast.Node) bool {
					if ident, ok := node.(*ast.Ident); ok && slices.Contains(names, ident.Name) {
						t.Errorf("%s uses the deprecated type %s", f.at(ident), ident.Name)
					}
					_, qualified := node.(*ast.SelectorExpr)
					return !qualified
				})
			}
			return true
		})
	}
}
