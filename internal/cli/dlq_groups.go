package cli

import (
	"fmt"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/tree"
)

func (a *App) dlqGroups(g *globals) *cobra.Command {
	var (
		asJSON bool
		limit  int
		flags  *filterFlags
	)
	cmd := &cobra.Command{
		Use:   "groups",
		Short: "Group dead letters by error",
		Long: `Count dead letters by queue, kind, reason and error fingerprint, largest group first.

Errors that differ only in numbers, IDs, addresses and quoted names share a fingerprint. Grouping is
fast at any size when unfiltered or filtered by queue, kind, reason and fingerprint; other filters
read every match.

Columns:
  COUNT        dead letters in the group
  FINGERPRINT  value for --fingerprint (hidden on a narrow terminal)
  LAST         time since the latest failure
  FIRST        time since the earliest failure (hidden on a narrow terminal)
  SAMPLE       ID of one job, for "coppice dlq show"
  ERROR        the sample's error, with # for the parts that vary

` + filterHelp,
		Example: `  coppice dlq groups
  coppice dlq groups --queue mail --after 24h
  coppice dlq groups --tree 4711 --json`,
		Args: operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			if limit < 1 || limit > dlq.MaxGroups {
				return usage(cmd, "invalid --limit %d: expected 1 to %d", limit, dlq.MaxGroups)
			}
			if err := flags.check(cmd); err != nil {
				return err
			}
			db, st, err := a.open(ctx, g)
			if err != nil {
				return err
			}
			defer db.close(ctx)
			filter, err := flags.filter(cmd, st)
			if err != nil {
				return err
			}
			groups, more, err := dlq.New(st).Groups(ctx, filter)
			if err != nil {
				return err
			}
			flags.warnOfUnknown(cmd, st, len(groups) > 0)
			if len(groups) > limit {
				groups, more = groups[:limit], true
			}
			if asJSON {
				return a.writeJSON(view.NewDeadGroups(groups, more))
			}
			return a.writeGroups(groups, more)
		},
	}
	flags = newFilterFlags(cmd)
	cmd.Flags().IntVar(&limit, "limit", 50, "maximum number of groups")
	jsonFlag(cmd, &asJSON)
	return cmd
}

func (a *App) writeGroups(groups []dlq.Group, more bool) error {
	if len(groups) == 0 {
		fmt.Fprintln(a.Err, a.retarget(noLetters))
		return nil
	}
	t := a.newTable("count>", "queue~", "kind~", "reason", "fingerprint?", "last>", "first>?", "sample>", "error")
	for _, g := range groups {
		t.AppendRow(table.Row{
			count(g.Count), oneLine(g.Queue, 30), oneLine(g.Kind, 40), a.paint(a.OutTerminal, red, string(g.Reason)),
			oneLine(g.Fingerprint, 40), duration(g.LastAge), duration(g.FirstAge), g.Sample, oneLine(tree.FoldError(g.Error), 80),
		})
	}
	if err := a.writeTable(t); err != nil {
		return err
	}
	if more {
		fmt.Fprintf(a.Err, "more groups exist: raise --limit (up to %s) or add a filter\n", count(dlq.MaxGroups))
	}
	return nil
}
