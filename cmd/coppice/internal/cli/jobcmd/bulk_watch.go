package jobcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

const waitHelp = "wait for the restored jobs and later rounds; fail unless all complete"

func bulkWatch(a *app.App) *cobra.Command {
	var wait bool
	cmd := &cobra.Command{
		Use:   "watch ID",
		Short: "Watch a bulk operation until it ends",
		Long: `Watch a bulk operation until it ends, and run it if no other process does.

On a terminal, the command draws a progress bar. Otherwise it prints a line periodically, or with
--json an object on each change. If an open transaction has locked all the remaining work, it waits
and reports the tree, the transaction and how to end it.

For a retry, the last line counts by outcome the restored jobs and those that follow from them, such
as the next rounds of their finalizers. It is provisional while any is live.
--wait waits until all have ended, or the rest are held, stalled or awaiting a signal.

Ctrl-C stops watching; any reaper continues the operation. The exit code is 1 if the operation
stopped, was cancelled, or had all its entries refused. A retry or rerun fails as its own command
does, and with --wait also unless all these jobs, or all its new trees, completed.`,
		Example: "  coppice bulk watch 3\n  coppice bulk watch 3 --wait --json",
		Args:    app.Operands("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := app.ParseID(cmd, args[0])
			if err != nil {
				return err
			}
			st, err := a.OpenAll(cmd.Context())
			if err != nil {
				return err
			}
			return watchBulk(cmd.Context(), a, st, dlqtype.BulkID(id), wait)
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, waitHelp)
	a.AddJSONFlag(cmd)
	return cmd
}

// watchBulk runs a bulk operation until it ends, and prints its progress and result. Progress is a bar on a terminal, a
// periodic line elsewhere, or a JSON line for each change. If ctx ends first, it prints how to resume watching, and
// reapers continue the operation.
func watchBulk(ctx context.Context, a *app.App, st *store.Store, id dlqtype.BulkID, wait bool) error {
	b, err := a.ReadBulk(ctx, st, id)
	if err != nil && ctx.Err() != nil {
		writeDetached(a, id)
		return ctx.Err()
	}
	if err != nil {
		return bulkNotFound(id, err)
	}
	w := &bulkWatcher{app: a, filter: b.Filter, live: b.Live, rerun: b.Rerun}
	if !a.Flags.JSON && !b.State.Ended() {
		w.progress = a.NewProgress(bulkLabel(b), max(1, b.Matched))
	}
	ended, err := bulk.Run(ctx, pgdb.Of(st), id, w.update)
	if w.progress != nil {
		w.progress.Finish(err == nil && ended.State == dlq.BulkDone)
	}
	switch {
	case err != nil: // the operation is stored, so it survives Ctrl-C or a lost connection
		writeDetached(a, id)
		return bulkNotFound(id, err)
	case w.err != nil:
		return w.err
	}
	if a.Flags.JSON {
		if ended, err = bulkOutcomes(ctx, st, ended, wait, w.writeJSON); err != nil {
			return err
		}
		w.writeJSON(*ended)
		return errors.Join(w.err, bulkExitError(a, ended))
	}
	if ended, err = bulk.Get(ctx, pgdb.Of(st), id); err != nil { // includes the latest failures
		return err
	}
	return writeEndedBulk(ctx, a, st, withCurrentOutcomes(ctx, st, ended), wait)
}

// writeEndedBulk prints the result of an operation and, for a retry, its outcomes.
func writeEndedBulk(ctx context.Context, a *app.App, st *store.Store, b *bulk.Bulk, wait bool) error {
	why := app.TextIf(b.Why != "", "; reason: "+human.OneLine(b.Why, 1000))
	_, err := fmt.Fprintf(a.Out, "bulk %d %s: %s%s\n", b.ID, b.State, bulkSummary(b), why)
	if err != nil {
		return err
	}
	if b.Refused+b.Failed > 0 {
		a.Hint("to see what was refused and why, run: coppice bulk show %d", b.ID)
	}
	if b.Rerun != nil && b.Trees > 0 {
		if wait {
			if b, err = bulk.WaitOutcomes(ctx, pgdb.Of(st), b.ID, nil); err != nil {
				return err
			}
		}
		fmt.Fprintf(a.Out, "outcomes: %s\n", describeRerunOutcomes(b.Rerun))
		if b.Rerun.Outcomes.Live > 0 {
			a.Hint("for the final outcomes, run: coppice bulk watch %d --wait", b.ID)
		}
	}
	if b.Kind != dlq.BulkRetry || b.Jobs == 0 {
		return bulkExitError(a, b)
	}
	if wait {
		if b.Outcomes == nil || !b.Outcomes.Final {
			a.Hint("waiting for the restored jobs to end, and for the finalizers above them; Ctrl-C stops waiting")
		}
		if b, err = bulk.WaitOutcomes(ctx, pgdb.Of(st), b.ID, nil); err != nil {
			return err
		}
	}
	o, text := b.Outcomes, "not counted; the figures above are provisional"
	if o != nil {
		text = describeOutcomes(o)
	}
	if _, err := fmt.Fprintf(a.Out, "outcomes: %s\n", text); err != nil {
		return err
	}
	if o != nil && o.Held > 0 {
		a.Hint(`held jobs do not run until they are released; see "coppice tree list --held" and "coppice job list --held"`)
	}
	if o != nil && o.Stalled > 0 {
		a.Hint(`stalled finalizers wait for their dead children; see "coppice tree list --stalled"`)
	}
	if o != nil && o.Awaiting > 0 {
		a.Hint(`to answer the signals, see "coppice signal list"; for unmet needs, see "coppice status"`)
	}
	if o != nil && o.Live == 0 && !o.Final {
		a.Hint(`finalizers above the restored jobs have yet to run, and may add jobs; see "coppice tree list"`)
	}
	if !wait && (o == nil || o.Live > o.Held+o.Stalled+o.Awaiting) {
		a.Hint("for the final outcomes, run: coppice bulk watch %d --wait", b.ID)
	}
	return bulkExitError(a, b)
}

// bulkOutcomes returns an ended operation with its current outcomes or, if wait is set, its last ones.
func bulkOutcomes(ctx context.Context, st *store.Store, b *bulk.Bulk, wait bool, progress func(bulk.Bulk)) (*bulk.Bulk, error) {
	if wait {
		return bulk.WaitOutcomes(ctx, pgdb.Of(st), b.ID, progress)
	}
	return withCurrentOutcomes(ctx, st, b), nil
}

// outcomesTimeout bounds a count that the user has not asked to wait for.
const outcomesTimeout = 2 * time.Second

// withCurrentOutcomes recounts the outcomes of a retry. If that fails or takes long, a reaper's last count serves.
func withCurrentOutcomes(ctx context.Context, st *store.Store, b *bulk.Bulk) *bulk.Bulk {
	if b.Kind != dlq.BulkRetry || b.Outcomes != nil && b.Outcomes.Final {
		return b
	}
	ctx, cancel := context.WithTimeout(ctx, outcomesTimeout)
	defer cancel()
	if current, err := bulk.CountOutcomes(ctx, pgdb.Of(st), b.ID); err == nil {
		b.Outcomes = current.Outcomes
	}
	return b
}

// writeDetached prints the commands that control a bulk operation in the background.
func writeDetached(a *app.App, id dlqtype.BulkID) {
	a.Hint(`bulk %[1]d continues in the background if a reaper is running
  watch   coppice bulk watch %[1]d
  pause   coppice bulk pause %[1]d
  cancel  coppice bulk cancel %[1]d`, id)
}

// bulkWatcher prints the progress of a bulk operation.
type bulkWatcher struct {
	filter   *deadletter.DeadFilter // as it may be printed
	live     *dlqtype.JobBulk       // likewise
	rerun    *dlqtype.RerunBulk     // likewise
	app      *app.App
	progress *term.Progress // nil: none

	label string // as last shown; empty before the first update
	last  string // the state and counts of the last JSON line
	err   error  // write errors
}

func (w *bulkWatcher) update(b bulk.Bulk) {
	label := bulkLabel(&b)
	if w.progress != nil {
		if label != w.label && !b.State.Ended() {
			w.progress.SetLabel(label)
			if b.Why != "" {
				w.progress.Log(human.OneLine(b.Why, 1000))
			}
		}
		w.progress.Set(b.Matched - b.Left())
	}
	if w.label = label; w.app.Flags.JSON && !b.State.Ended() { // the last line follows the count of the outcomes
		w.writeJSON(b)
	}
}

// writeJSON prints a line if the operation has changed.
func (w *bulkWatcher) writeJSON(b bulk.Bulk) {
	state := fmt.Sprint(bulkLabel(&b), b.Done, b.Jobs, b.Died, b.State.Ended() && b.Err() != nil)
	if b.Outcomes != nil {
		state += describeOutcomes(b.Outcomes)
	}
	if b.Rerun != nil {
		state += describeRerunOutcomes(b.Rerun)
	}
	if state != w.last {
		if b.Rerun != nil {
			w.rerun.Outcomes = b.Rerun.Outcomes
		}
		b.Filter, b.Live, b.Rerun = w.filter, w.live, w.rerun
		w.last, w.err = state, errors.Join(w.err, w.app.WriteJSONLine(view.NewBulk(b)))
	}
}

// bulkLabel returns the label of the progress bar: the state, or "waiting". All labels have the same length.
func bulkLabel(b *bulk.Bulk) string {
	if b.Why != "" && !b.State.Ended() { // waiting for locks; the locked trees vary, so the label omits them
		return "waiting"
	}
	return fmt.Sprintf("%-7s", b.State)
}
