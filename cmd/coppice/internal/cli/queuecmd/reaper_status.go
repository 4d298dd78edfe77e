package queuecmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

func reaperStatus(a *app.App) *cobra.Command {
	var limit int
	var name string
	var storage bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show recent reaper passes, and what takes the space",
		Long: `Show the recent passes of all reapers, and what takes the space in the database.

The latest ` + human.Count(retention.MaxPasses) + ` passes of each type are kept. With --pass, --limit or --json, only passes are
shown. For the space as JSON, use --storage --json.

Columns of passes:
  PASS      type of pass; see "coppice reaper run --help"
  DURATION  "-" if the pass is running or its process died
  ROWS      rows moved, changed or deleted; a dropped day of history counts as one
  QUEUES    queues affected

Columns of data, where "+" marks a lower bound and "~" an estimate:
  SIZE      size of the tables, with indexes and free space
  ROWS      the server's estimate
  OVERDUE   expired rows that a reaper has yet to delete, and since when
  HELD      expired rows that stay; the reasons follow the table
  KEPT      how long it is kept; see "coppice reaper retention" and "coppice queue retention"`,
		Example: `  coppice reaper status --pass purge
  coppice reaper status --json | jq '.[] | select(.error)'
  coppice reaper status --storage --json | jq '.data[] | select(.overdue > 0)'`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			selectsPasses := name != "" || cmd.Flags().Changed("limit")
			if storage && selectsPasses {
				return app.Usage(cmd, "--storage shows no passes, so it cannot be combined with --pass or --limit")
			}
			s, err := a.SessionOfAll(cmd)
			if err != nil {
				return err
			}
			if storage {
				return showStorage(cmd.Context(), a, s)
			}
			if err := showPasses(cmd.Context(), a, s, name, limit); err != nil || selectsPasses || a.Flags.JSON {
				return err
			}
			fmt.Fprintln(a.Out)
			if err := showStorage(cmd.Context(), a, s); err != nil { // the passes are needed most when a table is locked or damaged
				a.Hint("warning: %v", err)
			}
			return cmd.Context().Err()
		},
	}
	app.AddLimitFlag(cmd, &limit, 20)
	cmd.Flags().StringVar(&name, "pass", "", "only passes of this type")
	cmd.Flags().BoolVar(&storage, "storage", false, "show what takes the space, without the passes")
	a.AddJSONFlag(cmd)
	return cmd
}

func showPasses(ctx context.Context, a *app.App, s *ops.Session, name string, limit int) error {
	passes, err := s.Passes(ctx, name, limit)
	switch {
	case err != nil:
		return err
	case a.Flags.JSON || len(passes) > 0:
		return writePasses(a, passes)
	case name != "":
		a.Hint(`no passes named %q found; see "coppice reaper run --help"`, human.OneLine(name, 40))
	default:
		a.Hint(`no reaper has run; see "coppice reaper --help"`)
	}
	return nil
}

func showStorage(ctx context.Context, a *app.App, s *ops.Session) error {
	storage, err := s.Storage(ctx)
	if err != nil {
		return err
	}
	if a.Flags.JSON {
		return a.WriteJSON(storage)
	}
	t := term.NewTable("data", "size>", "rows>", "overdue>", "held>", "kept")
	var reasons strings.Builder
	var anyOverdue bool
	for _, d := range storage.Data {
		size, rows, overdue := "-", "-", expiredCount(d, d.Overdue)
		if len(d.Tables) > 0 {
			size, rows = human.Bytes(d.Bytes), human.Count(d.Rows)
		}
		if d.Overdue > 0 {
			anyOverdue = true
			overdue += " for " + human.Duration(time.Duration(d.OverdueSeconds)*time.Second)
		}
		var held int64
		for _, h := range d.Held {
			held += h.Rows
			fmt.Fprintf(&reasons, "  %s, %s: %s\n", d.Name, describeHeld(d, h), h.Text)
		}
		t.AddRow(d.Name, size, rows, overdue, expiredCount(d, held), human.OneLine(d.Bound, 120))
	}
	t.AddRow("total", human.Bytes(storage.Bytes), "", "", "", "")
	if err := a.WriteTable(t); err != nil {
		return err
	}
	if reasons.Len() > 0 {
		fmt.Fprint(a.Out, "\nHeld back:\n", reasons.String())
	}
	if anyOverdue {
		a.Hint(`if the reapers do not catch up with what is overdue, run "coppice reaper run --drain"`)
	}
	return nil
}

func expiredCount(d view.StoredData, n int64) string {
	if n == 0 {
		return "0"
	}
	return app.TextIf(d.Estimated, "~") + human.Count(n) + app.TextIf(d.AtLeast, "+")
}

func describeHeld(d view.StoredData, h view.HeldData) string {
	text := expiredCount(d, h.Rows)
	if len(h.Trees) > 0 {
		text += fmt.Sprintf(" (about %s; largest trees: %s)", human.Bytes(h.Bytes), strings.Join(view.List(h.Trees, tree.ID.String), ", "))
	}
	return text
}
