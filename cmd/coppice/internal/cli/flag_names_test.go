package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestTheHelpShowsEachFlagNameWithOneMeaning(t *testing.T) {
	t.Parallel()
	for _, cmd := range commands(newRoot()) {
		for _, flag := range visibleFlags(cmd.Flags()) {
			filter := strings.HasPrefix(cmd.CommandPath(), "coppice dlq") && app.GroupOf(flag) == app.FilterGroup
			switch flag.Name {
			case "after", "before", "held":
				require.False(t, filter, "%s --%s", cmd.CommandPath(), flag.Name)
			case "reason":
				require.True(t, filter, "%s --reason", cmd.CommandPath())
			}
		}
	}
}

func TestDeadLettersAreSelectedByTimeAndByWhetherTheyAreKept(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.insert("dead_jobs", row{"id": 1, "failed_at": "2026-01-01"})
	f.insert("dead_jobs", row{"id": 2, "failed_at": "2026-03-01"})
	f.run("dlq", "keep", "1", "--yes").ok()
	for _, flags := range []string{"--kept", "--until 2026-02-01"} {
		require.Regexp(t, `^.*\n +1 .*\n$`, f.run(strings.Fields("dlq list "+flags)...).ok(), flags)
	}
	for _, flags := range []string{"--kept=false", "--since 2026-02-01", "--since 2025-01-01 --since 2026-02-01"} {
		require.Regexp(t, `^.*\n +2 .*\n$`, f.run(strings.Fields("dlq list "+flags)...).ok(), flags)
	}
	f.run("dlq", "list", "--since", "yesterday").fails(exitUsage, "--since: ambiguous time")
	f.run("dlq", "list", "--until", "yesterday").fails(exitUsage, "--until: ambiguous time")
}
