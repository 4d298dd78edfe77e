package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// The headings under which the help lists a command's flags.
const (
	filterGroup    = "Filter Flags"
	jobFilterGroup = "Selection Flags"
	editGroup      = "Edit Flags"
	retryGroup     = "Retry Flags"
	bulkGroup      = "Bulk Operation Flags"
	importGroup    = "Import Flags"
	formatGroup    = "File Format Flags (default: detected)"
	childGroup     = "Child Flags"
	parentGroup    = "Parent and Tree Flags"
	optionGroup    = "Job Option Flags"
	otherGroup     = "Flags" // for flags without a group
)

// groupAnnotation is the flag annotation that holds the heading.
const groupAnnotation = "coppice_group"

// groupFlags lists the named flags, which must exist, under a heading in the help.
func groupFlags(flags *pflag.FlagSet, heading string, names ...string) {
	for _, name := range names {
		if err := flags.SetAnnotation(name, groupAnnotation, []string{heading}); err != nil {
			panic(err)
		}
	}
}

// groupOf returns the heading of a flag.
func groupOf(flag *pflag.Flag) string {
	if heading := flag.Annotations[groupAnnotation]; len(heading) > 0 {
		return heading[0]
	}
	return otherGroup
}

// writeUsage prints the part of the help after the description. It has Cobra's layout, with the flags in groups.
func writeUsage(cmd *cobra.Command) error {
	var sections []string
	add := func(heading, body string) {
		if body != "" {
			sections = append(sections, heading+":\n"+strings.TrimRight(body, "\n"))
		}
	}
	use := "  " + cmd.UseLine()
	var commands strings.Builder
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			fmt.Fprintf(&commands, "  %-*s  %s\n", sub.NamePadding(), sub.Name(), sub.Short)
		}
	}
	if commands.Len() > 0 {
		use += "\n  " + cmd.CommandPath() + " [command]"
	}
	add("Usage", use)
	if len(cmd.Aliases) > 0 {
		add("Aliases", "  "+cmd.NameAndAliases())
	}
	add("Examples", cmd.Example)
	add("Available Commands", commands.String())
	for _, heading := range []string{
		filterGroup, jobFilterGroup, editGroup, retryGroup, bulkGroup, optionGroup,
		importGroup, formatGroup, childGroup, parentGroup, otherGroup,
	} {
		flags := pflag.NewFlagSet(heading, pflag.ContinueOnError)
		cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
			if groupOf(flag) == heading {
				flags.AddFlag(flag)
			}
		})
		body := flags.FlagUsages()
		if heading == filterGroup && body != "" {
			body += "\n" + filterHelp
		}
		if heading == jobFilterGroup && body != "" {
			body += "\n" + jobFilterHelp
		}
		add(heading, body)
	}
	add("Global Flags", cmd.InheritedFlags().FlagUsages())
	if commands.Len() > 0 {
		sections = append(sections, fmt.Sprintf(`Use "%s [command] --help" for more information about a command.`, cmd.CommandPath()))
	}
	_, err := fmt.Fprintln(cmd.OutOrStderr(), strings.Join(sections, "\n\n"))
	return err
}
