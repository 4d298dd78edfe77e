package jobcmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// treeShowFlags limit how much of a tree is shown.
type treeShowFlags struct {
	depth    int // levels below the job
	children int // per parent
	all      bool
	after    int64
	where    []string
}

func treeShow(a *app.App) *cobra.Command {
	var show treeShowFlags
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
  coppice tree show 4711 --where state=dead`,
		Args:    app.Operands("ID"),
		PreRunE: func(cmd *cobra.Command, _ []string) error { return show.check(cmd) },
		RunE: a.WithID(func(cmd *cobra.Command, st *store.Store, id tree.ID) error {
			ctx := cmd.Context()
			if show.all {
				return listChildren(ctx, a, st, id, tree.ID(show.after), show.where)
			}
			detail, err := view.ReadTree(ctx, st, id, show.depth, show.children)
			if err != nil {
				return app.NotFound(err, "job", id)
			}
			if err := (&ops.Session{Store: st}).AddTreeNeeds(ctx, detail); err != nil {
				return err
			}
			if a.Flags.JSON {
				return a.WriteJSON(detail)
			}
			if err := a.WriteLines(TreeDrawer{a, true}.Draw(detail)); err != nil {
				return err
			}
			late, err := browse.LateSteps(ctx, pgdb.Of(st), id)
			for _, step := range late {
				a.Hint("warning: %v; to repeat that work, run: coppice tree rerun %d --from %d", step, id, step.ID)
			}
			return err
		}),
	}
	flags := cmd.Flags()
	flags.IntVar(&show.depth, "depth", 3, "number of levels to show below the job")
	flags.IntVar(&show.children, "children", 10, "maximum number of children to show per parent")
	flags.BoolVar(&show.all, "all", false, "list all direct children as a table, oldest first")
	flags.Int64Var(&show.after, "after", 0, "with --all, list children after this ID")
	app.Repeatable(cmd, &show.where, "where", "string", "list the direct children that meet this condition; implies --all")
	a.AddJSONFlag(cmd)
	return cmd
}

func (show *treeShowFlags) check(cmd *cobra.Command) error {
	if err := (browse.Search{Where: show.where}).Check(); err != nil {
		return app.Usage(cmd, "--where: %s", strings.TrimPrefix(err.Error(), store.ErrBadFilter.Error()+": "))
	}
	show.all = show.all || len(show.where) > 0
	switch {
	case show.depth < 0:
		return app.Usage(cmd, "invalid --depth %d: expected 0 or more", show.depth)
	case show.children < 1 || show.children > store.MaxPage:
		return app.Usage(cmd, "invalid --children %d: expected 1 to %d; use --all to list every child", show.children, store.MaxPage)
	case show.after != 0 && !show.all:
		return app.Usage(cmd, "--after requires --all")
	case show.all && (cmd.Flags().Changed("depth") || cmd.Flags().Changed("children")):
		return app.Usage(cmd, "--depth and --children cannot be used with --all or --where")
	}
	return nil
}
