package compat_test

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

// The facts of a command line, as in commands.txt:
//
//	coppice signal send: command
//	coppice signal approve: alias of coppice signal send
//	coppice dlq list --limit: value, default 50
//	coppice --version: switch, shorthand -v

// helpFlag matches the line of a flag in a help text: shorthand, name, type and description.
const helpFlag = `(?m)^ +(?:(-\w), )?(--[\w-]+)(?:\[=true\|false\])?( \S+)?  +(.*)$`

// describeCommands reads the facts of a release from its help texts. Flags are listed where they are declared.
func describeCommands(t testing.TB, run runner) facts {
	t.Helper()
	f := facts{}
	var visit func(command string)
	visit = func(command string) {
		words := strings.Fields(command)[1:]
		help := run(t, slices.Concat(words, []string{"--help"})...)
		require.Zero(t, help.code, "%s --help: %s", command, help.stderr)
		section := func(title string) string {
			_, text, _ := strings.Cut(help.stdout, "\n"+title+":\n")
			text, _, _ = strings.Cut(text, "\n\n")
			return text
		}
		f[command] = "command"
		for alias := range strings.FieldsSeq(strings.ReplaceAll(section("Aliases"), ",", " ")) {
			if name := parentOf(command) + " " + alias; name != command {
				f[name] = "alias of " + command
			}
		}
		own, _, _ := strings.Cut(help.stdout, "\nGlobal Flags:\n")
		_, own, _ = strings.Cut(own, "\nUsage:\n")
		for _, m := range regexp.MustCompile(helpFlag).FindAllStringSubmatch(own, -1) {
			fact := "switch"
			if m[3] != "" {
				fact = "value"
			}
			if m[1] != "" {
				fact += ", shorthand " + m[1]
			}
			fact += defaultOf(m[2], m[4])
			f[command+" "+m[2]] = fact
		}
		if command == "coppice" || strings.Contains(section("Usage"), "\n  "+command+" [command]") {
			for line := range strings.Lines(run(t, slices.Concat([]string{"__complete"}, words, []string{""})...).stdout) {
				if name, _, ok := strings.Cut(line, "\t"); ok {
					visit(command + " " + name)
				}
			}
		}
	}
	visit("coppice")
	return f
}

func parentOf(command string) string { return command[:max(strings.LastIndex(command, " "), 0)] }

// defaultOf returns the default that ends the description of a flag, in a spelling that does not depend on the flag's
// Go type. Zero values count as no default.
func defaultOf(flag, description string) string {
	_, value, found := strings.Cut(description, "(default ")
	value = strings.Trim(value, `")`)
	if !found || flag == "--actor" { // whose default is the user and the host
		return ""
	}
	if n, err := strconv.ParseFloat(strings.TrimSuffix(value, "%"), 64); err == nil {
		if strings.HasSuffix(value, "%") {
			n /= 100
		}
		value = strconv.FormatFloat(n, 'f', -1, 64)
	} else if d, err := time.ParseDuration(value); err == nil {
		value = d.String()
	}
	if slices.Contains([]string{"", "0", "0s", "[]", "false"}, value) {
		return ""
	}
	return ", default " + value
}

// commandBreaks lists the released facts that the current ones lack or have changed.
func commandBreaks(released, current facts) []string {
	return breaks(released, current, func(string, string) bool { return false })
}

// sampleCommand runs a small command line, after edit has changed its only subcommand.
func sampleCommand(edit func(list *cobra.Command)) runner {
	return func(t testing.TB, args ...string) result {
		t.Helper()
		help := func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		list := &cobra.Command{Use: "list", Short: "List", Aliases: []string{"ls"}, RunE: help}
		list.Flags().IntP("limit", "n", 50, "at most")
		list.Flags().Bool("json", false, "as JSON")
		edit(list)
		root := &cobra.Command{Use: "coppice", Short: "Operate", Args: cobra.ArbitraryArgs, RunE: help, SilenceUsage: true}
		root.CompletionOptions.DisableDefaultCmd = true
		root.AddCommand(list)
		var stdout, stderr strings.Builder
		root.SetOut(&stdout)
		root.SetErr(&stderr)
		root.SetArgs(args)
		if root.Execute() != nil {
			return result{code: 2, stderr: stderr.String()}
		}
		return result{stdout: stdout.String()}
	}
}

func TestCommandComparerTellsBreaksFromAdditions(t *testing.T) {
	t.Parallel()
	released := describeCommands(t, sampleCommand(func(*cobra.Command) {}))
	flags := func(limit, shorthand string, value int64) func(*cobra.Command) {
		return func(c *cobra.Command) {
			c.ResetFlags()
			c.Flags().Int64P(limit, shorthand, value, "other words")
			c.Flags().Bool("json", false, "other words")
		}
	}
	for _, c := range []struct {
		name string
		edit func(*cobra.Command)
		want string
	}{
		{"renamed command", func(c *cobra.Command) { c.Use = "show" }, "coppice list: removed"},
		{"removed alias", func(c *cobra.Command) { c.Aliases = nil }, "coppice ls: removed"},
		{"renamed flag", flags("max", "n", 50), "coppice list --limit: removed"},
		{"removed shorthand", flags("limit", "", 50), "to value, default 50"},
		{"changed default", flags("limit", "n", 20), "to value, shorthand -n, default 20"},
		{"switch takes a value", func(c *cobra.Command) { c.ResetFlags(); c.Flags().String("json", "", "how") }, "--json: changed from switch to value"},

		{"other type and help text", flags("limit", "n", 50), ""},
		{"added flag", func(c *cobra.Command) { c.Flags().Bool("all", false, "all") }, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			assertProblem(t, c.want, commandBreaks(released, describeCommands(t, sampleCommand(c.edit))))
		})
	}
}
