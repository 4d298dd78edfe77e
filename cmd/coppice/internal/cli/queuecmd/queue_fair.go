package queuecmd

import (
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/store"
)

func queueFair(a *app.App) *cobra.Command {
	var off bool
	cmd := &cobra.Command{
		Use:   "fair QUEUE",
		Short: "Divide a queue's slots among trees or tenants",
		Long: `Divide each worker's slots among the shares of a queue, so that no backlog delays the others.

A share is a set of jobs that gets its own part of the slots. The jobs that one bulk retry restored
form a share. Other jobs are divided by their share key (--share) or, without a key, by their tree.
All remaining jobs form one share.

Priorities still come first, and a share that is alone gets every slot. The setting also applies to
jobs that are already queued, and interrupts no running job.

The command builds or drops an index while work continues. It needs the role that runs the
migrations, and waits for older transactions. If it is interrupted, run it again. The action is
recorded in the audit log.`,
		Example: `  coppice queue fair imports
  coppice queue fair imports --off`,
		Args: app.Operands("QUEUE"),
		RunE: a.WithAll(func(cmd *cobra.Command, s *ops.Session, args []string) error {
			q, err := lookUpQueue(a, cmd, s, args[0])
			if err != nil {
				return err
			}
			verb, done, already := "build", "is now fair", "was already fair"
			if off {
				verb, done, already = "drop", "is no longer fair", "was not fair"
			}
			if q.Fair == off {
				change := verb + " the index that makes queue " + human.OneLine(args[0], 60) + " fair. This waits for older transactions."
				if err := a.ConfirmReversible(cmd, change); err != nil {
					return err
				}
			}
			changed, err := s.Set(cmd.Context(), func(st *store.Store) (bool, error) {
				return st.SetQueueFair(cmd.Context(), args[0], !off, a.Flags.By)
			})
			if err != nil {
				return err
			}
			if !changed {
				done = already
			}
			return a.WriteResult(view.QueueFair{Queue: args[0], Fair: !off, Changed: changed}, "queue %s %s", human.OneLine(args[0], 60), done)
		}),
	}
	cmd.Flags().BoolVar(&off, "off", false, "start the oldest jobs first again")
	a.AddChangeFlags(cmd)
	return cmd
}

func queueShares(a *app.App) *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:   "shares QUEUE",
		Short: "Show who is using a queue",
		Long: `Count a queue's jobs by share: a bulk retry, a share key, a tree, or all standalone jobs.

The queue need not be fair. The shares with the most running jobs come first.

Columns:
  KIND     the kind of one of the share's jobs
  RUNNING  claimed jobs
  READY    jobs that wait for a slot, a group or a limit; "+" marks a lower bound
  OLDEST   longest wait of a ready job`,
		Example: `  coppice queue shares imports`,
		Args:    app.Operands("QUEUE"),
		RunE: a.WithAll(func(cmd *cobra.Command, s *ops.Session, args []string) error {
			q, err := s.Shares(cmd.Context(), args[0], limit)
			switch {
			case err != nil:
				return err
			case a.Flags.JSON:
				return a.WriteJSON(view.NewQueueShares(args[0], q))
			case len(q.Shares) == 0:
				a.Hint("no running or ready jobs found in queue %s", human.OneLine(args[0], 60))
				_, err = lookUpQueue(a, cmd, s, args[0])
				return err
			}
			return writeShares(a, args[0], q)
		}),
	}
	app.AddLimitFlag(cmd, &limit, 20)
	a.AddJSONFlag(cmd)
	return cmd
}

func writeShares(a *app.App, queue string, q queues.QueueShares) error {
	t := term.NewTable("share~", "kind~", "running>", "ready>", "oldest>")
	for _, r := range q.Shares {
		oldest := "-"
		if r.Ready > 0 {
			oldest = human.Duration(r.OldestReady)
		}
		t.AddRow(human.OneLine(r.Name(), 80), human.OneLine(r.Kind, 40), human.Count(r.Running),
			human.Count(r.Ready)+app.TextIf(r.AtLeast, "+"), oldest)
	}
	err := a.WriteTable(t)
	if q.Total > len(q.Shares) {
		a.Hint("showing %d of %s%s", len(q.Shares), app.TextIf(q.AtLeast, "at least "), human.Plural(q.Total, "share"))
	}
	if q.AtLeast {
		a.Hint("only part of the backlog was read, so shares without running jobs may be missing")
	}
	if !q.Fair && q.Total > 1 {
		a.Hint("the oldest jobs start first; to divide the slots among these shares: coppice queue fair %s", shell.Quote(queue))
	}
	return err
}
