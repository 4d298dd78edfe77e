package repocheck_test

import (
	"go/ast"
	"iter"
	"path"
	"regexp"
	"strings"
	"testing"
)

const module = "github.com/coppicehq/coppice"

// typeDecl is the declaration of a package-level type.
type typeDecl struct {
	*ast.TypeSpec
	file goFile
	doc  string
}

// typeDecls yields the package-level types of all files but tests.
func typeDecls(files []goFile) iter.Seq[typeDecl] {
	return func(yield func(typeDecl) bool) {
		for _, f := range files {
			for _, decl := range f.ast.Decls {
				group, ok := decl.(*ast.GenDecl)
				if !ok || f.isTest() {
					continue
				}
				for _, spec := range group.Specs {
					if spec, ok := spec.(*ast.TypeSpec); ok && !yield(typeDecl{spec, f, group.Doc.Text() + spec.Doc.Text()}) {
						return
					}
				}
			}
		}
	}
}

// The linter checks the comments of package-level names and methods, but not those of fields or interface methods.
// Fields need one only in structs that callers fill in; elsewhere the name and type often say enough. A second form of a struct refers to the first.
func TestConfigFieldsAndInterfaceMethodsHaveComments(t *testing.T) {
	t.Parallel()
	filledIn := regexp.MustCompile(`(Config|Options|Request)$`)
	for decl := range typeDecls(goFiles(t)) {
		if !decl.Name.IsExported() || decl.file.ast.Name.Name == "main" {
			continue
		}
		var members []*ast.Field
		switch typ := decl.Type.(type) {
		case *ast.StructType:
			if filledIn.MatchString(decl.Name.Name) && !strings.Contains(decl.doc, "documents the fields") {
				members = typ.Fields.List
			}
		case *ast.InterfaceType:
			members = typ.Methods.List
		}
		for _, member := range members {
			tagged := member.Tag != nil && strings.Contains(member.Tag.Value, `doc:"`)
			for _, name := range member.Names {
				if name.IsExported() && member.Doc == nil && member.Comment == nil && !tagged {
					t.Errorf("%s: %s.%s has no doc comment", decl.file.at(member), decl.Name, name)
				}
			}
		}
	}
}

// splitTypeName returns the parts of pkg.Name, *pkg.Name or pkg.Name[T]. Both are empty for a type literal.
func splitTypeName(e ast.Expr) (pkg, name string) {
	switch e := e.(type) {
	case *ast.Ident:
		return "", e.Name
	case *ast.SelectorExpr:
		return variableOf(e.X), e.Sel.Name
	case *ast.StarExpr:
		return splitTypeName(e.X)
	case *ast.IndexExpr:
		return splitTypeName(e.X)
	}
	return "", ""
}

// importPath returns the path of the package that the file imports under name, or "" if there is none.
func (f goFile) importPath(name string) string {
	for _, spec := range f.ast.Imports {
		imported := strings.Trim(spec.Path.Value, `"`)
		if spec.Name == nil && path.Base(imported) == name || spec.Name != nil && spec.Name.Name == name {
			return imported
		}
	}
	return ""
}
