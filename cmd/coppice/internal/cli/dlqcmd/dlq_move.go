package dlqcmd

import (
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

func dlqMove(a *app.App) *cobra.Command {
	var edit ops.Edit
	cmd := &cobra.Command{
		Use:   "move [ID ...]",
		Short: "Move dead letters to another queue or kind",
		Long: `Move dead letters to another queue or kind, selected by ID or by filter.

The command prints a diff. If one of the dead letters cannot be moved, none is. They stay dead
unless you pass --retry. For live jobs, see "coppice job move".`,
		Example: "  coppice dlq move --kind mail.v1 --to-kind mail.send --retry\n  coppice dlq move 4711 --to-queue mail --dry-run",
	}
	jobcmd.AddMoveFlags(cmd, &edit.Common.Move, true)
	readRetry := addEditRetryFlags(a, cmd)
	a.AddChangeFlags(cmd)
	selection := addEditTargetFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if edit.Retry, err = readRetry(); err == nil {
			err = jobcmd.CheckMoveFlags(cmd, edit.Common.Move)
		}
		if err != nil {
			return err
		}
		return runEdit(a, cmd, args, selection, edit)
	}
	app.UsualFlags(cmd, "to-queue", "to-kind", "where", "retry", "dry-run")
	return cmd
}

// addEditRetryFlags adds --dry-run, and --retry with its options. read returns those, or nil without --retry.
func addEditRetryFlags(a *app.App, cmd *cobra.Command) (read func() (*deadletter.RestoreOptions, error)) {
	var o deadletter.RestoreOptions
	flags := cmd.Flags()
	retry := flags.Bool("retry", false, "retry the dead letters after editing them")
	a.AddStrictFlag(cmd)
	options := append(addRestoreFlags(flags, &o), "strict")
	app.GroupFlags(flags, app.RetryGroup, "retry", "strict")
	flags.Bool("dry-run", false, "show the diff without changing anything")
	return func() (*deadletter.RestoreOptions, error) {
		if *retry {
			o.Strict = a.Flags.Strict
			return &o, nil
		}
		for _, name := range options {
			if flags.Changed(name) {
				return nil, app.Usage(cmd, "--%s requires --retry", name)
			}
		}
		return nil, nil
	}
}
