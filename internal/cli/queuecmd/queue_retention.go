package queuecmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// retentionFlags are the settings that "queue retention" changes.
type retentionFlags struct {
	dead, floor, history                 retentionValue
	floorText                            string
	forever, historyNone, historyDefault bool
	setsDead, setsFloor, setsHistory     bool
	noFloor, noHistory                   bool // the value of the flag is "none"
}

func queueRetention(a *app.App) *cobra.Command {
	var f retentionFlags
	cmd := &cobra.Command{
		Use:   "retention QUEUE",
		Short: "Show or set a queue's retention",
		Long: `Show or set how long a queue keeps dead letters and finished jobs.

Reapers apply a change from their next pass. Dead letters are kept forever unless --dead is set.
--history does not apply to jobs with their own retention. Durations are written as 90d, 36h, 2w or
"30 days". For --dead-floor and --history, "forever" means the maximum of ten years.

The command asks for confirmation if a change would purge existing dead letters or shorten
--history.

The history of a tree is kept while the tree is live or has a dead letter. A finalizer that waited
only for purged dead letters runs without them, and sees how many were removed.`,
		Example: `  coppice queue retention mail
  coppice queue retention mail --dead 90d --dead-floor 30d --why "the auditors want a month"
  coppice queue retention mail --history-none`,
		Args: app.Operands("QUEUE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.check(cmd); err != nil {
				return err
			}
			st, err := a.Open(cmd.Context())
			if err != nil {
				return err
			}
			queue, err := lookUpQueue(a, cmd, st, args[0])
			if err != nil {
				return err
			}
			if queue.Name != "" {
				if err := confirmPurge(a, cmd, st, args[0], &f); err != nil {
					return err
				}
			}
			changed, err := f.apply(cmd.Context(), st, args[0], a.Flags.By)
			if err != nil {
				return err
			}
			r, err := st.Retention(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if a.Flags.JSON {
				return a.WriteJSON(view.NewRetention(args[0], r, changed))
			}
			return a.WriteFields(retentionFields(args[0], r)...)
		},
	}
	flags := cmd.Flags()
	flags.Var(&f.dead, "dead", `how long to keep dead letters, or "forever"`)
	flags.BoolVar(&f.forever, "dead-forever", false, "keep dead letters until they are retried or deleted")
	flags.StringVar(&f.floorText, "dead-floor", "", `minimum allowed value of --dead, or "none"`)
	flags.Var(&retentionOrNone{&f.history, &f.noHistory}, "history", `how long to keep finished jobs, or "none"`)
	flags.BoolVar(&f.historyNone, "history-none", false, "keep no finished jobs, and purge the existing ones")
	flags.BoolVar(&f.historyDefault, "history-default", false, "keep finished jobs for "+human.Duration(tree.DefaultHistoryRetention))
	a.AddChangeFlags(cmd)
	return cmd
}

// confirmPurge prompts if the next reaper pass would delete existing rows, which cannot be undone. Finished jobs are
// not counted, because they have no index by queue.
func confirmPurge(a *app.App, cmd *cobra.Command, st *store.Store, queue string, f *retentionFlags) error {
	r, err := st.Retention(cmd.Context(), queue)
	if err != nil {
		return err
	}
	var purged []string
	dead, err := f.planPurge(cmd.Context(), st, queue, r)
	if err != nil {
		return err
	}
	if dead.Matched > 0 {
		purged = append(purged, fmt.Sprintf("%s of queue %s", human.Plural(dead.Matched, "dead letter"), human.OneLine(queue, 60)))
	}
	if f.setsHistory {
		previous, keep := view.HistoryRetention(r.History), view.HistoryRetention(orNone(&f.history, f.historyDefault))
		if keep < previous {
			purged = append(purged, fmt.Sprintf("finished jobs of queue %s, with their results, that ended more than %s ago",
				human.OneLine(queue, 60), human.Duration(keep)))
		}
	}
	if len(purged) == 0 {
		return nil
	}
	return a.Confirm(cmd, strings.Join(purged, ", and ")+
		" would be permanently deleted, starting with the next reaper pass"+app.DescribeUnblocked(dead.Finalizers, dead.AtLeast)+
		app.DescribeRequiring(dead.Cancelled)+".")
}

// planPurge returns the dead letters that the new settings would expire. r is the current retention.
func (f *retentionFlags) planPurge(
	ctx context.Context, st *store.Store, queue string, r store.Retention,
) (plan store.DeletePlan, err error) {
	if !f.setsDead && !f.setsFloor {
		return plan, nil
	}
	previous := effectiveRetention(r)
	if f.setsDead {
		r.Dead = orNone(&f.dead, f.forever)
	}
	if f.setsFloor {
		r.DeadFloor = orNone(&f.floor, f.noFloor)
	}
	keep := effectiveRetention(r)
	switch {
	case keep == nil,
		f.setsDead && *keep > *r.Dead,     // below the floor, so it will be rejected
		!f.setsDead && *keep >= *previous: // a floor alone only matters where there is a retention
		return plan, nil
	}
	now, err := st.Now(ctx)
	if err != nil {
		return plan, err
	}
	return dlq.New(st).PlanDelete(ctx, dlq.Filter{Queue: queue, FailedBefore: now.Add(-*keep), Kept: new(false)})
}

// effectiveRetention returns how long dead letters are kept, given the floor; nil means forever.
func effectiveRetention(r store.Retention) *time.Duration {
	if r.Dead != nil && r.DeadFloor != nil && *r.DeadFloor > *r.Dead {
		return r.DeadFloor
	}
	return r.Dead
}

func orNone(d *retentionValue, none bool) *time.Duration {
	if none {
		return nil
	}
	return &d.Duration
}

// check parses and validates the flags. Zero is rejected, because for dead letters it could mean keeping all or none.
func (f *retentionFlags) check(cmd *cobra.Command) error {
	flags := cmd.Flags()
	f.setsDead = flags.Changed("dead") || f.forever
	f.setsFloor = flags.Changed("dead-floor")
	f.setsHistory = flags.Changed("history") || f.historyNone || f.historyDefault
	if f.setsFloor {
		if err := (&retentionOrNone{&f.floor, &f.noFloor}).Set(f.floorText); err != nil {
			return app.Usage(cmd, "--dead-floor: %v", err)
		}
	}
	historyFlags := 0
	for _, set := range []bool{flags.Changed("history"), f.historyNone, f.historyDefault} {
		if set {
			historyFlags++
		}
	}
	f.forever, f.historyNone = f.forever || f.dead.forever, f.historyNone || f.noHistory
	for name, d := range map[string]*retentionValue{"dead": &f.dead, "dead-floor": &f.floor, "history": &f.history} {
		if d.forever && name != "dead" {
			app.Warn(cmd, "--%s forever means the maximum, %s", name, human.Duration(d.Duration))
		}
		if d.Duration > tree.MaxDuration {
			return app.Usage(cmd, "--%s must be at most %s", name, human.Duration(tree.MaxDuration))
		}
	}
	switch {
	case flags.Changed("dead") && f.forever && !f.dead.forever:
		return app.Usage(cmd, "--dead and --dead-forever cannot be used together")
	case historyFlags > 1:
		return app.Usage(cmd, "--history, --history-none and --history-default cannot be used together")
	case flags.Changed("dead") && f.dead.Duration < store.MinDeadRetention:
		return app.Usage(cmd, "--dead: %v is less than %v; to keep dead letters forever, use --dead-forever",
			f.dead.Duration, store.MinDeadRetention)
	case f.setsFloor && !f.noFloor && f.floor.Duration < store.MinDeadRetention:
		return app.Usage(cmd, "--dead-floor: %v is less than %v; to remove the floor, use --dead-floor none",
			f.floor.Duration, store.MinDeadRetention)
	case flags.Changed("history") && !f.noHistory && f.history.Duration < store.MinHistoryRetention:
		return app.Usage(cmd, "--history: %v is less than %v; to keep no history, use --history-none",
			f.history.Duration, store.MinHistoryRetention)
	case flags.Changed("dead") && f.setsFloor && f.dead.Duration < f.floor.Duration:
		return app.Usage(cmd, "--dead: %s is less than the floor, %s", human.Duration(f.dead.Duration), human.Duration(f.floor.Duration))
	}
	return nil
}

// apply stores the requested settings. The floor comes first, because it may be what permits the retention.
func (f *retentionFlags) apply(ctx context.Context, st *store.Store, queue string, by store.By) (changed bool, err error) {
	if f.historyNone {
		f.history.Duration = 0
	}
	if f.noFloor {
		f.floor.Duration = 0
	}
	letters := dlq.New(st)
	for _, setting := range []struct {
		wanted bool
		set    func() (bool, error)
	}{
		{f.setsFloor, func() (bool, error) { return letters.SetFloor(ctx, by, queue, f.floor.Duration) }},
		{f.setsDead && f.forever, func() (bool, error) { return letters.KeepForEver(ctx, by, queue) }},
		{f.setsDead && !f.forever, func() (bool, error) { return letters.SetRetention(ctx, by, queue, f.dead.Duration) }},
		{f.setsHistory, func() (bool, error) {
			return st.SetHistoryRetention(ctx, queue, orNone(&f.history, f.historyDefault), by)
		}},
	} {
		if !setting.wanted {
			continue
		}
		updated, err := setting.set()
		var floor *store.FloorError
		if errors.As(err, &floor) {
			return changed, fmt.Errorf("queue %q must keep dead letters for at least %s; %s is below that floor (see --dead-floor)",
				queue, human.Duration(floor.Floor), human.Duration(floor.Keep))
		}
		if err != nil {
			return changed, err
		}
		changed = changed || updated
	}
	return changed, nil
}

func retentionFields(queue string, r store.Retention) []term.Field {
	dead, floor, history := "forever", "none", human.Duration(tree.DefaultHistoryRetention)+" (default)"
	if keep := effectiveRetention(r); keep != nil {
		dead = human.Duration(*keep)
		if *keep > *r.Dead {
			dead += " (raised to the floor)"
		}
	}
	if r.DeadFloor != nil {
		floor = human.Duration(*r.DeadFloor)
	}
	if r.History != nil {
		history = retention(*r.History)
	}
	return []term.Field{{"queue", human.OneLine(queue, 60)}, {"dead letters", dead}, {"floor", floor}, {"history", history}}
}
