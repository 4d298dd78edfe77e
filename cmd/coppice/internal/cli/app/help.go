package app

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// writeUsage prints the part of the help after the description. It has Cobra's layout, with the flags in groups.
func writeUsage(cmd *cobra.Command) error {
	var sections []string
	add := func(heading, body string) {
		if body != "" {
			sections = append(sections, heading+":\n"+strings.TrimRight(body, "\n"))
		}
	}
	use := "  " + cmd.UseLine()
	commands := map[string]string{} // by group
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			commands[sub.GroupID] += fmt.Sprintf("  %-*s  %s\n", sub.NamePadding(), sub.Name(), sub.Short)
		}
	}
	if !cmd.HasParent() {
		use = "  " + cmd.CommandPath() + " [command] [flags]"
	} else if len(commands) > 0 {
		use += "\n  " + cmd.CommandPath() + " [command]"
	}
	add("Usage", use)
	if len(cmd.Aliases) > 0 {
		add("Aliases", "  "+cmd.NameAndAliases())
	}
	add("Examples", cmd.Example)
	ungrouped := "Available Commands"
	for _, group := range cmd.Groups() {
		add(group.Title, commands[group.ID])
		ungrouped = "Other Commands"
	}
	add(ungrouped, commands[""])
	for _, section := range flagSections(cmd) {
		add(section.heading, section.text)
	}
	add("Global Flags", flagUsages(cmd.InheritedFlags()))
	if len(commands) > 0 {
		sections = append(sections, fmt.Sprintf(`Use "%s [command] --help" for more information about a command.`, cmd.CommandPath()))
	}
	_, err := fmt.Fprintln(cmd.OutOrStderr(), strings.Join(sections, "\n\n"))
	return err
}

// WhereHelp explains --where, below the flags that select dead letters, jobs or trees.
const WhereHelp = `--where takes FIELD OP VALUE, with =, !=, <, <=, >, >=, ~ (contains) or !~. Fields include args.KEY,
root.args.KEY, error, log, version, created and attempts; docs/reference/selecting.md lists all.`

// FilterHelp follows the filter flags in the help.
const FilterHelp = `A dead letter must match every filter flag. If you give several causes, queues, kinds, reasons,
subjects, origins, impacts, fingerprints, trees or IDs, any of them may match.
If you repeat another flag, all of its values must match. Names match exactly, without patterns.
Unlike --where, --text and --args also search the data of hidden queues.

A time is 2026-01-31, "2026-01-31 15:04" (UTC), 2026-01-31T15:04+01:00, or an age such as 90m, 30d
or "2h ago". Job IDs can be listed as 4711,4712, or read from standard input with "-".`

// JobFilterHelp follows the flags that select live jobs or trees in the help.
const JobFilterHelp = `A job, or the root of a tree, must match every filter flag. If you repeat --queue, --kind or
--state, any of the values may match.`

// Group returns a command that only has subcommands.
func Group(use, short, long, example string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:     use,
		Short:   short,
		Long:    long,
		Example: example,
		Args:    noSubcommand,
		RunE:    showHelp,
	}
	cmd.AddCommand(commands...)
	return cmd
}

func showHelp(cmd *cobra.Command, _ []string) error { return cmd.Help() }
