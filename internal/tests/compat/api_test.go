package compat_test

import (
	"go/token"
	"go/types"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/tests/compat"
)

// apiBreaks lists the differences that break a program written against released.
func apiBreaks(released facts, packages []*types.Package) []string {
	return breaks(released, describeAPI(packages, released), func(was, is string) bool {
		return was == "pointer "+is || was == "promoted "+is // the new form allows all that the old one did
	})
}

func TestReleasedAPIIsKept(t *testing.T) {
	t.Parallel()
	packages := loadCheckout(t, compat.Root(t)).publicPackages(t)
	report(t, "go", apiBreaks(parseFacts(recorded(t, "go.txt")), packages))
}

// sourceImporter holds type-checked packages by import path.
type sourceImporter map[string]*types.Package

func (s sourceImporter) Import(path string) (*types.Package, error) { return s[path], nil }

// compile type-checks a small module with the public packages store and dlq, and the internal package impl.
func compile(t testing.TB, impl, store, dlq string) []*types.Package {
	t.Helper()
	fset, done := token.NewFileSet(), sourceImporter{}
	check := func(name, path, text string) *types.Package {
		head := "package " + name + "\n"
		for imported, pkg := range done {
			if strings.Contains(text, pkg.Name()+".") {
				head += `import "` + imported + "\"\n"
			}
		}
		done[module+path] = typeCheck(t, fset, done, module+path, head+text)
		return done[module+path]
	}
	check("impl", "/internal/impl", impl)
	return []*types.Package{check("store", "/store", store), check("dlq", "/dlq", dlq)}
}

const sampleStore = `
const MaxPage = 1000
const Dead State = "dead"
var ErrNotFound error
type State string
type Counters struct{ Pending int }
func (Counters) Total() int { return 0 }
type Filter struct {
	Counters
	Queue string "json:\"queue\""
	limit int
}
func (f Filter) Check() error { return nil }
func (f *Filter) Reset() {}
type death struct{ ID int; Why string }
type deaths struct{ Jobs []death }
func Deaths() (d deaths, more bool) { return }
type Args interface{ Kind() string }
type Tx interface{ Commit() error; sealed() }
type Job[A Args] struct{ Args A }
func (j *Job[A]) Get() A { return j.Args }
func Count(f Filter, states ...State) (int, error) { return 0, nil }
func Sum[N ~int | ~int64](n N) N { return n }
`

const sampleDLQ = `
type Filter = store.Filter
func List(Filter) {}
`

func TestAPIComparerTellsBreaksFromAdditions(t *testing.T) {
	t.Parallel()
	released := parseFacts(describeAPI(compile(t, "", sampleStore, sampleDLQ), nil).String())
	for _, c := range []struct{ name, from, to, want string }{
		{"removed function", "func Count(", "func count(", "store.Count: removed"},
		{"removed variable", "ErrNotFound", "errNotFound", "store.ErrNotFound: removed"},
		{"changed result", "(int, error)", "(int64, error)", "to func(store.Filter, ...store.State) (int64, error)"},
		{"variadic to slice", "...State", "[]State", "store.Count: changed"},
		{"renamed field", "Queue string", "Name string", "store.Filter.Queue: removed"},
		{"field type", "Queue string", "Queue State", "store.Filter.Queue: changed"},
		{"field tag", `\"queue\"`, `\"name\"`, "store.Filter.Queue: changed"},
		{"constant value", "= 1000", "= 500", "store.MaxPage: changed from const untyped int = 1000 to const untyped int = 500"},
		{"constant type", "MaxPage =", "MaxPage int =", "store.MaxPage: changed"},
		{"added interface method", "Kind() string", "Kind() string; Queue() string", "from {Kind} to {Kind, Queue}"},
		{"newly sealed interface", "Kind() string", "Kind() string; sealed()", "store.Args (implementation): removed"},
		{"value to pointer receiver", "(f Filter) Check", "(f *Filter) Check", "store.Filter.Check: changed"},
		{"lost promoted method", "\tCounters\n", "\tCounters Counters\n", "store.Filter.Total: removed"},
		{"lost promoted field", "\tCounters\n", "\tCounters Counters\n", "store.Filter.Pending: removed"},
		{"narrower constraint", "~int | ~int64", "~int", "store.Sum: changed"},
		{"changed type parameter", "Job[A Args]", "Job[A Tx]", "store.Job: changed"},
		{"alias to distinct type", "Filter = store.Filter", "Filter store.Filter", "dlq.Filter: changed from alias of store.Filter"},
		{"kind of an unexported type", "deaths struct{ Jobs []death }", "deaths []death", "to func() (some slice, bool)"},
		{"result beside an unexported type", "more bool", "more int", "store.Deaths: changed"},

		{"reworded doc tag", `\"queue\"`, `\"queue\" doc:\"Which\"`, ""},
		{"added field of an unexported type", "ID int;", "ID int; Kind string;", ""},
		{"added function", "var Err", "func New() {}\nvar Err", ""},
		{"added field", "limit int", "limit int; Kind string", ""},
		{"added alias", "type State string", "type State string; type AState = State", ""},
		{"added method of a sealed interface", "sealed()", "sealed(); Rollback()", ""},
		{"renamed parameter", "states ...", "in ...", ""},
		{"renamed type parameter", "[N ~int | ~int64](n N) N", "[M ~int64 | ~int](n M) M", ""},
		{"pointer to value receiver", "(f *Filter) Reset", "(f Filter) Reset", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			require.Contains(t, sampleStore+sampleDLQ, c.from)
			edit := strings.NewReplacer(c.from, c.to).Replace
			assertProblem(t, c.want, apiBreaks(released, compile(t, "", edit(sampleStore), edit(sampleDLQ))))
		})
	}
}

// assertProblem asserts that one of the problems contains want, or that there are none if want is empty.
func assertProblem(t testing.TB, want string, problems []string) {
	t.Helper()
	if want == "" {
		assert.Empty(t, problems)
	} else {
		assert.Contains(t, strings.Join(problems, "\n"), want)
	}
}

func TestAPIComparerFollowsAMoveBehindAliases(t *testing.T) {
	t.Parallel()
	const facade = `
const MaxPage = impl.MaxPage
const Dead = impl.Dead
var ErrNotFound = impl.ErrNotFound
type death struct{ ID int; Why string }
type deaths struct{ Jobs []death }
func Deaths() (d deaths, more bool) { return }
type (
	State = impl.State
	Counters = impl.Counters
	Filter = impl.Selector
	Args = impl.Args
	Tx = impl.Tx
	Job[T Args] = impl.Job[T]
)
func Count(f Filter, states ...impl.State) (int, error) { return impl.Count(f, states...) }
func Sum[N ~int | ~int64](n N) N { return impl.Sum(n) }
`
	released := describeAPI(compile(t, "", sampleStore, sampleDLQ), nil)
	impl := strings.ReplaceAll(sampleStore, "Filter", "Selector")
	dlq := strings.ReplaceAll(sampleDLQ, "store.Filter", "impl.Selector")
	assert.Empty(t, apiBreaks(released, compile(t, impl, facade, dlq)))

	renamed := strings.ReplaceAll(impl, "Queue string", "Name string")
	assertProblem(t, "store.Filter.Queue: removed", apiBreaks(released, compile(t, renamed, facade, dlq)))

	twin := strings.ReplaceAll(dlq, "impl.Selector", "impl.Twin")
	assertProblem(t, "dlq.Filter: changed", apiBreaks(released, compile(t, impl+"type Twin Selector", facade, twin)))
}
