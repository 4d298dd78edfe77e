//go:build unix

package conformance

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// exception is a row of the table in README.md: a scenario that some paths cannot express.
type exception struct {
	scenario string
	paths    []string
	reason   string
}

func exceptions(t *testing.T) (list []exception) {
	t.Helper()
	page, err := os.ReadFile("README.md")
	require.NoError(t, err)
	_, table, _ := strings.Cut(string(page), "## Exceptions")
	table, _, _ = strings.Cut(table, "\n## ")
	for _, row := range regexp.MustCompile("(?m)^\\| `(.+?)` \\| (.+?) \\| (.+) \\|$").FindAllStringSubmatch(table, -1) {
		list = append(list, exception{row[1], strings.Split(row[2], ", "), row[3]})
	}
	return list
}

// skipException is the only way that a scenario is left out for a path.
func skipException(t *testing.T, scenario string, p path) {
	t.Helper()
	for _, e := range exceptions(t) {
		if e.scenario == scenario && slices.Contains(e.paths, string(p)) {
			t.Skip(e.reason)
		}
	}
}

func TestEveryExceptionNamesAScenarioAndItsPaths(t *testing.T) {
	begin(t)
	paths := map[string][]path{encryptedArgs: insertPaths(), "hold before the call": {inGo}}
	for _, s := range runScenarios() {
		paths[s.name] = runPaths()
	}
	for _, s := range insertScenarios() {
		require.NotContains(t, paths, s.name)
		paths[s.name] = insertPaths()
	}
	for _, e := range exceptions(t) {
		name, _, _ := strings.Cut(e.scenario, "/")
		for _, p := range e.paths {
			assert.Contains(t, paths[name], path(p), e.scenario)
		}
	}
}
