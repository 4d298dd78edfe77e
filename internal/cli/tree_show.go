package cli

import (
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// viewport says how much of a tree is shown.
type viewport struct {
	depth    int // levels below the job
	children int // of one parent
	all      bool
	after    int64
}

func (a *App) treeShow(g *globals) *cobra.Command {
	var (
		asJSON bool
		v      viewport
	)
	cmd := &cobra.Command{
		Use:   "show ID",
		Short: "Show a tree and the states of its jobs",
		Long: `Show the tree below a job, or the whole tree if ID is its root.

Children are listed in this order: dead (with their errors), stalled, running, waiting, finished.
Those beyond --depth and --children are summarized in one line. The first line counts the jobs of
the whole tree, and says "at least" if there are too many to count.`,
		Example: `  coppice tree show 4711
  coppice tree show 4711 --depth 1 --children 50
  coppice tree show 4712 --all --after 9000
  coppice tree show 4711 --json | jq '.job.children[] | select(.state == "dead")'`,
		Args: operands("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			id, err := parseID(cmd, args[0])
			if err != nil {
				return err
			}
			if err := v.check(cmd); err != nil {
				return err
			}
			db, st, err := a.open(ctx, g)
			if err != nil {
				return err
			}
			defer db.close(ctx)
			if v.all {
				return a.listChildren(ctx, st, id, tree.ID(v.after), asJSON)
			}
			p, err := takePicture(ctx, st, id, v)
			if err != nil {
				return err
			}
			if asJSON {
				return a.writeJSON(p.json())
			}
			return a.draw(p)
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&v.depth, "depth", 3, "number of levels to show below the job")
	flags.IntVar(&v.children, "children", 10, "maximum number of children to show per parent")
	flags.BoolVar(&v.all, "all", false, "list all direct children as a table, oldest first")
	flags.Int64Var(&v.after, "after", 0, "with --all, list children after this ID")
	jsonFlag(cmd, &asJSON)
	return cmd
}

func (v viewport) check(cmd *cobra.Command) error {
	switch {
	case v.depth < 0:
		return usage(cmd, "invalid --depth %d: expected 0 or more", v.depth)
	case v.children < 1 || v.children > store.MaxPage:
		return usage(cmd, "invalid --children %d: expected 1 to %d; use --all to list every child", v.children, store.MaxPage)
	case v.after != 0 && !v.all:
		return usage(cmd, "--after requires --all")
	case v.all && (cmd.Flags().Changed("depth") || cmd.Flags().Changed("children")):
		return usage(cmd, "--depth and --children cannot be used with --all")
	}
	return nil
}
