package dlqcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

func dlqGroups(a *app.App) *cobra.Command {
	var (
		limit         int
		byFingerprint bool
		flags         *filterFlags
	)
	cmd := &cobra.Command{
		Use:   "groups",
		Short: `Group dead letters by error (use "coppice dlq causes")`,
		Long: `Count dead letters by error, largest group first.

The table lists causes, as "coppice dlq causes --expand" does. With --by-fingerprint or --json,
there is one group for each queue, kind, reason and fingerprint instead.

Errors that differ only in numbers, IDs, addresses and quoted names share a fingerprint. Grouping is
fast at any size when unfiltered or filtered by queue, kind, reason and fingerprint; other filters
read every match.

Columns with --by-fingerprint:
  COUNT        dead letters in the group
  FINGERPRINT  value for --fingerprint
  LAST         time since the latest failure
  FIRST        time since the earliest failure (hidden on a narrow terminal)
  SAMPLE       ID of one job, for "coppice dlq show"
  ERROR        the sample's error, with # for the parts that vary`,
		Example: `  coppice dlq groups
  coppice dlq groups --by-fingerprint --queue mail --since 24h
  coppice dlq groups --tree 4711 --json`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			s, sel, err := flags.open(a, cmd, nil)
			if err != nil {
				return err
			}
			if !byFingerprint && !a.Flags.JSON {
				return listCauses(a, cmd, s, flags, sel, limit)
			}
			groups, more, err := s.DeadGroups(ctx, sel.Filter)
			if err != nil {
				return err
			}
			flags.WarnUnknown(cmd, s.Store, len(groups) > 0)
			if len(groups) > limit {
				groups, more = groups[:limit], true
			}
			if a.Flags.JSON {
				out := view.NewDeadGroups(groups, more)
				out.LeftOut = sel.LeftOut
				return a.WriteJSON(out)
			}
			return writeGroups(a, groups, more)
		},
	}
	flags = newFilterFlags(cmd, "all")
	cmd.Flags().BoolVar(&byFingerprint, "by-fingerprint", false, "group by queue, kind, reason and fingerprint")
	app.BoundedInt(cmd, &limit, "limit", 50, 1, dlq.MaxGroups, "maximum number of groups")
	a.AddJSONFlag(cmd)
	app.UsualFlags(cmd, "by-fingerprint", "queue", "since")
	return cmd
}

// writeGroups prints groups of dead letters as a table. more says that the list is truncated.
func writeGroups(a *app.App, groups []dlqtype.Group, more bool) error {
	if len(groups) == 0 {
		a.Hint(noDeadLetters)
		return nil
	}
	t := term.NewTable("count>", "queue~", "kind~", "reason", "fingerprint", "last>", "first>?", "sample>", "error")
	for _, g := range groups {
		t.AddRow(
			human.Count(g.Count), jobcmd.ListedQueue(g.Queue, 30), human.OneLine(g.Kind, 40), a.Paint(term.Red, string(g.Reason)),
			human.OneLine(g.Fingerprint, 40), human.Duration(g.LastAge), human.Duration(g.FirstAge),
			g.Sample, human.OneLine(tree.FoldError(headline.Of(g.Error)), 80),
		)
	}
	if err := a.WriteTable(t); err != nil {
		return err
	}
	if more {
		fmt.Fprintf(a.Err, "more groups exist: raise --limit (up to %s) or add a filter\n", human.Count(dlq.MaxGroups))
	}
	return nil
}
