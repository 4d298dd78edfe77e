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

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// The facts of a command line, as in commands.txt:
//
//	COPPICE_SCHEMA: environment variable
//	coppice dlq keep: command [ID ...]
//	coppice dlq hold: alias of coppice dlq keep
//	coppice dlq list --limit: value, default 50
//	coppice --version: switch, shorthand -v

// helpFlag matches the line of a flag in a help text: shorthand, name, type and description.
const helpFlag = `(?m)^ +(?:(-\w), )?(--[\w-]+)( \S+)?  +(.*)$`

// describeCommands reads the facts of a release from its help texts. Flags are listed where they are declared.
func describeCommands(t testing.TB, run runner) facts {
	t.Helper()
	f := facts{}
	var visit func(command string)
	visit = func(command string) {
		help := probe(t, run, command+" --help")
		require.Zero(t, help.code, "%s --help: %s", command, help.stderr)
		section := func(title string) string {
			_, text, _ := strings.Cut(help.stdout, "\n"+title+":\n")
			text, _, _ = strings.Cut(text, "\n\n")
			return text
		}
		usage, _, _ := strings.Cut(section("Usage"), "\n")
		f[command] = "command" + strings.TrimSuffix(strings.TrimPrefix(usage, "  "+command), " [flags]")
		for alias := range strings.FieldsSeq(strings.ReplaceAll(section("Aliases"), ",", " ")) {
			if name := parentOf(command) + " " + alias; name != command {
				f[name] = "alias of " + command
			}
		}
		for _, name := range regexp.MustCompile(`COPPICE_[A-Z_]+`).FindAllString(help.stdout, -1) {
			f[name] = "environment variable"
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
			f[command+" "+m[2]] = fact + defaultOf(m[2], m[4])
		}
		if command == "coppice" || strings.Contains(section("Usage"), "\n  "+command+" [command]") {
			for line := range strings.Lines(probe(t, run, "coppice __complete"+strings.TrimPrefix(command, "coppice")+" ''").stdout) {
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

// probe runs a command line that only parses its arguments.
func probe(t testing.TB, run runner, line string) result {
	t.Helper()
	return run(t, invocation{args: splitWords(line)})
}

// probeCommands returns the released facts as they hold now. It tries commands and flags rather than look for them in
// the help, since an old spelling may be hidden there. Scripts check arguments and environment variables.
func probeCommands(t testing.TB, run runner, released facts) facts {
	t.Helper()
	current, helps, flagLines := facts{}, map[string]result{}, map[string][][]string{}
	flagLine := regexp.MustCompile(helpFlag)
	for _, name := range released.names() { // a command sorts before its flags and subcommands
		command, flag, isFlag := strings.Cut(name, " --")
		flag = "--" + flag
		if !strings.HasPrefix(name, "coppice") {
			current[name] = released[name]
			continue
		}
		if !isFlag {
			// An unknown subcommand gets the help of its parent.
			if helps[name] = probe(t, run, name+" --help"); helps[name].code == 0 && helps[name].stdout != helps[parentOf(name)].stdout {
				current[name], flagLines[name] = released[name], flagLine.FindAllStringSubmatch(helps[name].stdout, -1)
			}
			continue
		}
		if current[command] == "" {
			continue
		}
		fact := "switch"
		if bare := probe(t, run, command+" --help "+flag); bare.code != 0 {
			if strings.Contains(bare.stderr, "unknown flag") {
				continue
			}
			fact = "value"
		}
		if _, short, ok := strings.Cut(released[name], ", shorthand "); ok {
			if !strings.Contains(probe(t, run, command+" --help "+short[:2]).stderr, "unknown shorthand") {
				fact += ", shorthand " + short[:2]
			}
		}
		defaultValue := ""
		if _, value, ok := strings.Cut(released[name], ", default "); ok {
			defaultValue = ", default " + value // the help does not show that of a hidden flag
		}
		for _, m := range flagLines[command] {
			if m[2] == flag {
				defaultValue = defaultOf(flag, m[4])
			}
		}
		current[name] = fact + defaultValue
	}
	return current
}

func TestReleasedCommandsAndFlagsAreKept(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	results := map[string]result{} // releases share most of their flags
	once := func(t testing.TB, in invocation) result {
		t.Helper()
		line := strings.Join(in.args, " ")
		if _, ok := results[line]; !ok {
			results[line] = inProcess(t, in)
		}
		return results[line]
	}
	for _, r := range releasesIn(t, "testdata") {
		released := parseFacts(r.read(t, "commands.txt"))
		report(t, "the command line of "+r.version()+" is broken", breaks(released, probeCommands(t, once, released), nil))
	}
}

// sampleCommand runs a small command line, after edit has changed its only subcommand.
func sampleCommand(edit func(list *cobra.Command)) runner {
	return func(t testing.TB, in invocation) result {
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
		root.SetArgs(in.args[1:])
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
		{"switch takes a value", func(c *cobra.Command) { c.Flag("json").NoOptDefVal = "" }, "--json: changed from switch to value"},

		{"other type and help text", flags("limit", "n", 50), ""},
		{"added flag", func(c *cobra.Command) { c.Flags().Bool("all", false, "all") }, ""},
		{"hidden flag", func(c *cobra.Command) { c.Flag("limit").Hidden = true }, ""},
		{"old name as an alias", func(c *cobra.Command) { c.Use, c.Aliases = "show", []string{"list", "ls"} }, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			assertProblem(t, c.want, breaks(released, probeCommands(t, sampleCommand(c.edit), released), nil))
		})
	}
}
