package compat_test

import (
	"go/types"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// manual is what a release's users read. Its methods select the facts that it shows, by their names. They err towards keeping a name.
type manual struct {
	pages     map[string]string // by their paths
	overviews map[string]string // the comments of the public packages, by the packages' paths
	examples  string            // the code of the examples, in all languages
}

// commandReference is generated, and also lists aliases.
const commandReference = "docs/reference/commands.md"

const upgradePage = "docs/reference/compatibility.md"

// isPage leaves out the page on upgrading, which shows the names of earlier releases.
func isPage(name string) bool {
	isInternal := strings.HasPrefix(name, "docs/internals/") || strings.HasPrefix(name, "docs/model/")
	return path.Ext(name) == ".md" && !isInternal && name != upgradePage
}

func readManual(t testing.TB, source string, c *checkout) manual {
	t.Helper()
	m := manual{pages: map[string]string{}, overviews: map[string]string{}}
	names := []string{"README.md", "clients/python/README.md", "clients/typescript/README.md"}
	for _, name := range filesIn(t, filepath.Join(source, "docs")) {
		names = append(names, "docs/"+name)
	}
	for _, name := range names {
		if isPage(name) {
			m.pages[name] = readFile(t, filepath.Join(source, name))
		}
	}
	for _, p := range c.libraries() {
		for _, name := range p.GoFiles {
			comment, _, _ := strings.Cut("\n"+readFile(t, filepath.Join(p.Dir, name)), "\npackage ")
			m.overviews[strings.TrimPrefix(p.ImportPath, module+"/")] += comment
		}
	}
	var examples strings.Builder
	for _, name := range exampleFiles(t, source, c) {
		if slices.Contains([]string{".go", ".py", ".ts"}, path.Ext(name)) {
			examples.WriteString(readFile(t, filepath.Join(source, name)))
		}
	}
	m.examples = examples.String()
	return m
}

// code returns the pages' blocks and spans of code.
func (m manual) code() string {
	text := strings.Join(slices.Collect(maps.Values(m.pages)), "\n")
	return strings.Join(regexp.MustCompile("(?s)```.*?```|`[^`\n]+`").FindAllString(text, -1), "\n")
}

// namesIn returns each identifier in a text, and each pair of them that a dot joins.
func namesIn(text string) map[string]bool {
	names := map[string]bool{}
	for _, chain := range regexp.MustCompile(`\w+(\.\w+)*`).FindAllString(text, -1) {
		words := strings.Split(chain, ".")
		for i, word := range words {
			names[word] = true
			if i > 0 {
				names[words[i-1]+"."+word] = true
			}
		}
	}
	return names
}

// membersIn returns the identifiers in a text that may be a field or a method of any type. Those that follow a package or a type are not, as
// in dlq.Bulk or Letters.Bulk.
func membersIn(text string, packages []*types.Package) map[string]bool {
	isPackage, isDeclared := map[string]bool{"time": true, "signal": true, "filepath": true}, map[string]bool{}
	for _, pkg := range packages {
		isPackage[pkg.Name()] = true
		for _, name := range pkg.Scope().Names() {
			_, isType := pkg.Scope().Lookup(name).(*types.TypeName)
			isDeclared[name] = isDeclared[name] || isType
		}
	}
	members := map[string]bool{}
	for _, chain := range regexp.MustCompile(`\w+(\.\w+)*`).FindAllString(text, -1) {
		words := strings.Split(chain, ".")
		switch {
		case isPackage[words[0]]:
			words = words[min(3, len(words)):]
		case isDeclared[words[0]] && len(words) > 1:
			words = words[2:]
		}
		for _, word := range words {
			members[word] = true
		}
	}
	return members
}

// goNames selects the names that [manual.topNames] does, and those of their fields and methods that are shown.
func (m manual) goNames(packages []*types.Package, deprecated map[string]bool) facts {
	overviews := strings.Join(slices.Collect(maps.Values(m.overviews)), "\n")
	linksAndCode := regexp.MustCompile(`\[[\w.*/]+\]|//\t.*|\w+\.[\w.]+`).FindAllString(overviews, -1)
	code := m.code() + "\n" + regexp.MustCompile(`// .*`).ReplaceAllString(m.examples, "") + "\n" + strings.Join(linksAndCode, "\n")
	anywhere, members := namesIn(code), membersIn(code, packages)
	tops := m.topNames(packages, anywhere)
	maps.DeleteFunc(tops, func(name, _ string) bool { return deprecated[name] })
	shown := facts{}
	for name, fact := range describeAPI(packages, tops) {
		selector, _, _ := strings.Cut(name, " ")
		pkg, rest, _ := strings.Cut(selector, ".")
		top, member, isMember := strings.Cut(rest, ".")
		if tops[pkg+"."+top] != "" && (!isMember || anywhere[rest] || members[member]) && !deprecated[selector] {
			shown[name] = fact
		}
	}
	return shown
}

// topNames selects a name that is shown with its package, or in that package's overview. One that a page shows alone is selected if it can mean
// only one thing. Each has the fact "type", by which [describeAPI] prefers it to other names of the same type.
func (m manual) topNames(packages []*types.Package, anywhere map[string]bool) facts {
	inPages, tops := namesIn(m.code()), facts{}
	declarations := map[string][]types.Object{}
	for _, pkg := range packages {
		comment := m.overviews[strings.TrimPrefix(pkg.Path(), module+"/")]
		inOverview := namesIn(strings.Join(regexp.MustCompile(`\[\*?[A-Z][\w.]*\]`).FindAllString(comment, -1), " "))
		for _, name := range pkg.Scope().Names() {
			obj := pkg.Scope().Lookup(name)
			declarations[name] = append(declarations[name], obj)
			if anywhere[pkg.Name()+"."+name] || inOverview[name] {
				tops[qualified(obj)] = "type"
			}
		}
	}
	for name, objects := range declarations {
		first := slices.MinFunc(objects, func(a, b types.Object) int { return strings.Compare(qualified(a), qualified(b)) })
		isSettled := slices.ContainsFunc(objects, func(obj types.Object) bool { return tops[qualified(obj)] != "" })
		isAmbiguous := slices.ContainsFunc(objects, func(obj types.Object) bool { return !types.Identical(obj.Type(), first.Type()) })
		if inPages[name] && !isSettled && !isAmbiguous {
			tops[qualified(first)] = "type"
		}
	}
	return tops
}

// commands selects what the command reference lists. An alias must be on another page too.
func (m manual) commands(all facts) facts {
	others := maps.Clone(m.pages)
	delete(others, commandReference)
	taught := manual{pages: others}.code()
	shown := facts{}
	for name, fact := range all {
		pattern := regexp.QuoteMeta(strings.TrimPrefix(name, "coppice ")) + `\b`
		if !strings.HasPrefix(fact, "alias") || regexp.MustCompile(pattern).MatchString(taught) {
			shown[name] = fact
		}
	}
	return shown
}

// clientNames selects a fact if each name in its path, such as Worker.handler(timeout), is shown.
func (m manual) clientNames(all facts) facts {
	names := namesIn(m.code() + "\n" + m.examples)
	isHidden := func(word string) bool { return !names[word] && word != "constructor" && !strings.HasPrefix(word, "__") }
	identifier := regexp.MustCompile(`[A-Za-z_]\w*`)
	shown := facts{}
	for name, fact := range all {
		if selector, _, _ := strings.Cut(name, " "); !slices.ContainsFunc(identifier.FindAllString(selector, -1), isHidden) {
			shown[name] = fact
		}
	}
	return shown
}

func TestOnlyWhatTheManualShowsIsRecorded(t *testing.T) {
	t.Parallel()
	m := manual{
		pages: map[string]string{
			"README.md":      "`Count` the jobs with a `dlq.Filter` that has a `Queue`. Use `coppice dlq list --text a` and `Worker.run`.",
			commandReference: "`coppice dlq ls`",
		},
		overviews: map[string]string{"store": "// See [Job.Get] and [MaxPage]."},
	}
	packages := compile(t, "", sampleStore, sampleDLQ)
	shown := m.goNames(packages, map[string]bool{"store.MaxPage": true})
	assert.Equal(t, []string{"dlq.Filter", "dlq.Filter.Queue", "store.Count", "store.Job", "store.Job.Get"}, shown.names())
	assert.Equal(t, "func(dlq.Filter, ...some string) (int, error)", shown["store.Count"])

	// A type may move to the package that shows it, and what is not shown may go.
	const moved = `type Filter struct{ Queue string "json:\"queue\"" }`
	smaller := strings.NewReplacer("(f Filter) Check", "(Counters) Check", "(f *Filter) Reset", "(Counters) Reset", "type Filter", "type old",
		"f Filter", "f impl.Filter", "State", "state").Replace(sampleStore)
	assert.Empty(t, apiBreaks(shown, compile(t, moved, smaller, "type Filter = impl.Filter")))

	assert.Equal(t, facts{"coppice dlq list --text": "value", "coppice dlq list --json": "switch"}, m.commands(facts{
		"coppice dlq list --text": "value", "coppice dlq list --json": "switch",
		"coppice dlq ls": "alias of coppice dlq list",
	}))
	assert.Equal(t, []string{"Worker.__init__ (required)", "Worker.run"},
		m.clientNames(facts{"Worker.run": "", "Worker.run(fast) default": "", "Worker.__init__ (required)": "", "Pool.run": ""}).names())
}
