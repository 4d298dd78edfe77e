// Package schedulecmd implements the schedule command.
package schedulecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

// Command returns "coppice schedule".
func Command(a *app.App) *cobra.Command {
	return app.Group("schedule",
		"Manage recurring jobs",
		`Manage schedules, which insert a job or a tree at the ticks of a cron expression.

A program declares schedules in its code (package engine/schedule), and runs their ticks itself.
Schedules that are created here run in any such program, or in "coppice schedule run".`,
		`  coppice schedule create nightly --cron "30 2 * * *" --zone Europe/Berlin --kind import
  coppice schedule list
  coppice schedule show nightly`,
		scheduleList(a),
		scheduleShow(a),
		schedulePeriods(a),
		scheduleCreate(a),
		scheduleUpdate(a),
		scheduleDelete(a),
		schedulePause(a),
		scheduleResume(a),
		scheduleTrigger(a),
		scheduleBackfill(a),
		scheduleGiveUp(a),
		scheduleWaive(a),
		schedulePreview(a),
		scheduleRun(a),
	)
}

// scheduleTarget is a stored schedule that a command reads or changes.
type scheduleTarget struct {
	schedule.Schedule

	store     *store.Store
	scheduler *schedule.Scheduler
}

// withHome returns the RunE of a command that starts by opening the node that has the schedules.
func withHome(a *app.App, run func(*cobra.Command, *store.Store, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		st, err := openHome(cmd.Context(), a)
		if err != nil {
			return err
		}
		return run(cmd, st, args)
	}
}

func openHome(ctx context.Context, a *app.App) (*store.Store, error) {
	st, err := a.OpenNode(ctx, cluster.Home)
	if err != nil {
		return nil, err
	}
	return st, checkHome(a)
}

func checkHome(a *app.App) error {
	if a.DB.Node.Number != 0 && !a.DB.Node.Home {
		return errors.New("the schedules of a cluster are on its home node: omit --node")
	}
	return nil
}

// withSchedule returns the RunE of a command whose argument names a schedule.
func withSchedule(a *app.App, run func(cmd *cobra.Command, target scheduleTarget) error) func(*cobra.Command, []string) error {
	return withHome(a, func(cmd *cobra.Command, st *store.Store, args []string) (err error) {
		target := scheduleTarget{store: st, scheduler: schedule.ForStore(st, nil)}
		target.Schedule, err = target.scheduler.Get(cmd.Context(), args[0])
		if errors.Is(err, schedule.ErrNotFound) {
			all, _, _ := target.scheduler.List(cmd.Context(), schedule.ListOptions{Limit: store.MaxPage}) // only for the hint
			if similar := input.Nearest(args[0], view.List(all, func(s schedule.Schedule) string { return s.Name })); similar != "" {
				return fmt.Errorf("%w; did you mean %q?", err, similar)
			}
			return fmt.Errorf("%w; see coppice schedule list", err)
		}
		if err == nil {
			err = run(cmd, target)
		}
		return scheduleUsage(cmd, err)
	})
}

// scheduleUsage turns an error about a schedule's settings into a usage error.
func scheduleUsage(cmd *cobra.Command, err error) error {
	if field, ok := errors.AsType[*input.FieldError](err); ok {
		return app.Usage(cmd, "--%v", field)
	}
	if errors.Is(err, schedule.ErrInvalid) {
		return app.Usage(cmd, "%s", app.Unprefixed(err))
	}
	return err
}

func scheduleState(a *app.App, s view.Schedule) string {
	switch {
	case s.Error != "":
		return a.Paint(term.Red, s.State+" (failing)")
	case s.Overdue:
		return a.Paint(term.Red, s.State+" (overdue)")
	case s.Blocked != nil:
		return a.Paint(term.Red, s.State+" (blocked)")
	case s.LagSeconds > app.ScheduleBehind.Seconds():
		return a.Paint(term.Yellow, s.State+" (behind)")
	case s.State == string(schedule.Paused):
		return a.Paint(term.Yellow, s.State)
	}
	return s.State
}

// hintScheduler says how to start a scheduler for a schedule that has waited too long for one.
func hintScheduler(a *app.App, s view.Schedule) {
	if s.Overdue && s.Error == "" {
		a.Hint("no scheduler is running it; start %s", cmp.Or(human.OneLine(s.Owner, 200), `"coppice schedule run"`))
	}
}

// describeNext says when a schedule ticks next, or why it does not.
func describeNext(s view.Schedule) string {
	if s.Cron == schedule.Manual {
		return "it runs only when it is triggered"
	}
	if len(s.Next) == 0 {
		return strings.Replace("it is "+s.State, "is ended", "has no more ticks", 1)
	}
	return "next tick: " + formatTick(s.Next[0])
}
