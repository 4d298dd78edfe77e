package cli

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestHelpOpensWithOneSentenceAndFits100Columns(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, cmd := range commands(newRoot()) {
		path := cmd.CommandPath()
		help := newConsole(t).run(append(strings.Fields(path)[1:], "--help")...).ok()
		assert.Regexp(t, `^[A-Z][^.\n]*(\.\w[^.\n]*)*\.\n\n`, help, path)
		help = strings.ReplaceAll(help, strconv.Quote(app.DefaultActor()), `"user@host"`)
		for line := range strings.SplitSeq(help, "\n") {
			assert.LessOrEqual(t, len(line), 100, "%s: %s", path, line)
		}
	}
}

func TestRootHelpFitsOneScreen(t *testing.T) {
	t.Parallel()
	require.LessOrEqual(t, strings.Count(newConsole(t).run("--help").ok(), "\n"), 55)
}

func TestRootHelpGroupsCommandsAndListsExitCodes(t *testing.T) {
	t.Parallel()
	help := newConsole(t).run("--help").ok()
	require.Regexp(t, `\nJob Commands:\n(  .*\n)*  tree `, help)
	require.Regexp(t, `\nOther Commands:\n(  .*\n)*  completion `, help)
	for _, code := range []int{exitOK, exitFailed, exitUsage, exitDatabase, exitTimeout, exitInterrupted} {
		require.Contains(t, strings.Fields(help), strconv.Itoa(code))
	}
}

func TestHelpGroupsFlagsByPurpose(t *testing.T) {
	t.Parallel()
	help := newConsole(t).run("dlq", "retry", "--help").ok()
	for heading, flag := range map[string]string{
		app.FilterGroup: "--queue", app.RetryGroup: "--reopen", app.BulkGroup: "--no-wait", "Other Flags": "-y, --yes",
		"Usual Flags": "--canary", "Global Flags": "--schema",
	} {
		_, section, _ := strings.Cut(help, "\n"+heading+":\n")
		section, _, _ = strings.Cut(section, "\n\n")
		require.Contains(t, section, " "+flag+" ", heading)
	}
	require.Contains(t, help, "\n\n"+app.FilterHelp+"\n\n"+app.RetryGroup, "the rules for filters follow their flags")
	require.Contains(t, findCommand("dlq edit").UsageString(), app.FilterHelp)
	require.Contains(t, findCommand("job edit").UsageString(), app.JobFilterHelp)
}

func TestEveryCommandWithManyFlagsNamesItsUsualOnes(t *testing.T) {
	t.Parallel()
	const few = 8
	for _, cmd := range commands(newRoot()) {
		path, usual := cmd.CommandPath(), app.UsualFlagsOf(cmd)
		if len(visibleFlags(cmd.Flags())) > few {
			assert.NotEmpty(t, usual, "%s must call app.UsualFlags", path)
		}
		assert.LessOrEqual(t, len(usual), few, path)
		for _, name := range usual {
			flag := cmd.Flags().Lookup(name)
			assert.NotNil(t, flag, "%s has no flag --%s", path, name)
		}
	}
}

// The compatibility tests read a release's flags and defaults from these lines, so no flag may be missing.
func TestHelpListsEachFlagOnceWithTheUsualFirst(t *testing.T) {
	t.Parallel()
	flagLine := regexp.MustCompile(`(?m)^ +(?:-\w, )?--([\w-]+)(?:[ \[]\S+)?  `)
	for _, cmd := range commands(newRoot()) {
		var listed, all []string
		own, _, _ := strings.Cut(cmd.UsageString(), "\nGlobal Flags:\n")
		for _, match := range flagLine.FindAllStringSubmatch(own, -1) {
			listed = append(listed, match[1])
		}
		for _, flag := range visibleFlags(cmd.LocalFlags()) {
			all = append(all, flag.Name)
		}
		path, usual := cmd.CommandPath(), app.UsualFlagsOf(cmd)
		require.ElementsMatch(t, all, listed, path)
		assert.True(t, slices.Equal(usual, listed[:len(usual)]), "%s lists %v", path, listed)
	}
}

func TestExamplesUseExistingCommandsAndFlags(t *testing.T) {
	t.Parallel()
	root := newRoot()
	invocation := regexp.MustCompile(`coppice ([^|)\n]*)`)
	for _, cmd := range commands(root)[1:] {
		for _, match := range invocation.FindAllStringSubmatch(cmd.Example, -1) {
			line, _, _ := strings.Cut(match[1], " -- ")
			target, args, err := root.Find(strings.Fields(line))
			require.NoError(t, err, line)
			assert.False(t, target.HasSubCommands(), "%s: not a command", line)
			for _, arg := range args {
				if name, ok := strings.CutPrefix(arg, "--"); ok {
					name, _, _ = strings.Cut(name, "=")
					flag := target.Flag(name)
					assert.NotNil(t, flag, "%s: --%s is not a flag", line, name)
				}
			}
		}
	}
}

func TestEveryDescriptionFitsA24LineScreen(t *testing.T) {
	t.Parallel()
	for _, cmd := range commands(newRoot()) {
		assert.Less(t, len(lines(cmd.Long)), 24, cmd.CommandPath())
	}
}
