package repocheck_test

import (
	"go/ast"
	"iter"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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
// Fields need one only in structs that callers fill in; elsewhere the name and type often say enough.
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
			if filledIn.MatchString(decl.Name.Name) {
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

// "go doc" shows no fields for an alias, so its comment lists them, in items such as "- A, B (type): meaning" or
// in a code block. It may instead link to another public alias of the same struct that does.
func TestAliasCommentsListTheFieldsOfTheirStructs(t *testing.T) {
	t.Parallel()
	packages := []string{"store", "engine", "dlq", "reaper"}
	item := regexp.MustCompile(`(?m)^(?: +- |\t)([A-Z]\w*(?:(?:, | and )[A-Z]\w*)*)`)
	word := regexp.MustCompile(`\b[A-Z]\w*`)
	link := regexp.MustCompile(`\[(` + regexp.QuoteMeta(module) + `/\w+\.\w+)]`)
	decls := map[string]typeDecl{} // by import path and name
	for decl := range typeDecls(goFiles(t)) {
		decls[path.Join(module, decl.file.dir())+"."+decl.Name.Name] = decl
	}
	checked := map[string]bool{}
	for _, alias := range decls {
		if !alias.Assign.IsValid() || !alias.Name.IsExported() || !slices.Contains(packages, alias.file.dir()) {
			continue
		}
		fields, doc := exportedFields(t, decls, alias), alias.doc
		if match := link.FindStringSubmatch(doc); match != nil {
			target, ok := decls[match[1]]
			require.True(t, ok, "%s: %s is not a type", alias.file.at(alias), match[1])
			assert.Equal(t, fields, exportedFields(t, decls, target), "%s: %s is another struct", alias.file.at(alias), match[1])
			doc = target.doc
		}
		named := word.FindAllString(doc, -1)
		for _, field := range fields {
			checked[alias.file.dir()] = true
			if !slices.Contains(named, field) {
				t.Errorf("%s: the comment of %s does not name the field %s", alias.file.at(alias), alias.Name, field)
			}
		}
		for _, match := range item.FindAllStringSubmatch(alias.doc, -1) {
			for _, listed := range word.FindAllString(match[1], -1) {
				if len(fields) > 0 && !slices.Contains(fields, listed) {
					t.Errorf("%s: the comment of %s lists %s, which is not a field", alias.file.at(alias), alias.Name, listed)
				}
			}
		}
	}
	assert.Len(t, checked, len(packages), "every package has an alias of a struct")
}

// exportedFields returns the exported fields of the struct that decl refers to, through any number of aliases. An
// embedded struct counts as one field. It returns nil for other types, and for types of other modules.
func exportedFields(t *testing.T, decls map[string]typeDecl, decl typeDecl) (names []string) {
	t.Helper()
	pkg, name := splitTypeName(decl.Type)
	if name != "" {
		importPath := path.Join(module, decl.file.dir())
		if pkg != "" {
			importPath = decl.file.importPath(pkg)
			require.NotEmpty(t, importPath, "%s: no import is named %s", decl.file.at(decl), pkg)
		}
		if target, ok := decls[importPath+"."+name]; ok {
			return exportedFields(t, decls, target)
		}
	}
	typ, ok := decl.Type.(*ast.StructType)
	if !ok {
		return nil
	}
	for _, field := range typ.Fields.List {
		if len(field.Names) == 0 {
			_, embedded := splitTypeName(field.Type)
			names = append(names, embedded)
		}
		for _, name := range field.Names {
			names = append(names, name.Name)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return !ast.IsExported(name) })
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
