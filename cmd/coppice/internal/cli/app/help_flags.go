package app

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// The headings under which the help lists a command's flags.
const (
	FilterGroup    = "Filter Flags"
	JobFilterGroup = "Selection Flags"
	EditGroup      = "Edit Flags"
	RetryGroup     = "Retry Flags"
	BulkGroup      = "Bulk Operation Flags"
	ImportGroup    = "Import Flags"
	FormatGroup    = "File Format Flags (default: detected)"
	ChildGroup     = "Child Flags"
	ParentGroup    = "Parent and Tree Flags"
	OptionGroup    = "Job Option Flags"
	otherGroup     = "Flags" // for flags without a group
)

// usualHeading comes first. A flag that is listed there still belongs to its group, on which commands may act:
// any flag of [BulkGroup] starts a bulk operation, for example.
const usualHeading = "Usual Flags"

// The annotations that arrange the help.
const (
	groupAnnotation = "coppice_group" // of a flag: its heading
	usualAnnotation = "coppice_usual" // of a command: the names of its usual flags, separated by spaces
	noteAnnotation  = "coppice_note:" // of a command, followed by a heading: the text below those flags
)

func annotate(cmd *cobra.Command, key, value string) {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[key] = value
}

// GroupFlags lists the named flags, which must exist, under a heading in the help.
func GroupFlags(flags *pflag.FlagSet, heading string, names ...string) {
	for _, name := range names {
		if err := flags.SetAnnotation(name, groupAnnotation, []string{heading}); err != nil {
			panic(err)
		}
	}
}

// GroupOf returns the heading of a flag.
func GroupOf(flag *pflag.Flag) string {
	if heading := flag.Annotations[groupAnnotation]; len(heading) > 0 {
		return heading[0]
	}
	return otherGroup
}

// UsualFlags names the few flags that most uses of a command need. The help lists them first, in this order.
func UsualFlags(cmd *cobra.Command, names ...string) {
	annotate(cmd, usualAnnotation, strings.Join(names, " "))
}

// UsualFlagsOf returns the names that were passed to [UsualFlags].
func UsualFlagsOf(cmd *cobra.Command) []string {
	return strings.Fields(cmd.Annotations[usualAnnotation])
}

// ExplainFlags sets the paragraphs that follow the flags under a heading.
func ExplainFlags(cmd *cobra.Command, heading string, paragraphs ...string) {
	annotate(cmd, noteAnnotation+heading, strings.Join(paragraphs, "\n\n"))
}

// CopyExplanations gives cmd the paragraphs of another command, whose flags it has taken over.
func CopyExplanations(cmd, from *cobra.Command) {
	for key, text := range from.Annotations {
		if strings.HasPrefix(key, noteAnnotation) {
			annotate(cmd, key, text)
		}
	}
}

// section is a part of the help. Its text is empty if the command has nothing to list there.
type section struct{ heading, text string }

// flagSections lists each of a command's own flags once: the usual ones, and then the others by group.
func flagSections(cmd *cobra.Command) (sections []section) {
	usual := UsualFlagsOf(cmd)
	byHeading := map[string][]*pflag.Flag{}
	for _, name := range usual {
		byHeading[usualHeading] = append(byHeading[usualHeading], cmd.Flag(name))
	}
	cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		if !slices.Contains(usual, flag.Name) {
			byHeading[GroupOf(flag)] = append(byHeading[GroupOf(flag)], flag)
		}
	})
	for _, heading := range []string{
		usualHeading, FilterGroup, JobFilterGroup, EditGroup, RetryGroup, BulkGroup, OptionGroup,
		ImportGroup, FormatGroup, ChildGroup, ParentGroup, otherGroup,
	} {
		flags := pflag.NewFlagSet(heading, pflag.ContinueOnError)
		flags.SortFlags = false
		for _, flag := range byHeading[heading] {
			flags.AddFlag(flag)
		}
		text := flagUsages(flags)
		if note := cmd.Annotations[noteAnnotation+heading]; note != "" {
			text += "\n" + note
		}
		if heading == otherGroup && len(usual) > 0 {
			heading = "Other Flags"
		}
		sections = append(sections, section{heading, text})
	}
	return sections
}

// flagUsages lists flags without the "[=true|false]" that pflag adds to each switch, which would widen every line.
func flagUsages(flags *pflag.FlagSet) string {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	shown.SortFlags = false
	flags.VisitAll(func(flag *pflag.Flag) {
		plain := *flag
		if flag.Value.Type() == "bool" {
			plain.Value = struct{ pflag.Value }{flag.Value} // hides IsBoolFlag
		}
		shown.AddFlag(&plain)
	})
	return shown.FlagUsages()
}
