package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

func (a *App) queuePause(g *globals) *cobra.Command {
	return a.queueSwitch(g, true, &cobra.Command{
		Use:   "pause QUEUE",
		Short: "Pause a queue",
		Long: `Stop all workers from starting jobs in a queue until it is resumed.

Running jobs finish, and inserts continue. Jobs that were claimed but not started return to the
queue without using an attempt. The action is recorded in the audit log.`,
		Example: `  coppice queue pause mail --why "the mail server is down"`,
	}, (*store.Store).PauseQueue)
}

func (a *App) queueResume(g *globals) *cobra.Command {
	return a.queueSwitch(g, false, &cobra.Command{
		Use:     "resume QUEUE",
		Short:   "Resume a paused queue",
		Long:    `Resume a paused queue, so that workers claim its jobs again immediately.`,
		Example: `  coppice queue resume mail`,
	}, (*store.Store).ResumeQueue)
}

// queueSwitch completes a command that sets whether a queue is paused.
func (a *App) queueSwitch(g *globals, pause bool, cmd *cobra.Command,
	change func(*store.Store, context.Context, string, store.By) (bool, error),
) *cobra.Command {
	var asJSON, yes bool
	var by store.By
	cmd.Args = operands("QUEUE")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		db, st, err := a.open(cmd.Context(), g)
		if err != nil {
			return err
		}
		defer db.close(cmd.Context())
		answer := view.QueuePause{Queue: args[0], Paused: pause}
		if answer.Ready, answer.Running, err = a.confirmQueue(cmd, st, yes, args[0]); err != nil {
			return err
		}
		if answer.Changed, err = change(st, cmd.Context(), args[0], by); err != nil {
			return err
		}
		if asJSON {
			return a.writeJSON(answer)
		}
		done, already := "resumed", "was not paused"
		if pause {
			done, already = "paused", "was already paused"
		}
		if !answer.Changed {
			done = already
		}
		_, err = fmt.Fprintf(a.Out, "queue %s %s; %s ready, %s running\n",
			oneLine(args[0], 60), done, count(answer.Ready), count(answer.Running))
		return err
	}
	yesFlag(cmd, &yes)
	byFlags(cmd, &by)
	jsonFlag(cmd, &asJSON)
	return cmd
}

// confirmQueue says what is in a queue that is about to be changed, and returns it. On a terminal it asks
// first: where nobody can be asked the change is made, for it can be undone.
func (a *App) confirmQueue(cmd *cobra.Command, st *store.Store, yes bool, name string) (ready, running int64, err error) {
	q, err := a.lookUp(cmd, st, name)
	if err != nil {
		return 0, 0, err
	}
	return q.Ready, q.Running, a.confirm(cmd, yes || !a.InTerminal,
		fmt.Sprintf("%s queue %s: %s ready, %s running.", cmd.Name(), oneLine(name, 60), count(q.Ready), count(q.Running)))
}

// lookUp reads what is in a queue that a command is about, and says if nobody has heard of it: one may be set up before its first job, or
// the name is mistyped, and another goes without what was meant for it.
func (a *App) lookUp(cmd *cobra.Command, st *store.Store, name string) (store.QueueRow, error) {
	queues, err := st.Queues(cmd.Context(), store.QueueFilter{Name: name})
	if err != nil {
		return store.QueueRow{}, err
	}
	if len(queues) == 0 {
		similar, _ := st.LookUpNames(cmd.Context(), store.QueueName, []string{name}) // a hint must not fail the command
		hint := cmp.Or(nameHint(cmd, store.QueueName, name, similar.Known), `; see "coppice queue list" for existing queues`)
		fmt.Fprintf(a.Err, "queue %s is new: it has had no jobs and has no workers%s\n", oneLine(name, 60), hint)
		return store.QueueRow{}, nil
	}
	return queues[0], nil
}
