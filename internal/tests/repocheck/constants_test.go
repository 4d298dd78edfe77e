package repocheck_test

import (
	"errors"
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// If a constant is defined by another, "go doc" shows only that name, which readers often cannot look up.
func TestCommentsGiveTheValuesOfLimitsAndDefaults(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	packages := newConstantImporter(t)
	checked := 0
	for _, f := range goFiles(t) {
		if !f.isPublic() {
			continue
		}
		pkg, err := packages.Import(path.Join(module, f.dir()))
		require.NoError(t, err)
		for name, comment := range indirectConstants(f) {
			c, ok := pkg.Scope().Lookup(name).(*types.Const)
			require.True(t, ok && c.Val().Kind() != constant.Unknown, "%s: cannot evaluate %s", f.name, name)
			forms := spellings(c)
			if forms == nil {
				continue
			}
			checked++
			if !slices.ContainsFunc(forms, func(form string) bool { return mentions(comment, form) }) {
				t.Errorf("%s: the comment of %s must give its value, as one of %q", f.name, name, forms)
			}
		}
	}
	assert.Greater(t, checked, 10, "constants that were checked")
}

// isPublic reports whether the file is part of a library package that users can import.
func (f goFile) isPublic() bool {
	return !f.isTest() && !f.under("bench", "cmd", "examples", "admin/console/web") && !strings.Contains("/"+f.name, "/internal/")
}

// indirectConstants returns, by name, the comments of the file's exported constants that are defined by other constants.
func indirectConstants(f goFile) map[string]string {
	comments := map[string]string{}
	for _, decl := range f.ast.Decls {
		group, ok := decl.(*ast.GenDecl)
		if !ok || group.Tok != token.CONST {
			continue
		}
		for _, spec := range group.Specs {
			spec := spec.(*ast.ValueSpec)
			comment := spec.Doc.Text() + spec.Comment.Text()
			if len(group.Specs) == 1 {
				comment += group.Doc.Text()
			}
			for i, value := range spec.Values {
				if spec.Names[i].IsExported() && namesConstant(value) {
					comments[spec.Names[i].Name] = comment
				}
			}
		}
	}
	return comments
}

// namesConstant reports whether e uses a name other than iota or a unit of time.
func namesConstant(e ast.Expr) (found bool) {
	ast.Inspect(e, func(node ast.Node) bool {
		if name, ok := node.(*ast.Ident); ok && name.Name != "iota" {
			found = true
		}
		selector, ok := node.(*ast.SelectorExpr)
		return !ok || variableOf(selector.X) != "time"
	})
	return found
}

// spellings returns the ways to write the value of a limit or default. It returns nil for other constants, such as states.
func spellings(c *types.Const) (forms []string) {
	units := map[string]int64{"": 1, " KiB": 1 << 10, " MiB": 1 << 20}
	_, named := types.Unalias(c.Type()).(*types.Named)
	switch {
	case c.Type().String() == "time.Duration":
		const day = int64(24 * time.Hour)
		units = map[string]int64{
			" millisecond": int64(time.Millisecond), " second": int64(time.Second), " minute": int64(time.Minute),
			" hour": int64(time.Hour), " day": day, " year": 365 * day,
		}
	case (named || c.Val().Kind() == constant.String) && !strings.HasPrefix(c.Name(), "Default"):
		return nil
	}
	value, whole := constant.Int64Val(constant.ToInt(c.Val()))
	if !whole {
		return []string{c.Val().String()}
	}
	words := map[int64][]string{1: {"one", "a", "an"}, 2: {"two"}, 3: {"three"}, 5: {"five"}, 10: {"ten"}}
	for unit, size := range units {
		if value%size != 0 {
			continue
		}
		forms = append(forms, fmt.Sprint(value/size, unit))
		if unit != "" {
			for _, word := range words[value/size] {
				forms = append(forms, word+unit)
			}
		}
	}
	return forms
}

// mentions reports whether a comment has the value, and not just as part of a longer number. Commas and a plural are ignored.
func mentions(comment, value string) bool {
	text := strings.Join(strings.Fields(strings.ReplaceAll(comment, ",", "")), " ")
	return regexp.MustCompile(`(^|[ (])` + regexp.QuoteMeta(value) + `s?[.;:)]*( |$)`).MatchString(text)
}

// constantImporter evaluates the repository's constants. It knows no other package but the units of time, because loading
// all dependencies would take many seconds.
type constantImporter struct {
	fset     *token.FileSet
	sources  map[string][]string // by import path
	packages map[string]*types.Package
}

func newConstantImporter(t *testing.T) constantImporter {
	t.Helper()
	sources := map[string][]string{"time": {`package time
		type Duration int64
		const Nanosecond, Microsecond, Millisecond, Second, Minute, Hour Duration = 1, 1e3, 1e6, 1e9, 60e9, 3600e9`}}
	for _, f := range goFiles(t) {
		if !f.isTest() {
			importPath := path.Join(module, f.dir())
			sources[importPath] = append(sources[importPath], f.text)
		}
	}
	return constantImporter{fset: token.NewFileSet(), sources: sources, packages: map[string]*types.Package{}}
}

func (im constantImporter) Import(importPath string) (*types.Package, error) {
	if pkg, ok := im.packages[importPath]; ok {
		return pkg, nil
	}
	var files []*ast.File
	for _, source := range im.sources[importPath] {
		file, err := parser.ParseFile(im.fset, "", source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	if files == nil {
		return nil, errors.New("not in the repository")
	}
	config := types.Config{Importer: im, IgnoreFuncBodies: true, Error: func(error) {}}
	pkg, _ := config.Check(importPath, im.fset, files, nil) // the unknown packages cause errors
	im.packages[importPath] = pkg
	return pkg, nil
}
