package dlqcmd

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

func dlqShow(a *app.App) *cobra.Command {
	var (
		stacks, argsOnly bool
		failures         int
	)
	cmd := &cobra.Command{
		Use:   "show ID",
		Short: "Show the details of a dead letter",
		Long: `Show a dead letter with its args, the reason it failed, and its failed attempts, newest first.

The exit code is 1 if the job is neither dead nor dismissed; "coppice job show" shows any job.

Fields:
  fingerprint  identifies similar errors; pass it to "coppice dlq list --fingerprint"
  dropped key  the dedup key that the job held while it was live
  kept         the dead letter is exempt from retention
  orphan       an ancestor has completed, was cancelled or no longer exists
  expires      when the queue's retention allows it to be purged

--args prints the args byte for byte, as input for "coppice dlq edit". On a terminal, invisible
characters are escaped.`,
		Example: `  coppice dlq show 4711
  coppice dlq show 4711 --failures 50 --stacks
  coppice dlq show 4711 --args > args.json`,
		Args: app.Operands("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			if argsOnly && a.Flags.JSON {
				return app.Usage(cmd, "--args and --json cannot be used together")
			}
			st, id, err := a.OpenWithID(cmd, args[0])
			if err != nil {
				return err
			}
			letter, err := dlq.New(st).Get(ctx, id)
			var dismissal []term.Field
			if errors.Is(err, dlq.ErrNotFound) {
				letter, dismissal, err = dismissedLetter(ctx, st, id, err)
			}
			if err != nil {
				return err
			}
			if argsOnly {
				if !a.Flags.Reveal && string(letter.Args) == `"`+store.Hidden+`"` { // a script would save the placeholder as the args
					return app.Usage(cmd, "queue %s is hidden; pass --reveal to show the args", human.OneLine(letter.Queue, 60))
				}
				_, err = fmt.Fprintf(a.DataOut(), "%s\n", letter.Args)
				return err
			}
			return jobcmd.WriteJob(ctx, a, st, view.NewDeadLetter(letter, failures), append(letterFields(a, letter), dismissal...),
				letter.Errors[:min(failures, len(letter.Errors))], stacks)
		},
	}
	app.BoundedInt(cmd, &failures, "failures", 5, 0, jobsql.MaxPage, "maximum number of failed attempts to show")
	cmd.Flags().BoolVar(&stacks, "stacks", false, "show the stack traces of panics")
	cmd.Flags().BoolVar(&argsOnly, "args", false, "print only the args, exactly as stored")
	a.AddJSONFlag(cmd)
	return cmd
}

// letterFields describes a dead letter: the job, whether it is an orphan, and its retention.
func letterFields(a *app.App, l *dlq.Letter) []term.Field {
	expires := human.Time(l.PurgeAt)
	switch {
	case l.PurgeAt == nil:
		expires = "never"
	case l.Pending+l.Dead > 0:
		expires += ", but not before its children are gone"
	}
	fields := jobcmd.JobFields(a, &l.JobRow, 0)
	after := func(name string) int {
		return 1 + slices.IndexFunc(fields, func(f term.Field) bool { return f[0] == name })
	}
	fields = slices.Insert(fields, after("died"), term.Field{"expires", expires})
	return slices.Insert(fields, after("parent"),
		term.Field{"orphan", app.TextIf(l.Orphan, "yes: an ancestor has ended; a retry with --dry-run shows how it can still run")})
}
