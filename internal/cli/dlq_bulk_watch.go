package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

func (a *App) bulkWatch(g *globals) *cobra.Command {
	var asJSON bool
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
			id, err := parseBulkID(cmd, args[0])
			if err != nil {
				return err
			}
			db, st, err := a.open(cmd.Context(), g)
			if err != nil {
				return err
			}
			defer db.close(cmd.Context())
			return a.followBulk(cmd.Context(), st, id, asJSON)
		},
	}
	jsonFlag(cmd, &asJSON)
	return cmd
}

// followBulk carries a bulk operation on and shows how far it is, until it ends: a bar on a terminal, a line
// now and then elsewhere, or an object in a line of JSON whenever it moved. It writes what came of it, and
// returns whether it is done, as [bulkCame] says. When ctx ends it says how to come
// back, and the operation goes on without it.
func (a *App) followBulk(ctx context.Context, st *store.Store, id store.BulkID, asJSON bool) error {
	b, err := st.Bulk(ctx, id)
	if err != nil && ctx.Err() != nil {
		a.detached(id)
		return ctx.Err()
	}
	if err != nil {
		return noBulk(id, err)
	}
	f := &follower{app: a, asJSON: asJSON}
	if !asJSON && !b.State.Ended() {
		f.meter = a.newMeter(bulkWords(b), max(1, b.Matched))
	}
	ended, err := dlq.New(st).Run(ctx, id, f.see)
	if f.meter != nil {
		f.meter.end(err == nil && ended.State == store.BulkDone)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		a.detached(id)
		return ctx.Err()
	case err != nil: // the database has gone away, say; the operation is in it
		a.detached(id)
		return noBulk(id, err)
	case f.failed != nil:
		return f.failed
	}
	if !asJSON {
		if ended, err = st.Bulk(ctx, id); err != nil { // with what died again just now
			return err
		}
		why := ""
		if ended.Why != "" {
			why = "; reason: " + oneLine(ended.Why, 1000)
		}
		if _, err := fmt.Fprintf(a.Out, "bulk %d %s: %s%s\n", id, ended.State, bulkSum(ended), why); err != nil {
			return err
		}
	}
	if !asJSON && ended.Refused+ended.Failed > 0 {
		fmt.Fprintln(a.Err, a.retarget(fmt.Sprintf("to see what was refused and why, run: coppice dlq bulk show %d", id)))
	}
	return bulkCame(ended)
}

// detached says that a bulk operation goes on, and how to come back to it.
func (a *App) detached(id store.BulkID) {
	fmt.Fprint(a.Err, a.retarget(fmt.Sprintf(`bulk %[1]d continues in the background if a reaper is running
  watch   coppice dlq bulk watch %[1]d
  pause   coppice dlq bulk pause %[1]d
  cancel  coppice dlq bulk cancel %[1]d
`, id)))
}

// follower shows what one sees of a bulk operation.
type follower struct {
	app    *App
	asJSON bool
	meter  *meter // nil: none

	last   [3]int64 // done, jobs and died, as they were shown
	words  string   // as they were shown; empty: nothing was
	failed error    // of writing
}

func (f *follower) see(b store.Bulk) {
	now, words := [3]int64{b.Done, b.Jobs, b.Died}, bulkWords(&b)
	moved := now != f.last || words != f.words
	if f.meter != nil {
		if words != f.words && !b.State.Ended() {
			f.meter.say(words)
			if b.Why != "" {
				f.meter.note(oneLine(b.Why, 1000))
			}
		}
		f.meter.set(b.Matched - b.Left())
	}
	f.last, f.words = now, words
	if f.asJSON && moved {
		f.failed = errors.Join(f.failed, f.app.writeJSONLine(view.NewBulk(&b)))
	}
}

// bulkWords says in front of a bar what an operation does, its state or that it waits: all of one length.
func bulkWords(b *dlq.Bulk) string {
	if b.Why != "" && !b.State.Ended() { // for locks: for which trees changes while it waits
		return "waiting"
	}
	return fmt.Sprintf("%-7s", b.State)
}
