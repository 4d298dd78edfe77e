package jobcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func jobList(a *app.App) *cobra.Command {
	var (
		fields    *ListFields
		selection app.Fields
		limit     int
		after     int64
		cursor    string
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List live jobs",
		Long: `List live jobs, oldest first.

Use "coppice job explain" to see why one is not running, and "coppice dlq list" for dead letters.

Columns:
  AGE      time since the job was inserted
  RUNTIME  time since a worker claimed it
  ERROR    error of the last failed attempt`,
		Example: `  coppice job list --queue mail --state ready --limit 3
  coppice job list --queue exports --count-by args.customer
  coppice job list --state running --where 'duration>10m'`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			if err := fields.Parse(cmd); err != nil {
				return err
			}
			if after < 0 {
				return app.Usage(cmd, "invalid --after %d: expected a job ID", after)
			}
			tags := selection.Values()["tag"] // an empty tag matches nothing
			selection.Drop("", "queue", "kind", "state", "tag")
			s, selected, err := openJobFilter(a, cmd, selection)
			if err != nil {
				return err
			}
			if fields.Counts() {
				selected.Tags = tags
				return fields.WriteCounts(cmd, s, ops.LiveSource(selected), "live job", limit)
			}
			filter := ops.JobList(selected)
			filter.Tags, filter.After, filter.Limit = tags, tree.ID(after), limit
			page, err := s.LiveJobs(ctx, filter, cursor)
			if err != nil {
				return app.AsUsage(cmd, err)
			}
			selection.WarnUnknown(cmd, s.Store, len(page.Rows) > 0)
			out := view.NewJobs(page.Rows, page.Next)
			out.NextCursor, out.LeftOut = page.Cursor, page.LeftOut
			a.WarnOfUnevaluated(out.LeftOut, "job")
			if err := fields.Fill(ctx, s, &out); err != nil {
				return err
			}
			if a.Flags.JSON {
				return a.WriteJSON(out)
			}
			if len(page.Rows) == 0 {
				fmt.Fprintln(a.Err, "no live jobs found")
				return nil
			}
			return writeJobs(a, fields, page, out)
		},
	}
	flags := cmd.Flags()
	selection = addJobFilter(cmd, false, "all")
	fields = AddListFields(a, cmd)
	app.AddLimitFlag(cmd, &limit, 50)
	flags.Int64Var(&after, "after", 0, "list jobs after this ID (for paging)")
	app.AddCursorFlag(cmd, &cursor)
	a.AddJSONFlag(cmd)
	app.UsualFlags(cmd, "queue", "state", "where", "show", "count-by")
	return cmd
}

func writeJobs(a *app.App, fields *ListFields, page ops.Page[store.LiveRow, tree.ID], labeled view.Jobs) error {
	t := fields.NewTable(&labeled, "job>", "state", "queue~", "kind~", "tree>", "attempts>", "age>", "runtime>", "error")
	for i, j := range page.Rows {
		runs := "-"
		if j.State == tree.Running {
			runs = human.Duration(j.Runs)
		}
		state := a.PaintState(j.State)
		if j.Held {
			state += ", held"
		}
		t.AddRow(
			j.ID, state, ListedQueue(j.Queue, 60), ListedKind(j.Kind, labeled.Jobs[i].Run, j.ID == j.RootID), j.RootID,
			fmt.Sprintf("%d/%d", j.Attempt, j.MaxAttempts), human.Duration(j.Age), runs, human.OneLine(j.Headline(), 100),
		)
	}
	return writePage(a, t.Table, page.Next, page.Cursor)
}

// writePage prints a table, and the flag for the next page if there is one.
func writePage(a *app.App, t *term.Table, next tree.ID, cursor string) error {
	if err := a.WriteTable(t); err != nil {
		return err
	}
	if next != 0 {
		fmt.Fprintln(a.Err, "next page:", app.NextPageFlag("--after", next, cursor))
	}
	return nil
}
