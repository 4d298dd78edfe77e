package dlqcmd

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
)

func dlqCompare(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "compare",
		Short: "Show what dead letters have in common",
		Long: `Show the args, tags, workers and versions that distinguish dead letters from completed jobs.

A difference may be followed by a flag. To select the dead letters that have this difference, add
that flag and --kind to your filter. Hidden queues and encrypted args are not compared.`,
		Example: "  coppice dlq compare --cause 3fa9c2d1-503\n  coppice dlq compare --kind deploy --since 2h --json",
		Args:    app.Operands(),
	}
	flags := newFilterFlags(cmd, "all")
	a.AddJSONFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		s, sel, err := flags.open(a, cmd, nil)
		if err != nil {
			return err
		}
		c, err := s.Compare(cmd.Context(), sel.Filter, nil)
		if err != nil {
			return err
		}
		flags.WarnUnknown(cmd, s.Store, len(c.Kinds)+c.Hidden > 0)
		if a.Flags.JSON {
			return a.WriteJSON(c)
		}
		for _, k := range c.Kinds {
			writeTraits(a, k)
		}
		if c.Sampled {
			a.Hint("this is a sample of the dead letters or of the history")
		} else if len(c.Kinds)+c.Hidden == 0 {
			a.Hint(noDeadLetters)
		}
		if c.Hidden > 0 {
			a.Hint("not compared: %s in hidden queues", human.Plural(c.Hidden, "dead letter"))
		}
		if c.MoreKinds > 0 {
			a.Hint("not compared: %s; pass --kind", human.Plural(c.MoreKinds, "more kind"))
		}
		return nil
	}
	app.UsualFlags(cmd, "cause", "kind", "since", "where")
	return cmd
}

// writeTraits prints the comparison of one kind. It uses no table, which could shorten a flag.
func writeTraits(a *app.App, k dlqtype.KindComparison) {
	line := func(format string, args ...any) { fmt.Fprintln(a.Out, human.Sanitize(fmt.Sprintf(format, args...))) }
	line("%s: %s compared with %s%s", k.Kind, human.Plural(k.Dead, "dead letter"), human.Plural(k.Completed, "completed job"),
		app.TextIf(k.Encrypted > 0, "; the args of "+human.Count(k.Encrypted)+" are encrypted"))
	if len(k.Traits) == 0 {
		line("  nothing sets them apart")
	}
	for _, t := range k.Traits {
		line("  %s: %s of dead%s", traitName(t), percent(t.DeadShare),
			app.TextIf(k.Completed > 0, ", "+percent(t.CompletedShare)+" of completed"))
		if len(t.Usual) > 0 {
			line("    completed jobs have %s", strings.Join(view.List(t.Usual, func(u dlqtype.UsualValue) string {
				return u.Value + " (" + human.Count(u.Completed) + ")"
			}), ", "))
		}
		if flag := traitFlag(t.Filter); flag != "" {
			line("    %s", flag)
		}
	}
}

func traitName(t dlqtype.Trait) string {
	name := t.Type + " " + t.Value
	if t.Type == "arg" {
		name = strings.TrimSuffix("args."+human.OneLine(t.Field, 200), ".") + app.TextIf(!t.Absent, " is "+t.Value)
	}
	return app.TextIf(t.Absent, "no ") + name
}

// warnOfUnusual names the args and tags of matches that no compared completed job has. Such jobs may be unsafe to retry although
// their errors look like the rest.
func warnOfUnusual(ctx context.Context, a *app.App, s *ops.Session, f deadletter.DeadFilter) {
	c, err := s.Compare(ctx, f, nil)
	if err != nil {
		a.Hint("warning: %v", err)
	}
	var lines []string
	for _, k := range c.Kinds {
		unusual := slices.DeleteFunc(k.Traits, func(t dlqtype.Trait) bool { return !t.Unusual })
		for _, t := range unusual[:min(len(unusual), 2)] {
			lines = append(lines, fmt.Sprintf("%s of %s: %s", percent(t.DeadShare), k.Kind, traitName(t)))
		}
	}
	if len(lines) > 0 {
		a.Hint(`warning: some differ from the completed jobs of their kind; check them first with "coppice dlq compare"`)
	}
	for _, line := range lines {
		a.Hint("  %s", human.Sanitize(line))
	}
}

// percent never rounds to none or to all.
func percent(share float64) string {
	switch {
	case share > 0 && share < 0.01:
		return "<1%"
	case share > 0.99 && share < 1:
		return ">99%"
	}
	return fmt.Sprint(math.Round(100*share), "%")
}
