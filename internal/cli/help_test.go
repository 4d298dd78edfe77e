package cli

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestHelpOpensWithOneSentenceAndFits100Columns(t *testing.T) {
	t.Parallel()
	for _, cmd := range commands((&App{}).root()) {
		path := cmd.CommandPath()
		help := newShell(t).run(append(strings.Fields(path)[1:], "--help")...).ok()
		assert.Regexp(t, `^[A-Z][^.\n]*(\.\w[^.\n]*)*\.\n\n`, help, path)
		help = strings.ReplaceAll(help, strconv.Quote(whoAmI()), `"user@host"`)
		for line := range strings.SplitSeq(help, "\n") {
			assert.LessOrEqual(t, len(line), 100, "%s: %s", path, line)
		}
	}
}

func TestRootHelpFitsOneScreen(t *testing.T) {
	t.Parallel()
	require.LessOrEqual(t, strings.Count(newShell(t).run("--help").ok(), "\n"), 40)
}

func TestHelpGroupsFlagsByPurpose(t *testing.T) {
	t.Parallel()
	help := newShell(t).run("dlq", "retry", "--help").ok()
	for heading, flag := range map[string]string{
		filterGroup: "--queue", retryGroup: "--reopen", bulkGroup: "--no-wait", otherGroup: "-y, --yes", "Global Flags": "--schema",
	} {
		_, section, _ := strings.Cut(help, "\n"+heading+":\n")
		section, _, _ = strings.Cut(section, "\n\n")
		require.Contains(t, section, " "+flag+" ", heading)
	}
	require.NotContains(t, help, "--leave")
}

func TestNoWaitAndLeaveBothStartABulkOperation(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for i, flag := range []string{"--no-wait", "--leave"} {
		id := strconv.Itoa(i + 1)
		w.put("dead_jobs", row{"id": i + 1})
		require.Equal(t, "bulk "+id+" of 1 dead letter started\n", w.run("dlq", "delete", id, flag, "-y").ok())
	}
}
