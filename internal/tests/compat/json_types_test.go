package compat_test

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/tests/compat"
)

// jsonTypes holds the JSON fields of structs. Scripts see only the fields that their data produces; this sees all.
//
// A field's type is string, integer, number, boolean, time, any or the name of a struct, after any of the prefixes
// * (or null), [] (array of) and {} (object of). An optional field ends in " omitted". Struct names only connect the
// lines of json.txt: structs are compared by their fields, so they may be renamed or moved.
type jsonTypes struct {
	structs map[string]facts
	printed map[string]bool // the structs that are whole answers, or their elements
	names   map[*types.Struct]string
}

func newJSONTypes() *jsonTypes {
	return &jsonTypes{map[string]facts{}, map[string]bool{}, map[*types.Struct]string{}}
}

// printedTypes describes the arguments of the functions that write answers, such as writeJSON. For an argument that
// converts rows, it describes the result.
func printedTypes(info *types.Info) *jsonTypes {
	j, writer := newJSONTypes(), regexp.MustCompile(`(?i)write(json|result|list|withrefusals)`)
	for _, expr := range expressions(info) {
		call, ok := expr.(*ast.CallExpr)
		if !ok || !writer.MatchString(types.ExprString(call.Fun)) {
			continue
		}
		for _, arg := range call.Args {
			typ := info.TypeOf(arg)
			if convert, ok := typ.(*types.Signature); ok && convert.Results().Len() == 1 {
				typ = convert.Results().At(0).Type()
			}
			if hasJSONNames(typ) {
				j.printed[elementOf(j.describe(typ))] = true
				break
			}
		}
	}
	return j
}

// hasJSONNames reports whether a type, or its element, is a struct whose fields are all named by JSON tags.
func hasJSONNames(typ types.Type) bool {
	j := newJSONTypes()
	names := j.structs[elementOf(j.describe(typ))].names()
	return len(names) > 0 && !slices.ContainsFunc(names, token.IsExported)
}

// usedTypes describes every struct that the source mentions.
func usedTypes(info *types.Info) *jsonTypes {
	j := newJSONTypes()
	for _, expr := range expressions(info) {
		if _, literal := expr.(*ast.StructType); literal {
			continue // its declaration has a name, or a composite literal has its type
		}
		if _, ok := info.TypeOf(expr).Underlying().(*types.Struct); ok {
			j.describe(info.TypeOf(expr))
		}
	}
	return j
}

func expressions(info *types.Info) []ast.Expr {
	return slices.SortedFunc(maps.Keys(info.Types), func(a, b ast.Expr) int { return cmp.Compare(a.Pos(), b.Pos()) })
}

func elementOf(typ string) string {
	return strings.TrimLeft(strings.TrimSuffix(typ, " omitted"), "*[]{}")
}

func (j *jsonTypes) describe(t types.Type) string {
	name := "anonymous"
	if named, ok := types.Unalias(t).(*types.Named); ok {
		name = named.Obj().Name()
		has := func(method string) bool {
			found, _, _ := types.LookupFieldOrMethod(named, true, nil, method)
			return found != nil
		}
		switch {
		case qualified(named.Obj()) == "time.Time":
			return "time"
		case has("MarshalJSON"):
			return "any"
		case has("MarshalText"):
			return "string"
		case named.Obj().Pkg() != nil && !inModule(named.Obj().Pkg().Path()):
			if _, basic := named.Underlying().(*types.Basic); !basic {
				return "any"
			}
		}
	}
	switch u := t.Underlying().(type) {
	case *types.Basic:
		for flag, kind := range map[types.BasicInfo]string{types.IsString: "string", types.IsInteger: "integer", types.IsFloat: "number", types.IsBoolean: "boolean"} {
			if u.Info()&flag != 0 {
				return kind
			}
		}
	case *types.Pointer:
		return "*" + j.describe(u.Elem())
	case *types.Slice:
		return "[]" + j.describe(u.Elem())
	case *types.Map:
		return "{}" + j.describe(u.Elem())
	case *types.Struct:
		if j.names[u] == "" {
			unique := strings.ToUpper(name[:1]) + name[1:]
			for n := 2; j.structs[unique] != nil; n++ {
				unique = fmt.Sprint(strings.TrimRight(unique, "0123456789"), n)
			}
			j.names[u], j.structs[unique] = unique, facts{}
			j.addFields(j.structs[unique], u)
		}
		return j.names[u]
	}
	return "any"
}

func (j *jsonTypes) addFields(fields facts, s *types.Struct) {
	for i := range s.NumFields() {
		f := s.Field(i)
		name, options, _ := strings.Cut(reflect.StructTag(s.Tag(i)).Get("json"), ",")
		if embedded, ok := f.Type().Underlying().(*types.Struct); ok && f.Embedded() && name == "" {
			inner := facts{}
			j.addFields(inner, embedded)
			maps.Copy(inner, fields) // the outer struct's fields win
			maps.Copy(fields, inner)
			continue
		}
		if !f.Exported() || name == "-" {
			continue
		}
		typ := j.describe(f.Type())
		if strings.Contains(options, "string") {
			typ = "string"
		}
		if strings.Contains(options, "omit") {
			typ += " omitted"
		}
		fields[cmp.Or(name, f.Name())] = typ
	}
}

func (j *jsonTypes) String() string {
	f := facts{}
	for name, fields := range j.structs {
		if j.printed[name] {
			f[name] = "answer"
		}
		for field, typ := range fields {
			f[name+"."+field] = typ
		}
	}
	return f.String()
}

func parseJSONTypes(text string) *jsonTypes {
	j := newJSONTypes()
	for key, typ := range parseFacts(text) {
		name, field, isField := strings.Cut(key, ".")
		if j.structs[name] == nil {
			j.structs[name] = facts{}
		}
		if isField {
			j.structs[name][field] = typ
		} else {
			j.printed[name] = true
		}
	}
	return j
}

// jsonBreaks lists, for each released answer that no current struct can stand in for, how the nearest one differs.
func jsonBreaks(released, current *jsonTypes) (problems []string) {
	var differences func(path, was, is string, seen map[[2]string]bool) []string
	differences = func(path, was, is string, seen map[[2]string]bool) (all []string) {
		if seen[[2]string{was, is}] {
			return nil
		}
		seen[[2]string{was, is}] = true
		for _, field := range released.structs[was].names() {
			a, b := released.structs[was][field], current.structs[is][field]
			switch inner, other := elementOf(a), elementOf(b); {
			case b == "":
				all = append(all, fmt.Sprintf("%s.%s: removed (was %s)", path, field, a))
			case released.structs[inner] != nil && current.structs[other] != nil && strings.Replace(a, inner, other, 1) == b:
				all = append(all, differences(path+"."+field, inner, other, seen)...)
			case a == "integer omitted" && b == "integer": // a count is now printed even if it is zero
			case a != b:
				all = append(all, fmt.Sprintf("%s.%s: changed from %s to %s", path, field, a, b))
			}
		}
		return all
	}
	candidates := slices.Sorted(maps.Keys(current.structs))
	for _, name := range slices.Sorted(maps.Keys(released.printed)) {
		nearest := differences(name, name, name, map[[2]string]bool{})
		for i := 0; i < len(candidates) && len(nearest) > 0; i++ {
			if all := differences(name, name, candidates[i], map[[2]string]bool{}); len(all) < len(nearest) {
				nearest = all
			}
		}
		problems = append(problems, nearest...)
	}
	return problems
}

func TestReleasedJSONFieldsAreKept(t *testing.T) {
	t.Parallel()
	current := usedTypes(loadCheckout(t, compat.Root(t)).commandSources(t))
	eachRelease(t, func(t *testing.T, r release) {
		t.Helper()
		report(t, "the JSON of "+r.version()+" is broken", jsonBreaks(parseJSONTypes(r.read(t, "json.txt")), current))
	})
}

func TestJSONTypeComparerTellsBreaksFromAdditions(t *testing.T) {
	t.Parallel()
	const source = `package cli
type base struct { ID int64 "json:\"id\"" }
type counts struct { Dead int "json:\"dead\"" }
type job struct {
	base
	Why string "json:\"why,omitempty\""
	Counts *counts "json:\"counts\""
	Children []job "json:\"children\""
}
func writeJSON(any) {}
func show() { writeJSON([]job{{}}) }
`
	check := func(t testing.TB, text string) *types.Info {
		t.Helper()
		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
		typeCheck(t, token.NewFileSet(), nil, info, module+"/cmd/coppice/internal/cli", text)
		return info
	}
	released := parseJSONTypes(printedTypes(check(t, source)).String())
	for _, c := range []struct{ name, from, to, want string }{
		{"renamed optional field", `\"why,`, `\"reason,`, "Job.why: removed"},
		{"renamed nested field", `\"dead\"`, `\"failed\"`, "Job.counts.dead: removed"},
		{"embedded field type", "ID int64", "ID string", "Job.id: changed from integer to string"},
		{"newly omitted field", `\"id\"`, `\"id,omitempty\"`, "Job.id: changed from integer to integer omitted"},
		{"object to array", "*counts", "[]counts", "Job.counts: changed"},

		{"added field", "\tbase\n", "\tbase\nKind string\n", ""},
		{"renamed struct", "job", "view", ""},
		{"renamed Go field", "Why string", "Reason string", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			require.Contains(t, source, c.from)
			assertProblem(t, c.want, jsonBreaks(released, usedTypes(check(t, strings.ReplaceAll(source, c.from, c.to)))))
		})
	}
}
