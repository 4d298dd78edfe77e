package jobcmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func treeWatch(a *app.App) *cobra.Command {
	var (
		every time.Duration
		show  treeShowFlags
	)
	cmd := &cobra.Command{
		Use:   "watch ID",
		Short: "Watch a tree until it finishes",
		Long: `Show a tree as "tree show" does, and refresh it until the root completes, is cancelled or fails.

If the output is not a terminal, the command prints a line whenever the counts change, or with
--json an object. A stalled tree has not finished, because its dead letters can be retried. Ctrl-C
stops watching and does not affect the tree.

The exit code is 0 if the tree completed, or finished without leaving history (a dead tree always
leaves a record), and 1 otherwise.`,
		Example: `  coppice tree watch 4711
  coppice tree watch 4711 --every 10s --json
  coppice tree watch 4711 && echo completed`,
		Args: app.Operands("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			if every < 100*time.Millisecond {
				return app.Usage(cmd, "invalid --every %v: expected at least 100ms", every)
			}
			if err := show.check(cmd); err != nil {
				return err
			}
			st, id, err := a.OpenWithID(cmd, args[0])
			if err != nil {
				return err
			}
			w := treeWatcher{app: a, store: st, id: id, flags: show}
			return w.run(ctx, every)
		},
	}
	flags := cmd.Flags()
	flags.DurationVar(&every, "every", time.Second, "refresh interval")
	flags.IntVar(&show.depth, "depth", 3, "number of levels to show")
	flags.IntVar(&show.children, "children", 10, "maximum number of children to show per parent")
	a.AddJSONFlag(cmd)
	return cmd
}

// treeWatcher prints one tree repeatedly.
type treeWatcher struct {
	app   *app.App
	store *store.Store
	id    tree.ID
	flags treeShowFlags

	seen  bool                 // the tree was found at least once
	last  map[tree.State]int64 // the counts that were last printed
	drawn int                  // lines on the terminal that the next drawing replaces
}

func (w *treeWatcher) run(ctx context.Context, every time.Duration) error {
	var root tree.ID
	for {
		detail, err := view.ReadTree(ctx, w.store, w.id, w.flags.depth, w.flags.children)
		if errors.Is(err, store.ErrNotFound) && w.seen {
			if _, err := goneOutcome(ctx, w.store, w.id, root); err != nil {
				return err
			}
			fmt.Fprintf(w.app.Err, "tree %d has finished; its history is not kept\n", w.id)
			return nil
		}
		if err != nil {
			return app.NotFound(err, "job", w.id)
		}
		root = detail.Tree
		if err := w.write(detail); err != nil {
			return err
		}
		if detail.Job.State == tree.Completed {
			return nil
		}
		if detail.Job.Place != storetype.PlaceLive {
			return app.ErrReported // the last line shows the outcome
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.app.After(every):
		}
	}
}

func (w *treeWatcher) write(detail *view.TreeDetail) (err error) {
	if w.app.OutTerminal && !w.app.Flags.JSON {
		w.seen = true
		w.drawn, err = w.app.Redraw(w.drawn, TreeDrawer{w.app, true}.Draw(detail))
		return err
	}
	if w.seen && maps.Equal(w.last, detail.States) && detail.Job.Place == storetype.PlaceLive {
		return nil
	}
	w.seen, w.last = true, detail.States
	if w.app.Flags.JSON {
		return w.app.WriteJSONLine(detail)
	}
	_, err = fmt.Fprintln(w.app.Out, summarizeTree(detail))
	return err
}
