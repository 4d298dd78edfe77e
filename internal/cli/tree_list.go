package cli

import (
	"fmt"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (a *App) treeList(g *globals) *cobra.Command {
	var (
		asJSON bool
		filter store.TreeFilter
		lists  store.TreeLists
		after  int64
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
  coppice tree list --stalled --queue media
  coppice tree list --finished --kind sourcestats.folder --limit 10 --json`,
		Args: operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			switch {
			case filter.Limit < 1 || filter.Limit > store.MaxPage:
				return usage(cmd, "invalid --limit %d: expected 1 to %d", filter.Limit, store.MaxPage)
			case after < 0:
				return usage(cmd, "invalid --after %d: expected a tree ID", after)
			case filter.StalledOnly && filter.Finished:
				return usage(cmd, "--stalled and --finished cannot be used together: a finished tree is never stalled")
			}
			filter.After, filter.Totals = tree.ID(after), true
			if lists.Queues, lists.Kinds = given(lists.Queues, ""), given(lists.Kinds, ""); lists.Queues != nil || lists.Kinds != nil {
				filter.OneOf = &lists
			}
			db, st, err := a.open(ctx, g)
			if err != nil {
				return err
			}
			defer db.close(ctx)
			trees, next, err := st.Trees(ctx, filter)
			if err != nil {
				return err
			}
			names{store.QueueName: lists.Queues, store.KindName: lists.Kinds}.warnOfUnknown(cmd, st, len(trees) > 0)
			if asJSON {
				return a.writeJSON(view.NewTrees(trees, next))
			}
			if len(trees) == 0 {
				a.writeNoTrees(filter)
				return nil
			}
			return a.writeTrees(trees, next)
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&filter.StalledOnly, "stalled", false, "only trees blocked by a dead child")
	flags.BoolVar(&filter.Finished, "finished", false, "include finished trees")
	repeatable(cmd, &lists.Queues, "queue", "string", "only trees whose root is in this queue; repeat for any of several")
	repeatable(cmd, &lists.Kinds, "kind", "string", "only trees whose root is of this kind; repeat for any of several")
	flags.IntVar(&filter.Limit, "limit", 50, "maximum number of rows")
	flags.Int64Var(&after, "after", 0, "continue after this tree ID (for paging)")
	jsonFlag(cmd, &asJSON)
	return cmd
}

// writeNoTrees says how to find what a list without --finished leaves out.
func (a *App) writeNoTrees(f store.TreeFilter) {
	if f.Finished || f.StalledOnly {
		fmt.Fprintln(a.Err, "no trees found")
		return
	}
	fmt.Fprintln(a.Err, "no trees found; use --finished to include finished trees")
}

func (a *App) writeTrees(trees []store.TreeRow, next tree.ID) error {
	t := a.newTable("tree>", "kind~", "queue~", "state", "jobs>", "dead>", "age>", "note")
	for _, r := range trees {
		state := r.State
		if r.StalledAt != nil {
			state = stalled
		}
		c, more := r.Totals, ""
		if c.More {
			more = "+"
		}
		settled := c.Completed + c.Cancelled + c.Dead
		t.AppendRow(table.Row{
			r.RootID, oneLine(r.Kind, 40), oneLine(r.Queue, 30), a.state(state),
			count(settled) + "/" + count(settled+c.Live) + more, count(c.Dead) + more, duration(r.Age), treeNote(r),
		})
	}
	if err := a.writeTable(t); err != nil {
		return err
	}
	if next != 0 {
		fmt.Fprintf(a.Err, "next page: --after %d\n", next)
	}
	return nil
}

func treeNote(r store.TreeRow) string {
	switch {
	case r.StalledAt != nil && r.StalledBy != 0:
		return fmt.Sprintf("for %s by dead letter %d: %s", duration(r.StalledFor), r.StalledBy, r.StalledReason)
	case r.StalledAt != nil:
		return "for " + duration(r.StalledFor)
	case r.Reason != "":
		return string(r.Reason)
	case !r.State.Live(): // what was said of it then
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
