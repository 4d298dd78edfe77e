package queuecmd

import (
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/validate"
)

func queuePause(a *app.App) *cobra.Command {
	return queuePauseCommand(a, true, &cobra.Command{
		Use:   "pause QUEUE",
		Short: "Pause a queue",
		Long: `Stop all workers from starting jobs in a queue until it is resumed.

Running jobs finish, and inserts continue. Jobs that were claimed but not started return to the
queue without using an attempt. The action is recorded in the audit log.`,
		Example: `  coppice queue pause mail --why "the mail server is down"`,
	})
}

func queueResume(a *app.App) *cobra.Command {
	return queuePauseCommand(a, false, &cobra.Command{
		Use:   "resume QUEUE",
		Short: "Resume a paused queue",
		Long: `Resume a paused queue, so that workers claim its jobs again immediately.

It warns first if a step of a schedule would then run on outdated work.`,
		Example: `  coppice queue resume mail`,
	})
}

// queuePauseCommand adds the flags and the run function to "queue pause" or "queue resume".
func queuePauseCommand(a *app.App, pause bool, cmd *cobra.Command) *cobra.Command {
	cmd.Args = app.Operands("QUEUE")
	cmd.RunE = a.WithAll(func(cmd *cobra.Command, s *ops.Session, args []string) (err error) {
		result := view.QueuePause{Queue: args[0], Paused: pause}
		if !pause && validate.Queue(args[0]) == nil { // confirmQueue reports an invalid name
			if result.Lifts, err = s.QueuePauses(cmd.Context(), args[0]); err != nil {
				return err
			}
			a.WriteLifts("pause", result.Lifts)
		}
		if len(result.Lifts) > 0 {
			if result.Findings, err = s.ResumeFindings(cmd.Context(), args[0]); err != nil {
				return err
			}
			a.WarnOfFindings(result.Findings)
		}
		if s.DryRun {
			q, err := lookUpQueue(a, cmd, s, args[0])
			if err != nil {
				return err
			}
			result.Changed = pause != (q.PausedAt != nil)
			result.Ready = q.Ready
			result.Running = q.Running
			return a.WriteResult(result, "%s queue %s: %s ready, %s running; no changes made",
				cmd.Name(), human.OneLine(args[0], 60), human.Count(q.Ready), human.Count(q.Running))
		}
		if result.Ready, result.Running, err = confirmQueue(a, cmd, s, args[0]); err != nil {
			return err
		}
		if result.Changed, err = s.SetPaused(cmd.Context(), args[0], pause, a.Flags.By); err != nil {
			return err
		}
		done, already := "resumed", "was not paused"
		if pause {
			done, already = "paused", "was already paused"
		}
		if !result.Changed {
			done = already
		}
		return a.WriteResult(result, "queue %s %s; %s ready, %s running",
			human.OneLine(args[0], 60), done, human.Count(result.Ready), human.Count(result.Running))
	})
	cmd.Flags().Bool("dry-run", false, "count the jobs of the queue without changing anything")
	a.AddChangeFlags(cmd)
	return cmd
}
