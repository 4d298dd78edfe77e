package compat_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// facts describes an interface, such as an API, as a value for each name. Its text has a line "name: value" for each.
type facts map[string]string

func parseFacts(text string) facts {
	f := facts{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSuffix(line, "\n"), ": "); ok {
			f[name] = value
		}
	}
	return f
}

func (f facts) names() []string { return slices.Sorted(maps.Keys(f)) }

func (f facts) String() string {
	var b strings.Builder
	for _, name := range f.names() {
		fmt.Fprintf(&b, "%s: %s\n", name, f[name])
	}
	return b.String()
}

// breaks lists the released facts that current lacks or has changed. If compatible is not nil, it names the changes
// that pass.
func breaks(released, current facts, compatible func(was, is string) bool) (problems []string) {
	for _, name := range released.names() {
		was := released[name]
		switch is, ok := current[name]; {
		case !ok:
			problems = append(problems, fmt.Sprintf("%s: removed (was %s)", name, was))
		case is != was && (compatible == nil || !compatible(was, is)):
			problems = append(problems, fmt.Sprintf("%s: changed from %s to %s", name, was, is))
		}
	}
	return problems
}
