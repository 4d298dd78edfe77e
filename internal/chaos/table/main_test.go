package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const page = `# Faults

| fault | times |
| --- | --- |
| a worker is killed | old |
| the disk is full | old |

One run of each test, some day, with PostgreSQL 1. Two tests ran at a time.

| another | table |
`

const printed = `=== RUN   TestA
    a reaper's pass
    chaos: {"fault":"the disk is full","times":1,"jobs":999,"again":0,"median":0.04,"most":0.04,"server":"15.18 (Debian)","test":"TestA"}
    chaos: {"fault":"a worker is killed","times":12,"jobs":1234567,"again":1002,"median":1.26,"most":2.01,"server":"15.18 (Debian)","test":"TestB/c"}
--- PASS: TestA (1.00s)
`

func TestTheTableHasTheFiguresOfTheRun(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "page.md")
	require.NoError(t, os.WriteFile(path, []byte(page), 0o600))
	require.NoError(t, update(path, strings.NewReader(printed)))
	got, err := os.ReadFile(filepath.Clean(path))
	require.NoError(t, err)
	require.Contains(t, string(got), `
| --- | --- |
| a worker is killed | 12 | 1,234,567 | 1,002 | 1.3, 2.0 at most | `+"`make chaos RUN=TestB/c`"+` |
| the disk is full | 1 | 999 | 0 | 0.0 | `+"`make chaos RUN=TestA`"+` |

One run of each test, 2`)
	require.Contains(t, string(got), " cores, with PostgreSQL 15.18. Two tests ran at a time.\n\n| another | table |\n")
}

func TestAPageIsLeftAloneByARunThatDoesNotFit(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "page.md")
	require.NoError(t, os.WriteFile(path, []byte(page), 0o600))
	for problem, text := range map[string]string{
		"no test has printed a row":                      "ok",
		"a test failed: --- FAIL: TestA (1.00s)":         strings.Replace(printed, "PASS", "FAIL", 1),
		`the table has no row "another"`:                 printed + `chaos: {"fault":"another"}`,
		`no test has printed the row "the disk is full"`: strings.Replace(printed, "the disk is full", "a worker is killed", 1),
		"read": "chaos: {",
	} {
		require.ErrorContains(t, update(path, strings.NewReader(text)), problem)
	}
	got, err := os.ReadFile(filepath.Clean(path))
	require.NoError(t, err)
	require.Equal(t, page, string(got))
}
