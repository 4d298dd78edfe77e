package jobcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func treeList(a *app.App) *cobra.Command {
	var (
		fields     *ListFields
		selection  app.Fields
		finished   bool
		incomplete bool
		limit      int
		after      int64
		cursor     string
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List trees",
		Long: `List live trees and trees with a dead root, newest first.

Jobs without children are not listed; use "coppice job list".

Columns:
  TREE   ID of the root
  STATE  state of the root; "stalled" if a dead child blocks it or a finalizer below it
  JOBS   settled / total jobs in the tree, including the root
  DEAD   dead letters in the tree
  AGE    time since the tree was inserted
  NOTE   how long it has been stalled and by which job, why it is dead, or whether it is closing

"+" marks a lower bound in a tree too large to count in full. In a tree of several levels, finished
jobs are counted only while they are in the history.`,
		Example: `  coppice tree list
  coppice tree list --held
  coppice tree list --stalled --queue media
  coppice tree list --finished --kind sourcestats.folder --limit 10 --json`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			if err := fields.Parse(cmd); err != nil {
				return err
			}
			switch {
			case after < 0:
				return app.Usage(cmd, "invalid --after %d: expected a tree ID", after)
			case selection.On("stalled") && finished:
				return app.Usage(cmd, "--stalled and --finished cannot be used together: a finished tree is never stalled")
			case incomplete && (selection.On("stalled") || selection.On("held")):
				return app.Usage(cmd, "--incomplete and --stalled or --held cannot be used together: an incomplete tree has finished")
			}
			selection.Drop("", "queue", "kind", "state", "tag")
			s, selected, err := openJobFilter(a, cmd, selection)
			if err != nil {
				return err
			}
			if fields.Counts() {
				return fields.WriteCounts(cmd, s, ops.TreeSource(selected, finished, incomplete), "tree", limit)
			}
			filter := ops.TreeList(selected)
			filter.After, filter.Limit, filter.Totals = tree.ID(after), limit, true
			filter.Incomplete, filter.Finished = incomplete, finished || incomplete
			page, err := s.Trees(ctx, filter, cursor)
			if err != nil {
				return app.AsUsage(cmd, err)
			}
			selection.WarnUnknown(cmd, s.Store, len(page.Rows) > 0)
			out := view.NewTrees(page.Rows, page.Next)
			out.NextCursor, out.LeftOut = page.Cursor, page.LeftOut
			a.WarnOfUnevaluated(out.LeftOut, "tree")
			if err := fields.Fill(ctx, s, &out); err != nil {
				return err
			}
			if a.Flags.JSON {
				return a.WriteJSON(out)
			}
			if len(page.Rows) == 0 {
				hint := app.TextIf(!filter.Finished && !filter.StalledOnly && !filter.Held && selected.States == nil, "; use --finished to include finished trees")
				fmt.Fprintln(a.Err, "no trees found"+hint)
				return nil
			}
			return writeTrees(a, fields, page, out)
		},
	}
	flags := cmd.Flags()
	selection = addJobFilter(cmd, true, "all")
	flags.BoolVar(&finished, "finished", false, "include finished trees")
	flags.BoolVar(&incomplete, "incomplete", false, "list the trees that completed without some of their jobs")
	fields = AddListFields(a, cmd)
	app.AddLimitFlag(cmd, &limit, 50)
	flags.Int64Var(&after, "after", 0, "continue after this tree ID (for paging)")
	app.AddCursorFlag(cmd, &cursor)
	a.AddJSONFlag(cmd)
	app.UsualFlags(cmd, "stalled", "finished", "queue", "where")
	return cmd
}

func writeTrees(a *app.App, fields *ListFields, page ops.Page[store.TreeRow, tree.ID], labeled view.Trees) error {
	t := fields.NewTable(&labeled, "tree>", "kind~", "queue~", "state", "jobs>", "dead>", "age>", "note")
	for i, r := range page.Rows {
		state := r.State
		if r.StalledAt != nil {
			state = app.Stalled
		}
		c, more := r.Totals, app.TextIf(r.Totals.More, "+")
		settled := c.Completed + c.Cancelled + c.Dead
		t.AddRow(
			r.RootID, ListedKind(r.Kind, labeled.Trees[i].Run, true), ListedQueue(r.Queue, 30), a.PaintState(state),
			human.Count(settled)+"/"+human.Count(settled+c.Live)+more, human.Count(c.Dead)+more, human.Duration(r.Age),
			treeNote(r),
		)
	}
	return writePage(a, t.Table, page.Next, page.Cursor)
}

func treeNote(r store.TreeRow) string {
	stall := "for "
	if r.Held { // a retry alone would not make it run
		stall = "held; stalled for "
	}
	switch {
	case r.StalledAt != nil && r.StalledBy != 0:
		return fmt.Sprintf("%s%s by dead letter %d: %s", stall, human.Duration(r.StalledFor), r.StalledBy, r.StalledReason)
	case r.StalledAt != nil:
		return stall + human.Duration(r.StalledFor)
	case r.Reason != "":
		return string(r.Reason)
	case r.State == tree.Completed && r.Dead+r.Removed > 0:
		return "without " + human.Inflect(r.Dead+r.Removed, "child", "children")
	case r.Incomplete:
		return "without some of its work"
	case !r.State.Live(): // the remaining fields are stale
		return ""
	case r.Closing != "":
		return "closing as " + r.Closing
	case r.Held:
		return "held by an operator"
	case !r.Sealed:
		return "not sealed"
	}
	return ""
}
