package repocheck_test

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// go doc shows nothing of an internal type, so a user could not learn its fields and methods.
func TestPublicNamesMentionNoInternalType(t *testing.T) {
	t.Parallel()
	for _, pkg := range publicPackages(t) {
		for _, use := range internalTypesOf(pkg) {
			t.Errorf("%s: declare the type in a public package", use)
		}
	}
}

func TestInternalTypesAreFoundWhereverAUserMeetsThem(t *testing.T) {
	t.Parallel()
	impl := checkSource(t, "internal/impl", nil, `
		type Row struct{ id int }
		type Kind string
		const Plain, Typed = 1, Kind("a")
		type Reader struct{}
		func (Reader) Read() {}
		type Wrapper struct{ Row Row }
		type Count = int`)
	for source, want := range map[string]string{
		"type Row = impl.Row":                                  "api.Row mentions impl.Row",
		"type N = impl.Count":                                  "api.N mentions impl.Count",
		"const K = impl.Typed":                                 "api.K mentions impl.Kind",
		"var V = map[impl.Kind]bool{}":                         "api.V mentions impl.Kind",
		"func F(func(...impl.Row)) {}":                         "api.F mentions impl.Row",
		"func F[T impl.Kind | int]() {}":                       "api.F mentions impl.Kind",
		"type S struct{ Rows chan []*impl.Row }":               "api.S.Rows mentions impl.Row",
		"type S struct{}; func (*S) M() (r impl.Row) {return}": "api.S.M mentions impl.Row",
		"type I interface{ M(impl.Row) }":                      "api.I.M mentions impl.Row",
		"type G[T any] struct{}; var V G[impl.Row]":            "api.V mentions impl.Row",
		"type W impl.Wrapper":                                  "api.W.Row mentions impl.Row",
		"type s struct{ R impl.Row }; var V s":                 "api.V.R mentions impl.Row",
		"type r = impl.Reader; type S struct{ r }":             "api.S mentions impl.Reader",

		"const N = impl.Plain":                                    "",
		"type s struct{ R impl.Row }; type Option func(*s)":       "",
		"type S struct{ row impl.Row }; func (S) m(impl.Row) {}":  "",
		"type r = impl.Row; type S struct{ r; Next *S }; var V S": "",
	} {
		pkg := checkSource(t, "api", impl, fmt.Sprintf("import %q; %s", impl.Path(), source))
		assert.Equal(t, want, strings.Join(internalTypesOf(pkg), "\n"), source)
	}
}

// onePackage is an importer that knows a single package.
type onePackage struct{ *types.Package }

func (p onePackage) Import(string) (*types.Package, error) { return p.Package, nil }

func checkSource(t *testing.T, folder string, imported *types.Package, source string) *types.Package {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, folder, "package "+path.Base(folder)+";"+source, 0)
	require.NoError(t, err)
	pkg, err := (&types.Config{Importer: onePackage{imported}}).Check(module+"/"+folder, fset, []*ast.File{file}, nil)
	require.NoError(t, err)
	return pkg
}

func isInternal(importPath string) bool { return strings.Contains(importPath+"/", "/internal/") }

// publicPackages returns the packages that other modules can import, from the compiler's export data.
func publicPackages(t *testing.T) (all []*types.Package) {
	t.Helper()
	var paths []string
	for _, f := range goFiles(t) {
		importPath := path.Join(module, path.Dir(f.name))
		isLibrary := !f.isTest() && f.ast.Name.Name != "main" && !f.under("examples", "bench", "admin/console/web")
		if isLibrary && !isInternal(importPath) && !slices.Contains(paths, importPath) {
			paths = append(paths, importPath)
		}
	}
	require.Contains(t, paths, module+"/dlq")

	list := exec.CommandContext(t.Context(), "go", append([]string{"list", "-buildvcs=false", "-export", "-f", "{{.Export}}"}, paths...)...)
	list.Dir, list.Stderr = root(t), t.Output()
	out, err := list.Output()
	require.NoError(t, err)
	exports := strings.Split(string(out), "\n")
	imports := importer.ForCompiler(token.NewFileSet(), "gc", func(importPath string) (io.ReadCloser, error) {
		return os.Open(exports[slices.Index(paths, importPath)])
	})
	for _, importPath := range paths {
		pkg, err := imports.Import(importPath)
		require.NoError(t, err)
		all = append(all, pkg)
	}
	return all
}

// internalTypesOf describes each internal type that a user of the package's exported names can meet.
func internalTypesOf(pkg *types.Package) []string {
	w := typeWalk{seen: map[types.Type]bool{}}
	for _, name := range pkg.Scope().Names() {
		object := pkg.Scope().Lookup(name)
		if !object.Exported() {
			continue
		}
		if _, isType := object.(*types.TypeName); isType {
			w.declaration(pkg.Name()+"."+name, object.Type())
		} else {
			w.use(pkg.Name()+"."+name, object.Type())
		}
	}
	return w.found
}

type typeWalk struct {
	seen  map[types.Type]bool // the declarations that were visited
	found []string
}

// declaration visits what an alias stands for, or the exported fields and methods of a defined type.
func (w *typeWalk) declaration(at string, typ types.Type) {
	if w.seen[typ] {
		return
	}
	w.seen[typ] = true
	switch typ := typ.(type) {
	case *types.Alias:
		w.use(at, typ.Rhs())
	case *types.Named:
		w.constraints(at, typ.TypeParams())
		w.use(at, typ.Underlying())
		for method := range typ.Methods() {
			w.member(at, method)
		}
	}
}

func (w *typeWalk) member(at string, member types.Object) {
	if member.Exported() {
		w.use(at+"."+member.Name(), member.Type())
	}
}

func (w *typeWalk) constraints(at string, params *types.TypeParamList) {
	for param := range params.TypeParams() {
		w.use(at, param.Constraint())
	}
}

// namedType is a defined type or an alias.
type namedType interface {
	types.Type
	Obj() *types.TypeName
	TypeArgs() *types.TypeList
}

// use visits a type where it is used. An exported type of a public package is left to the visit of its own declaration.
func (w *typeWalk) use(at string, typ types.Type) {
	switch typ := typ.(type) {
	case namedType:
		for arg := range typ.TypeArgs().Types() {
			w.use(at, arg)
		}
		switch name := typ.Obj(); {
		case name.Pkg() == nil || !strings.HasPrefix(name.Pkg().Path(), module+"/"):
		case isInternal(name.Pkg().Path()):
			w.found = append(w.found, at+" mentions "+name.Pkg().Name()+"."+name.Name())
		case !name.Exported():
			w.declaration(at, name.Type())
		}
	case *types.Struct:
		for field := range typ.Fields() {
			w.member(at, field)
			if field.Embedded() && !field.Exported() && promotes(field.Type()) {
				w.use(at, field.Type())
			}
		}
	case *types.Interface:
		for method := range typ.ExplicitMethods() {
			w.member(at, method)
		}
		for embedded := range typ.EmbeddedTypes() {
			if !types.IsInterface(embedded) || promotes(embedded) { // one without exported methods only seals this one
				w.use(at, embedded)
			}
		}
	case *types.Union:
		for term := range typ.Terms() {
			w.use(at, term.Type())
		}
	case *types.Signature:
		w.constraints(at, typ.TypeParams())
		for v := range typ.Params().Variables() {
			if !isOpaque(v.Type()) {
				w.use(at, v.Type())
			}
		}
		for v := range typ.Results().Variables() {
			w.use(at, v.Type())
		}
	case *types.Map:
		w.use(at, typ.Key())
		w.use(at, typ.Elem())
	case interface{ Elem() types.Type }: // a pointer, slice, array or channel
		w.use(at, typ.Elem())
	}
}

// isOpaque reports whether a parameter points to a type that a user cannot name, as that of a functional option does.
func isOpaque(typ types.Type) bool {
	pointer, ok := typ.(*types.Pointer)
	if !ok {
		return false
	}
	named, ok := pointer.Elem().(*types.Named)
	return ok && !named.Obj().Exported()
}

// promotes reports whether a struct gains an exported field or method by embedding the type.
func promotes(typ types.Type) bool {
	if pointer, ok := types.Unalias(typ).(*types.Pointer); ok {
		typ = pointer.Elem()
	}
	if !types.IsInterface(typ) {
		if s, ok := typ.Underlying().(*types.Struct); ok {
			for field := range s.Fields() {
				if field.Exported() || field.Embedded() && promotes(field.Type()) {
					return true
				}
			}
		}
		typ = types.NewPointer(typ)
	}
	return slices.ContainsFunc(slices.Collect(types.NewMethodSet(typ).Methods()), func(m *types.Selection) bool { return m.Obj().Exported() })
}
