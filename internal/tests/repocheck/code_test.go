package repocheck_test

import (
	"go/ast"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// maxLines is the maximum length of a Go or Markdown file.
const maxLines = 800

func TestNoFileIsTooLong(t *testing.T) {
	t.Parallel()
	for _, f := range goFiles(t) {
		lines := strings.Count(f.text, "\n")
		assert.LessOrEqual(t, lines, maxLines, "%s has %d lines: split it by subject", f.name, lines)
	}
}

// eachUse calls do with every use of pkg.name in the file.
func eachUse(f goFile, pkg, name string, do func(ast.Node)) {
	ast.Inspect(f.ast, func(node ast.Node) bool {
		if s, ok := node.(*ast.SelectorExpr); ok && s.Sel.Name == name {
			if x, ok := s.X.(*ast.Ident); ok && x.Name == pkg {
				do(s)
			}
		}
		return true
	})
}

func TestTestsDoNotSleep(t *testing.T) {
	t.Parallel()
	for _, f := range goFiles(t) {
		if f.isTest() {
			eachUse(f, "time", "Sleep", func(node ast.Node) {
				t.Errorf("%s sleeps: wait on a signal, or with require.Eventually", f.at(node))
			})
		}
	}
}

func TestQueriesUseTheDatabaseClock(t *testing.T) {
	t.Parallel()
	for _, f := range goFiles(t) {
		if f.isTest() || !f.under("store", "internal/store", "dlq", "reaper") {
			continue
		}
		for _, name := range []string{"Now", "Since", "Until"} {
			eachUse(f, "time", name, func(node ast.Node) {
				t.Errorf("%s reads the local clock: pass a duration, and use now() in the query", f.at(node))
			})
		}
	}
}

// A time that loses its monotonic reading gives wrong durations when the system clock is adjusted.
func TestDurationsUseTheMonotonicClock(t *testing.T) {
	t.Parallel()
	for _, f := range goFiles(t) {
		if f.isTest() || !f.under("engine", "reaper", "internal/util/faultlog") {
			continue
		}
		ast.Inspect(f.ast, func(node ast.Node) bool {
			if s, ok := node.(*ast.SelectorExpr); ok &&
				slices.Contains([]string{"Unix", "UnixMilli", "UnixMicro", "UnixNano"}, s.Sel.Name) {
				t.Errorf("%s reads the wall clock: use time.Since", f.at(s))
			}
			return true
		})
	}
}
