package dlqcmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
)

func dlqCauses(a *app.App) *cobra.Command {
	var (
		limit         int
		byFingerprint bool
		flags         *filterFlags
	)
	cmd := &cobra.Command{
		Use:   "causes",
		Short: "Count dead letters by cause",
		Long: `Count dead letters by the cause of their error, largest first.

Errors have the same cause if they differ only in IDs, addresses, paths, names and other parts that
vary. Different status codes, such as HTTP 503 and 429, are different causes. Jobs that died because
another job in their tree did (fail_fast) form one cause.

If the same jobs failed with several causes, such as the timeouts and resets of one outage, these
related causes share a row. If a varying part of an error has only a few values, each value is
a variant, with its own ID for --cause and --exclude-cause. Three are listed, or all with --expand.

Columns:
  CAUSE   value for --cause
  COUNT   dead letters; ~ marks an estimate
  TREES   trees that they are in; + marks a lower bound
  LAST    time since the latest failure
  DEATHS  when they died, between the first and the last failure in the table
  KINDS   their kinds, most frequent first
  ERROR   what the errors have in common; below the row if the terminal is narrow

--json adds the queues, the reasons, the sample's ID and a template of the error.

--by-fingerprint counts exactly, for each queue, kind, reason and fingerprint. Errors that differ
only in numbers, IDs, addresses and quoted names share a fingerprint.`,
		Example: `  coppice dlq causes
  coppice dlq causes --queue mail --since 24h
  coppice dlq retry --cause 3fa9c2d1-503 --cause 71c0a9f4 --dry-run`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, sel, err := flags.open(a, cmd, nil)
			if err != nil {
				return err
			}
			if byFingerprint {
				return listFingerprints(a, cmd, s, flags, sel, limit)
			}
			return listCauses(a, cmd, s, flags, sel, limit)
		},
	}
	flags = newFilterFlags(cmd, "all")
	app.BoundedInt(cmd, &limit, "limit", 50, 1, dlq.MaxCauses, "maximum number of causes")
	cmd.Flags().Bool("expand", false, "list each of the related causes, and all variants")
	cmd.Flags().BoolVar(&byFingerprint, "by-fingerprint", false, "group by queue, kind, reason and fingerprint instead")
	a.AddJSONFlag(cmd)
	app.UsualFlags(cmd, "queue", "kind", "since", "where", "expand")
	return cmd
}

func listCauses(a *app.App, cmd *cobra.Command, s *ops.Session, flags *filterFlags, sel ops.DeadSelection, limit int) error {
	breakdown, err := s.Breakdown(cmd.Context(), sel.Filter, limit)
	if err != nil {
		return err
	}
	list := breakdown.List
	flags.WarnUnknown(cmd, s.Store, list.Total > 0)
	switch {
	case a.Flags.JSON:
		out := view.NewDeadCauses(breakdown)
		out.LeftOut = sel.LeftOut
		return a.WriteJSON(out)
	case list.Total == 0:
		a.Hint(noDeadLetters)
		return nil
	}
	expand, _ := cmd.Flags().GetBool("expand")
	if err := WriteCauses(a, breakdown, expand || sel.Filter.Causes != nil); err != nil {
		return err
	}
	switch other := human.Plural(list.Other, "dead letter"); {
	case list.More:
		fmt.Fprintf(a.Err, "more causes exist, with %s: raise --limit (up to %s) or add a filter\n", other, human.Count(dlq.MaxCauses))
	case list.Other > 0:
		a.Hint(`not shown: about %s with rare errors; see "coppice dlq list"`, other)
	}
	return nil
}

// joinWithin lists as many whole names as fit the width, but at least one, and counts the others.
func joinWithin(names []string, width int) string {
	const roomForCount = len(",+10")
	n, used := 1, len(names[0])
	for ; n < len(names) && used+1+len(names[n])+min(len(names)-n-1, 1)*roomForCount <= width; n++ {
		used += 1 + len(names[n])
	}
	return human.OneLine(strings.Join(names[:n], ","), max(width, 40)) + app.TextIf(n < len(names), fmt.Sprintf(",+%d", len(names)-n))
}
