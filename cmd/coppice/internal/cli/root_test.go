package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// commands returns cmd and all its subcommands.
func commands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, c := range cmd.Commands() {
		all = append(all, commands(c)...)
	}
	return all
}

func TestEveryCommandHasHelpAndExamples(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, cmd := range commands(newRoot()) {
		path := cmd.CommandPath()
		require.NotEmpty(t, cmd.Short, path)
		require.Greater(t, len(cmd.Long), len(cmd.Short), path)
		require.Contains(t, cmd.Example, "  coppice", path)
		require.NotNil(t, cmd.RunE, path)
		require.NotNil(t, cmd.Args, "%s checks its arguments", path)
		for line := range strings.Lines(cmd.Long) {
			require.LessOrEqual(t, len(line), 101, "%s: a line is too wide for a terminal", path)
		}

		help := newConsole(t).run(append(strings.Fields(path)[1:], "--help")...).ok()
		require.Contains(t, help, cmd.Long)
		require.Contains(t, help, "Examples:")
	}
}

func TestInvalidCommandLinesAreUsageErrors(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, cmd := range commands(newRoot()) {
		words := strings.Fields(cmd.CommandPath())[1:]
		newConsole(t).run(append(words, "--no-such-flag")...).fails(exitUsage,
			"unknown flag: --no-such-flag (see "+cmd.CommandPath()+" --help)")
		want := "coppice: un"
		if strings.Contains(cmd.Use, "TERM...") { // any word is a search term
			continue
		}
		if cmd.CommandPath() == "coppice dlq edit" {
			words = append(words, "--priority", "1")
		}
		if cmd.CommandPath() == "coppice dlq complete" {
			words = append(words, "--result", "null")
		}
		if cmd.CommandPath() == "coppice dlq dismiss" {
			words = append(words, "--why", "done")
		}
		if cmd.Name() == "move" {
			words = append(words, "--to-queue", "q")
		}
		if strings.Contains(cmd.Use, "[ID] [NAME]") {
			words = append(words, "1")
		}
		if cmd.CommandPath() == "coppice run" {
			want = "expected the name of one file"
		} else if strings.Contains(cmd.Use, "PROGRAM") {
			want = "missing --kind"
		} else if strings.Contains(cmd.Use, "PRIORITY") {
			want = `invalid number "surplus"`
		} else if strings.Contains(cmd.Use, "IMPACT") {
			want = `invalid impact "surplus"`
		} else if strings.Contains(cmd.Use, "[failed|") {
			want = `invalid setting "surplus"`
		} else if strings.Contains(cmd.Use, "import FILE...") {
			want = "stat 1: no such file"
		} else if strings.Contains(cmd.Use, "...") {
			want = `invalid ID "surplus"`
		}
		newConsole(t).run(append(words, "1", "surplus")...).fails(exitUsage, want)
	}
	for words, want := range map[string]string{
		"tre":                            `unknown command "tre", did you mean "tree"?`,
		"tree shwo":                      `unknown command "shwo", did you mean "show"?`,
		"tree frobnicate":                `unknown command "frobnicate" (see coppice tree --help)`,
		"tree show":                      "missing argument ID",
		"tree show x":                    `invalid ID "x"`,
		"tree show 0":                    "IDs start at 1",
		"tree show 99999999999999999999": "out of range",
		"foo":                            `unknown command "foo" (see coppice --help)`,
		"help nope":                      `unknown command "nope" (see coppice --help)`,
		"help tree shwo":                 `unknown command "shwo", did you mean "show"?`,
		"completion nope":                `unknown command "nope" (see coppice completion --help)`,
		"tree show 1 --children 0":       "expected 1 to 1000",
		"tree show 1 --depth -1":         "expected 0 or more",
		"tree show 1 --after 3":          "--after requires --all",
		"tree list --limit 1001":         "expected 1 to 1000",
		"tree list --stalled --finished": "cannot be used together",
		"dlq list --limit 0":             "expected 1 to 1000",
		"dlq list --reason tired":        `invalid reason "tired": expected one of fatal`,
		"dlq list --args {a}":            "--args: invalid JSON",
		"dlq list --since yesterday":     `--since: ambiguous time "yesterday"`,
		"dlq list --tree -1":             `--tree: invalid ID "-1"`,
		"dlq list --id 0":                "IDs start at 1",
		"dlq list --cursor nonsense":     "bad cursor",
		"dlq causes --by-fingerprint --limit 1001": "expected 1 to 1000",
		"dlq show":                               "missing argument ID",
		"tree watch 1 --every 1ms":               "expected at least 100ms",
		"job show 1 --failures -1":               "expected 0",
		"doctor --rows 0":                        "expected 1",
		"tree list --limit lots":                 `--limit: invalid number "lots": expected a whole decimal number (see`,
		"tree list --limit 99999999999999999999": "out of range (see",
		"tree watch 1 --every soon":              `--every: invalid duration "soon"`,
		"doctor --json=perhaps":                  `--json: invalid value "perhaps": expected true or false (see`,
		"migrate down --to -1":                   "restore a backup",
	} {
		newConsole(t).run(strings.Fields(words)...).fails(exitUsage, want)
	}
}

func TestGroupsPrintTheirHelp(t *testing.T) {
	t.Parallel()
	require.Contains(t, newConsole(t).run().ok(), "Exit codes:")
	require.Contains(t, newConsole(t).run("tree").ok(), "watch")
}

func TestShellCompletionIsGenerated(t *testing.T) {
	t.Parallel()
	require.Contains(t, newConsole(t).run("completion", "bash").ok(), "__start_coppice")
	require.Contains(t, newConsole(t).run("__complete", "tree", "").ok(), "watch\t")
}

func TestExpectedCommandsHaveAJSONFlag(t *testing.T) {
	t.Parallel()
	var with []string
	for _, cmd := range commands(newRoot()) {
		if cmd.Flags().Lookup("json") != nil {
			with = append(with, cmd.CommandPath())
		}
	}
	slices.Sort(with)
	require.Equal(t, []string{
		"coppice audit", "coppice bench flat", "coppice bench restore", "coppice bench stream", "coppice bench trees",
		"coppice bulk cancel", "coppice bulk list", "coppice bulk pause", "coppice bulk resume", "coppice bulk show", "coppice bulk watch",
		"coppice cluster drain", "coppice cluster init", "coppice cluster status", "coppice db status",
		"coppice demo", "coppice dlq causes", "coppice dlq compare",
		"coppice dlq complete", "coppice dlq delete", "coppice dlq dismiss",
		"coppice dlq edit", "coppice dlq export", "coppice dlq import", "coppice dlq keep", "coppice dlq list", "coppice dlq move", "coppice dlq retry",
		"coppice dlq show", "coppice dlq undismiss", "coppice dlq unkeep", "coppice doctor",
		"coppice encryption decrypt", "coppice encryption reencrypt", "coppice encryption status",
		"coppice impact delete", "coppice impact list", "coppice impact set", "coppice impact show",
		"coppice job cancel", "coppice job dead-letter", "coppice job edit",
		"coppice job explain", "coppice job hold", "coppice job insert", "coppice job list", "coppice job logs", "coppice job move", "coppice job priority", "coppice job release",
		"coppice job rescue", "coppice job run-now", "coppice job seal", "coppice job search", "coppice job show",
		"coppice limit delete", "coppice limit list", "coppice limit set",
		"coppice migrate status", "coppice queue fair", "coppice queue hide", "coppice queue limit", "coppice queue list", "coppice queue logs",
		"coppice queue pause", "coppice queue resume", "coppice queue retention",
		"coppice queue shares", "coppice queue unhide", "coppice reaper retention", "coppice reaper run", "coppice reaper status", "coppice run",
		"coppice schedule backfill", "coppice schedule create", "coppice schedule delete", "coppice schedule give-up", "coppice schedule list",
		"coppice schedule pause", "coppice schedule periods", "coppice schedule preview", "coppice schedule resume", "coppice schedule run", "coppice schedule show",
		"coppice schedule trigger", "coppice schedule update", "coppice schedule waive",
		"coppice signal list", "coppice signal reject", "coppice signal send", "coppice status",
		"coppice token create", "coppice token list", "coppice token revoke",
		"coppice tree cancel", "coppice tree dead-letter", "coppice tree explain", "coppice tree hold",
		"coppice tree insert", "coppice tree limit", "coppice tree list", "coppice tree move", "coppice tree priority", "coppice tree release",
		"coppice tree rerun", "coppice tree results",
		"coppice tree run-now", "coppice tree show", "coppice tree wait", "coppice tree watch", "coppice version", "coppice work", "coppice worker list",
	}, with)
}

func TestVersionNamesTheBuild(t *testing.T) {
	t.Parallel()
	b := readJSON[view.Build](newConsole(t).run("version", "--json"))
	require.NotEmpty(t, b.Version)
	require.True(t, strings.HasPrefix(b.Go, "go"))
	require.Positive(t, b.Schema)
	require.Contains(t, newConsole(t).run("version").ok(), b.Go)
	require.Contains(t, newConsole(t).run("--version").ok(), b.Version)
}
