package dlqcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// listFingerprints is "dlq causes --by-fingerprint".
func listFingerprints(a *app.App, cmd *cobra.Command, s *ops.Session, flags *filterFlags, sel ops.DeadSelection, limit int) error {
	groups, more, err := s.DeadGroups(cmd.Context(), sel.Filter)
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
		fmt.Fprintf(a.Err, "more groups exist: raise --limit (up to %s) or add a filter\n", human.Count(deadletter.MaxDeadGroups))
	}
	return nil
}
