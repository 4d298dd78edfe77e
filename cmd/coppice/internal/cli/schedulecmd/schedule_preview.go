package schedulecmd

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/store"
)

func schedulePreview(a *app.App) *cobra.Command {
	var zone, after string
	var count int
	cmd := &cobra.Command{
		Use:   "preview EXPR",
		Short: "Check a cron expression and show its next ticks",
		Long: `Check a cron expression and show its next ticks, without a database.

Forms:
  30 2 * * MON-FRI   minute, hour, day of month, month, day of week (Sunday is 0 or 7)
  */10 * * * * *     the same, with the second first
  @daily             also @hourly, @weekly, @monthly and @yearly
  @every 90m         an interval, counted from 1970-01-01 00:00 UTC
  @manual            no ticks: the schedule runs only when it is triggered

When the clock skips forward, the ticks in the gap become one tick at its end. When it goes back,
a fixed time of day fires once, and a time with *, a range or a step fires in both passes.

An expression that never fires, or would not do what it appears to say, is a usage error.`,
		Example: `  coppice schedule preview "30 2 * * *" --zone Europe/Berlin --after 2027-03-27
  coppice schedule preview "@every 90m" --count 3 --json`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				return app.Usage(cmd, `unexpected argument %q; put the expression in quotes, as in "30 2 * * *"`, args[1])
			}
			return app.Operands("EXPR")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := cron.Parse(args[0], zone)
			if err != nil {
				return app.Usage(cmd, "%v", err)
			}
			from, err := input.TimeIn(after, s.Location(), time.Now(), false)
			if err != nil {
				return app.Usage(cmd, "--after: %v", err)
			}
			ticks := view.NewTicks(s, from, count)
			defer writeNotes(a, ticks.Notes)
			if a.Flags.JSON {
				return a.WriteJSON(view.Ticks{Ticks: ticks.Ticks})
			}
			return a.WriteLines(view.List(ticks.Ticks, formatTick))
		},
	}
	cmd.Flags().StringVar(&zone, "zone", "", "time zone, e.g. Europe/Berlin (default UTC)")
	cmd.Flags().StringVar(&after, "after", "now", "time to start after; in --zone unless it has an offset")
	app.BoundedInt(cmd, &count, "count", 10, 1, store.MaxPage, "number of ticks")
	a.AddJSONFlag(cmd)
	return cmd
}

// formatTick writes a tick in its own zone, so that it can be compared with the expression. Flags accept the form.
func formatTick(at time.Time) string { return at.Format("Mon 2006-01-02 15:04:05 -07:00") }

func writeNotes(a *app.App, notes []string) {
	for _, note := range notes {
		fmt.Fprintln(a.Err, "note:", note)
	}
}
