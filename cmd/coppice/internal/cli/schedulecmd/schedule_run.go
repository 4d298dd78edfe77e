package schedulecmd

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

func scheduleRun(a *app.App) *cobra.Command {
	var once bool
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run schedules until interrupted",
		Long: `Insert the jobs of due ticks, triggers and backfills until interrupted.

Any number of schedulers can run at once, and each tick is handled exactly once. The command only
inserts jobs, so you also need a worker. It skips schedules that are declared in code, because their
own programs handle them.`,
		Example: "  coppice schedule run\n  coppice schedule run --once --json",
		Args:    app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.Flags.JSON && !once {
				return app.Usage(cmd, "--json requires --once")
			}
			st, err := a.OpenAll(cmd.Context())
			if err == nil {
				err = checkHome(a)
			}
			if err != nil {
				return err
			}
			if !once {
				fmt.Fprintln(a.Err, "running schedules; press Ctrl-C to stop")
				return loggingScheduler(a, st).Run(cmd.Context())
			}
			started, err := RunDueSchedules(cmd.Context(), a, st)
			if err != nil {
				return err
			}
			return a.WriteResult(view.SchedulePass{Started: started}, "%s started", human.Plural(started, "run"))
		},
	}
	cmd.Flags().BoolVar(&once, "once", false, "handle what is due now, and exit")
	a.AddJSONFlag(cmd)
	return cmd
}

func loggingScheduler(a *app.App, st *store.Store) *schedule.Scheduler {
	return schedule.ForStore(st, slog.New(slog.NewTextHandler(a.Err, nil)))
}

// RunDueSchedules handles the ticks that are due. A schedule that fails does not stop the others.
func RunDueSchedules(ctx context.Context, a *app.App, st *store.Store) (started int, err error) {
	if started, err = loggingScheduler(a, st).RunDue(ctx); err != nil && started > 0 {
		err = fmt.Errorf("%s started, but: %w", human.Plural(started, "run"), err)
	}
	return started, err
}
