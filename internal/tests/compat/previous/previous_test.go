package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// source returns a Go file with one declaration in each line.
func source(pkg string, lines ...string) string {
	return "package " + pkg + "\n" + strings.Join(lines, "\n") + "\n"
}

func TestTheTestsOfAReleaseRunAfterItsInternalsWereRewritten(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	var out strings.Builder
	c := check{root: t.TempDir(), workspace: t.TempDir(), commit: "HEAD", patterns: []string{"./..."}, out: &out}
	write := func(name, text string) {
		name = filepath.Join(c.root, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
	}
	const imports, importsOld = `import "testing"`, `import "` + module + `/internal/old"`
	write("go.mod", "module "+module+"\ngo 1.26\n")
	write("internal/old/old.go", source("old", `const One = 1`))
	write("cmd/internal/part/part.go", source("part", `func do() {}`))
	write("cmd/internal/part/part_test.go", source("part", imports, importsOld, `func TestPart(*testing.T) { do(); _ = old.One }`))
	write("lib/lib.go", source("lib", `const Limit = 1`, `func hidden() {}`))
	write("lib/lib_test.go", source("lib", imports, importsOld,
		`func fixture() int { return old.One }`,
		`func peek() { hidden() }`,
		`func TestInternals(*testing.T) { peek() }`,
		`func TestFixture(t *testing.T) { if fixture() != 1 { t.Fail() } }`,
		`func TestLimit(t *testing.T) { if Limit != 1 { t.Error("another limit") } }`))
	for _, line := range []string{"init -q", "add .", "-c user.name=a -c user.email=a@example.com -c commit.gpgsign=false commit -qm release"} {
		_, err := c.git(t.Context(), strings.Fields(line)...)
		require.NoError(t, err, out.String())
	}

	require.NoError(t, os.RemoveAll(filepath.Join(c.root, "internal")))
	require.NoError(t, os.RemoveAll(filepath.Join(c.root, "cmd")))
	write("lib/lib.go", source("lib", `const Limit = 2`))
	write("lib/lib_test.go", source("lib", imports, `func fixture() int { return one }`, `const one = 1`, `func TestLimit(*testing.T) {}`))
	write("internal/tests/compat/api_test.go", source("compat", imports, `func TestReleasedAPIIsKept(*testing.T) {}`))
	require.ErrorContains(t, c.run(t.Context()), "the release's tests fail", out.String())
	for _, text := range []string{
		"lib/lib_test.go:4 fixture: undefined: old", "lib/lib_test.go:6 TestInternals: undefined: peek", "TestPart: undefined: do",
		"lib_test.go:8: another limit", "1 passed, 0 skipped, 2 left out, 0 failed with an exception, 1 failed",
	} {
		assert.Contains(t, out.String(), text)
	}

	c.patterns = []string{"./lib"}
	c.exceptions = exceptions{"lib": {"TestLimit": "correction: limits"}}
	require.NoError(t, c.run(t.Context()), out.String())

	write("internal/tests/compat/api_test.go", source("compat", imports, `func TestReleasedAPIIsKept(t *testing.T) { t.Error("lib.Gone: removed") }`))
	require.Error(t, c.run(t.Context()))
	assert.Contains(t, out.String(), "lib.Gone: removed")
}

func TestAnExceptionExcusesOnlyItsOwnTest(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		failing, listed, output string
		cutShort                bool
		want                    []string
	}{
		"a test with its subtests": {failing: "TestA TestA/x", listed: "TestA"},
		"a longer name":            {failing: "TestAB", listed: "TestA", want: []string{"p TestAB"}},
		"another subtest":          {failing: "TestA TestA/x TestA/y", listed: "TestA/x", want: []string{"p TestA/y"}},
		"the parent's assertion":   {failing: "TestA TestA/x", listed: "TestA/x", output: "Error Trace:", want: []string{"p TestA"}},
		"a panic":                  {failing: "TestA", listed: "TestA", cutShort: true, want: []string{"p stopped before all its tests had run"}},
		"a leaked goroutine":       {listed: "TestA", want: []string{"p failed outside its tests"}},
	} {
		got := &result{finished: !c.cutShort, outcomes: map[string]string{"": failed, "TestOK": passed}, output: map[string]string{"TestA": c.output}}
		for test := range strings.FieldsSeq(c.failing) {
			got.outcomes[test] = failed
		}
		var r report
		r.add("p", got, map[string]string{c.listed: "why", "TestOK": "why"})
		assert.Equal(t, c.want, r.failures, name)
		if !c.cutShort {
			assert.Equal(t, []string{"p TestOK"}, r.obsolete, name)
		}
	}
}

func TestARunThatProvesLittleFails(t *testing.T) {
	t.Parallel()
	var r report
	assert.ErrorContains(t, r.err(), "no test has run")
	r.addLosses(&suite{folder: "engine", tests: 3, leftOut: []string{"TestA", "TestB"}})
	assert.Len(t, r.failures, 1)
	_, err := selectFolders([]string{"engine"}, []string{"./engine", "./engin/..."})
	assert.ErrorContains(t, err, "./engin/...")
}

func TestEveryExceptionHasAReason(t *testing.T) {
	t.Parallel()
	_, err := parseExceptions(exceptionsText)
	require.NoError(t, err)
	_, err = parseExceptions("dlq TestA fails now")
	require.Error(t, err)
	got, err := parseExceptions("./dlq TestA/x wording: the plan")
	require.NoError(t, err)
	assert.Equal(t, exceptions{"dlq": {"TestA/x": "wording: the plan"}}, got)
}

func TestTestsAndTheirInputsComeFromTheRelease(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"dlq/a_test.go", "cmd/coppice/internal/cli/testdata/a.xlsx", "docs/operations/runbook.md", "examples/sales/a.yaml"} {
		assert.True(t, isFromRelease(name), name)
	}
	for _, name := range []string{
		"dlq/a.go", "examples/outage/run.go", "engine/internal/a/a_test.go", "docs/openapi.json", "docs/reference/commands.md", "migrations/testdata/checksums",
	} {
		assert.False(t, isFromRelease(name), name)
	}
}
