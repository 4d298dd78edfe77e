package queuecmd

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func queueRetention(a *app.App) *cobra.Command {
	var settings app.Fields
	cmd := &cobra.Command{
		Use:   "retention QUEUE",
		Short: "Show or set a queue's retention",
		Long: `Show or set how long a queue keeps dead letters and finished jobs.

Reapers apply a change from their next pass. Dead letters are kept forever unless --dead is set.
--history does not apply to jobs with their own retention. Durations are written as 90d, 36h, 6min
or "30 days". For --dead-floor and --history, "forever" means the maximum of ten years.

With --archive required, only a reaper that has an archive (--archive-dir) purges dead letters.

If a change would purge existing dead letters or shorten --history, the command counts what it
deletes, and asks for confirmation.

The history of a tree is kept while the tree is live or has a dead letter. A finalizer that waited
only for purged dead letters runs without them, and sees how many were removed. It is cancelled
instead if it has on_missing: cancel, or if a purged job waited for a signal and the finalizer does
not tolerate its loss.`,
		Example: `  coppice queue retention mail
  coppice queue retention mail --dead 90d --dead-floor 30d --why "the auditors want a month"
  coppice queue retention mail --dead 30d --archive required
  coppice queue retention mail --history none`,
		Args: app.Operands("QUEUE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			values, err := retentionValues(cmd, settings)
			if err != nil {
				return err
			}
			err = runRetention(a, cmd, args[0], values)
			if floor, ok := errors.AsType[*dlqtype.FloorError](err); ok {
				return fmt.Errorf("queue %q must keep dead letters for at least %s; %s is below that floor (see --dead-floor)",
					args[0], human.Retention(floor.Floor), human.Retention(floor.Keep))
			}
			return err
		},
	}
	settings = app.AddFields(cmd, "", ops.RetentionFields())
	cmd.Flags().Bool("dry-run", false, "show the new settings and what they purge, without changing anything")
	a.AddChangeFlags(cmd)
	app.UsualFlags(cmd, "dead", "history", "archive", "dry-run")
	return cmd
}

// retentionValues returns the settings that the flags give, checked without a database.
func retentionValues(cmd *cobra.Command, settings app.Fields) (ops.Values, error) {
	values := settings.Values()
	for _, name := range []string{"dead-floor", "history"} {
		if values[name] == nil {
			continue
		}
		if _, forever, _ := input.Retention(values[name][len(values[name])-1]); forever {
			app.Warn(cmd, "--%s forever means the maximum, %s", name, human.Retention(tree.MaxDuration))
		}
	}
	_, err := ops.ParseRetention("", values, storetype.Retention{})
	if floor, ok := errors.AsType[*dlqtype.FloorError](err); ok {
		return nil, app.Usage(cmd, "--dead: %s is less than the floor, %s", human.Retention(floor.Keep), human.Retention(floor.Floor))
	}
	if field, ok := errors.AsType[*input.FieldError](err); ok && errors.Is(err, ops.ErrTooShort) {
		return nil, app.Usage(cmd, "--%v; %s", err, map[string]string{
			"dead":       "to keep dead letters forever, use --dead forever",
			"dead-floor": "to remove the floor, use --dead-floor none",
			"history":    "to keep no history, use --history none",
		}[field.Field])
	}
	return values, app.AsUsage(cmd, err)
}

// runRetention stores the settings, if there are any, and prints all. It prompts if reapers would then delete existing rows.
func runRetention(a *app.App, cmd *cobra.Command, name string, values ops.Values) error {
	s, err := a.SessionOfAll(cmd)
	if err != nil {
		return err
	}
	queue, err := lookUpQueue(a, cmd, s, name)
	if err != nil {
		return err
	}
	p, err := s.PlanRetention(cmd.Context(), name, values)
	if err != nil {
		return err
	}
	if p.PurgesDead || p.ShortensHistory && (queue.Name != "" || p.Deletes()) {
		var expiry view.Expiry
		if p.PurgesDead {
			expiry = p.Result.Expiry
		}
		if err := a.ConfirmPurge(cmd, s, strings.Join(p.Result.Deletes, ", and "), expiry); err != nil {
			return err
		}
		a.Bind(p)
	}
	switch err := p.Apply(cmd.Context()); {
	case err != nil:
		return err
	case a.Flags.JSON && len(values) == 0 && !s.DryRun:
		return a.WriteJSON(p.Result.Retention)
	case a.Flags.JSON:
		return a.WriteJSON(p.Result)
	case s.DryRun:
		defer a.Hint("no changes made")
	}
	return a.WriteFields(retentionFields(name, p.Settings)...)
}

func retentionFields(queue string, r storetype.Retention) []term.Field {
	dead, floor, history := "forever", "none", human.Retention(tree.DefaultHistoryRetention)+" (default)"
	if r.Dead != nil {
		dead = human.Retention(*r.Dead)
	}
	if r.DeadFloor != nil {
		floor = human.Retention(*r.DeadFloor)
		if r.Dead != nil && *r.Dead < *r.DeadFloor {
			dead = floor + " (raised to the floor)"
		}
	}
	if r.History != nil {
		history = formatRetention(*r.History)
	}
	if r.Archive {
		dead += "; archived before a purge"
	}
	return []term.Field{{"queue", human.OneLine(queue, 60)}, {"dead letters", dead}, {"floor", floor}, {"history", history}}
}
