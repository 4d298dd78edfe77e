package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

func (a *App) bulkWatch() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "watch ID",
		Short: "Watch a bulk operation until it ends",
		Long: `Watch a bulk operation until it ends, and run it if no other process does.

On a terminal, the command draws a progress bar. Otherwise it prints a line periodically, or with
--json an object on each change. If an open transaction has locked all the remaining work, it waits
and reports the tree, the transaction and how to end it.

Ctrl-C stops watching; any reaper continues the operation. The exit code is 0 if the operation is
done, and 1 if it stopped, was cancelled, or had all its dead letters refused.`,
		Example: "  coppice dlq bulk watch 3\n  coppice dlq bulk watch 3 --json",
		Args:    operands("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			st, id, err := a.openWithID(cmd, args[0])
			if err != nil {
				return err
			}
			return a.watchBulk(cmd.Context(), st, store.BulkID(id))
		},
	}
	a.addJSONFlag(cmd)
	return cmd
}

// watchBulk runs a bulk operation until it ends, and prints its progress and result. Progress is a bar on a terminal, a
// periodic line elsewhere, or a JSON line for each change. If ctx ends first, it prints how to resume watching, and
// reapers continue the operation.
func (a *App) watchBulk(ctx context.Context, st *store.Store, id store.BulkID) error {
	b, err := st.Bulk(ctx, id)
	if err != nil && ctx.Err() != nil {
		a.writeDetached(id)
		return ctx.Err()
	}
	if err != nil {
		return bulkNotFound(id, err)
	}
	w := &bulkWatcher{app: a}
	if !a.flags.json && !b.State.Ended() {
		w.progress = a.NewProgress(bulkLabel(b), max(1, b.Matched))
	}
	ended, err := dlq.New(st).Run(ctx, id, w.update)
	if w.progress != nil {
		w.progress.Finish(err == nil && ended.State == store.BulkDone)
	}
	switch {
	case err != nil: // the operation is stored, so it survives Ctrl-C or a lost connection
		a.writeDetached(id)
		return bulkNotFound(id, err)
	case w.err != nil:
		return w.err
	}
	if !a.flags.json {
		if ended, err = st.Bulk(ctx, id); err != nil { // includes the latest failures
			return err
		}
		why := textIf(ended.Why != "", "; reason: "+human.OneLine(ended.Why, 1000))
		if _, err := fmt.Fprintf(a.Out, "bulk %d %s: %s%s\n", id, ended.State, bulkSummary(ended), why); err != nil {
			return err
		}
	}
	if !a.flags.json && ended.Refused+ended.Failed > 0 {
		a.hint("to see what was refused and why, run: coppice dlq bulk show %d", id)
	}
	return bulkExitError(ended)
}

// writeDetached prints the commands that control a bulk operation in the background.
func (a *App) writeDetached(id store.BulkID) {
	a.hint(`bulk %[1]d continues in the background if a reaper is running
  watch   coppice dlq bulk watch %[1]d
  pause   coppice dlq bulk pause %[1]d
  cancel  coppice dlq bulk cancel %[1]d`, id)
}

// bulkWatcher prints the progress of a bulk operation.
type bulkWatcher struct {
	app      *App
	progress *term.Progress // nil: none

	last  [3]int64 // done, jobs and died, as last printed
	label string   // as last printed; empty before the first update
	err   error    // write errors
}

func (w *bulkWatcher) update(b store.Bulk) {
	counts, label := [3]int64{b.Done, b.Jobs, b.Died}, bulkLabel(&b)
	changed := counts != w.last || label != w.label
	if w.progress != nil {
		if label != w.label && !b.State.Ended() {
			w.progress.SetLabel(label)
			if b.Why != "" {
				w.progress.Log(human.OneLine(b.Why, 1000))
			}
		}
		w.progress.Set(b.Matched - b.Left())
	}
	w.last, w.label = counts, label
	if w.app.flags.json && changed {
		w.err = errors.Join(w.err, w.app.WriteJSONLine(view.NewBulk(b)))
	}
}

// bulkLabel returns the label of the progress bar: the state, or "waiting". All labels have the same length.
func bulkLabel(b *dlq.Bulk) string {
	if b.Why != "" && !b.State.Ended() { // waiting for locks; the locked trees vary, so the label omits them
		return "waiting"
	}
	return fmt.Sprintf("%-7s", b.State)
}
