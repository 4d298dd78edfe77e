package compat_test

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/tests/compat"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// pythonEnv is set by make clients-test, which also installs the TypeScript compiler.
const pythonEnv = "COPPICE_CLIENTS_PYTHON"

func clientLanguages() []string { return []string{"python", "typescript"} }

// describeClient returns the public names of a client in the checkout source. A fact "NAME (required)" lists what
// callers must supply.
func describeClient(t testing.TB, source, language string) facts {
	t.Helper()
	args := []string{cmp.Or(os.Getenv(pythonEnv), "python3"), "-B", "testdata/describe.py"}
	if language == "typescript" {
		args = []string{"node", "testdata/describe.cjs", filepath.Join(compat.Root(t), "clients/typescript/node_modules")}
	}
	cmd := exec.CommandContext(t.Context(), args[0], append(args[1:], filepath.Join(source, "clients", language, "src"))...)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return parseClientFacts(string(out))
}

// parseClientFacts removes two things that change with unrelated code: the order in which the TypeScript compiler prints a union of
// named types, and the number that it appends to a symbol's name.
func parseClientFacts(text string) facts {
	const named = `\w+(?:<\w+>)?`
	union := regexp.MustCompile(`(?m)(returns |<)(` + named + `(?: \| ` + named + `)+)( \||>|$)`)
	text = union.ReplaceAllStringFunc(text, func(match string) string {
		parts := union.FindStringSubmatch(match)
		return parts[1] + strings.Join(slices.Sorted(strings.SplitSeq(parts[2], " | ")), " | ") + parts[3]
	})
	return parseFacts(regexp.MustCompile(`(__@\w+)@\d+`).ReplaceAllString(text, "$1"))
}

// fewerRequired reports whether two facts list what is required, and the second adds nothing.
func fewerRequired(was, is string) bool {
	for name := range strings.FieldsSeq(is) {
		if !strings.Contains(" "+was+" ", " "+name+" ") {
			return false
		}
	}
	return strings.HasPrefix(is, "needs")
}

func TestReleasedClientsAreKept(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	if os.Getenv(pythonEnv) == "" {
		t.Skip("needs Python and Node.js: run make clients-test")
	}
	for _, language := range clientLanguages() {
		released := parseClientFacts(recorded(t, language+".txt"))
		require.Contains(t, released, "Worker.run")
		report(t, language, breaks(released, describeClient(t, compat.Root(t), language), fewerRequired))
	}
}
