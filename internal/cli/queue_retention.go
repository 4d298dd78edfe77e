package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// retentionFlags are what "queue retention" is told to set.
type retentionFlags struct {
	dead, floor, history                 days
	floorText                            string
	forever, historyNone, historyDefault bool
	setsDead, setsFloor, setsHistory     bool
	liftsFloor, noHistory                bool // the value of the flag is "none"
}

func (a *App) queueRetention(g *globals) *cobra.Command {
	var asJSON, yes bool
	var by store.By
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
		Args: operands("QUEUE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.check(cmd); err != nil {
				return err
			}
			db, st, err := a.open(cmd.Context(), g)
			if err != nil {
				return err
			}
			defer db.close(cmd.Context())
			there, err := a.lookUp(cmd, st, args[0])
			if err != nil {
				return err
			}
			if there.Name != "" {
				if err := a.confirmPurge(cmd, yes, st, args[0], &f); err != nil {
					return err
				}
			}
			changed, err := f.set(cmd.Context(), st, args[0], by)
			if err != nil {
				return err
			}
			r, err := st.Retention(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if asJSON {
				return a.writeJSON(view.NewRetention(args[0], r, changed))
			}
			return a.writeFacts(retentionFacts(args[0], r)...)
		},
	}
	flags := cmd.Flags()
	flags.Var(&f.dead, "dead", `how long to keep dead letters, or "forever"`)
	flags.BoolVar(&f.forever, "dead-forever", false, "keep dead letters until they are retried or deleted")
	flags.StringVar(&f.floorText, "dead-floor", "", `minimum allowed value of --dead, or "none"`)
	flags.Var(&daysOrNone{&f.history, &f.noHistory}, "history", `how long to keep finished jobs, or "none"`)
	flags.BoolVar(&f.historyNone, "history-none", false, "keep no finished jobs, and purge the existing ones")
	flags.BoolVar(&f.historyDefault, "history-default", false, "keep finished jobs for "+duration(tree.DefaultHistoryRetention))
	yesFlag(cmd, &yes)
	byFlags(cmd, &by)
	jsonFlag(cmd, &asJSON)
	return cmd
}

// confirmPurge asks if what is there would be gone with the next pass of a reaper: nothing undoes that. Finished jobs are not counted, for no index
// has them by queue.
func (a *App) confirmPurge(cmd *cobra.Command, yes bool, st *store.Store, queue string, f *retentionFlags) error {
	r, err := st.Retention(cmd.Context(), queue)
	if err != nil {
		return err
	}
	var goes []string
	dead, err := f.deadPurged(cmd.Context(), st, queue, r)
	if err != nil {
		return err
	}
	if dead.Matched > 0 {
		goes = append(goes, fmt.Sprintf("%s of queue %s", plural(dead.Matched, "dead letter", "dead letters"), oneLine(queue, 60)))
	}
	if f.setsHistory {
		was, keep := view.HistoryRetention(r.History), view.HistoryRetention(orNone(&f.history, f.historyDefault))
		if keep < was {
			goes = append(goes, fmt.Sprintf("finished jobs of queue %s, with their results, that ended more than %s ago", oneLine(queue, 60), duration(keep)))
		}
	}
	if len(goes) == 0 {
		return nil
	}
	return a.confirm(cmd, yes, strings.Join(goes, ", and ")+" would be permanently deleted, starting with the next reaper pass"+goOn(dead.Finalizers, dead.AtLeast)+".")
}

// deadPurged looks at the dead letters that would be past their retention, r by now, and are not yet.
func (f *retentionFlags) deadPurged(ctx context.Context, st *store.Store, queue string, r store.Retention) (plan store.DeletePlan, err error) {
	if !f.setsDead && !f.setsFloor {
		return plan, nil
	}
	was := purgesAfter(r)
	if f.setsDead {
		r.Dead = orNone(&f.dead, f.forever)
	}
	if f.setsFloor {
		r.DeadFloor = orNone(&f.floor, f.liftsFloor)
	}
	keep := purgesAfter(r)
	switch {
	case keep == nil,
		f.setsDead && *keep > *r.Dead, // it is below the floor, and will be refused
		!f.setsDead && *keep >= *was:  // a floor alone only matters where there is a retention
		return plan, nil
	}
	now, err := st.Now(ctx)
	if err != nil {
		return plan, err
	}
	return dlq.New(st).PlanDelete(ctx, dlq.Filter{Queue: queue, FailedBefore: now.Add(-*keep), Kept: new(false)})
}

// purgesAfter is how long dead letters are kept; nil: for ever.
func purgesAfter(r store.Retention) *time.Duration {
	if r.Dead != nil && r.DeadFloor != nil && *r.DeadFloor > *r.Dead {
		return r.DeadFloor
	}
	return r.Dead
}

func orNone(d *days, none bool) *time.Duration {
	if none {
		return nil
	}
	return &d.Duration
}

// check reads what is to be set. Zero is refused: of dead letters it could mean all or none.
func (f *retentionFlags) check(cmd *cobra.Command) error {
	flags := cmd.Flags()
	f.setsDead = flags.Changed("dead") || f.forever
	f.setsFloor = flags.Changed("dead-floor")
	f.setsHistory = flags.Changed("history") || f.historyNone || f.historyDefault
	if f.setsFloor {
		if err := (&daysOrNone{&f.floor, &f.liftsFloor}).Set(f.floorText); err != nil {
			return usage(cmd, "--dead-floor: %v", err)
		}
	}
	historyWays := 0
	for _, set := range []bool{flags.Changed("history"), f.historyNone, f.historyDefault} {
		if set {
			historyWays++
		}
	}
	f.forever, f.historyNone = f.forever || f.dead.forever, f.historyNone || f.noHistory
	for name, d := range map[string]*days{"dead": &f.dead, "dead-floor": &f.floor, "history": &f.history} {
		if d.forever && name != "dead" {
			warn(cmd, "--%s forever means the maximum, %s", name, duration(d.Duration))
		}
		if d.Duration > tree.MaxDuration {
			return usage(cmd, "--%s must be at most %s", name, duration(tree.MaxDuration))
		}
	}
	switch {
	case flags.Changed("dead") && f.forever && !f.dead.forever:
		return usage(cmd, "--dead and --dead-forever cannot be used together")
	case historyWays > 1:
		return usage(cmd, "--history, --history-none and --history-default cannot be used together")
	case flags.Changed("dead") && f.dead.Duration < store.MinDeadRetention:
		return usage(cmd, "--dead: %v is less than %v; to keep dead letters forever, use --dead-forever", f.dead.Duration, store.MinDeadRetention)
	case f.setsFloor && !f.liftsFloor && f.floor.Duration < store.MinDeadRetention:
		return usage(cmd, "--dead-floor: %v is less than %v; to remove the floor, use --dead-floor none", f.floor.Duration, store.MinDeadRetention)
	case flags.Changed("history") && !f.noHistory && f.history.Duration < store.MinHistoryRetention:
		return usage(cmd, "--history: %v is less than %v; to keep no history, use --history-none", f.history.Duration, store.MinHistoryRetention)
	case flags.Changed("dead") && f.setsFloor && f.dead.Duration < f.floor.Duration:
		return usage(cmd, "--dead: %s is less than the floor, %s", duration(f.dead.Duration), duration(f.floor.Duration))
	}
	return nil
}

// set sets what was asked for, the floor first: it may be what allows the retention.
func (f *retentionFlags) set(ctx context.Context, st *store.Store, queue string, by store.By) (changed bool, err error) {
	if f.historyNone {
		f.history.Duration = 0
	}
	for _, one := range []struct {
		wanted bool
		set    func(context.Context, string, *time.Duration, store.By) (bool, error)
		to     *time.Duration
	}{
		{f.setsFloor, st.SetDeadFloor, orNone(&f.floor, f.liftsFloor)},
		{f.setsDead, st.SetDeadRetention, orNone(&f.dead, f.forever)},
		{f.setsHistory, st.SetHistoryRetention, orNone(&f.history, f.historyDefault)},
	} {
		if !one.wanted {
			continue
		}
		did, err := one.set(ctx, queue, one.to, by)
		var floor *store.FloorError
		if errors.As(err, &floor) {
			return changed, fmt.Errorf("queue %q must keep dead letters for at least %s; %s is below that floor (see --dead-floor)",
				queue, duration(floor.Floor), duration(floor.Keep))
		}
		if err != nil {
			return changed, err
		}
		changed = changed || did
	}
	return changed, nil
}

func retentionFacts(queue string, r store.Retention) []fact {
	dead, floor, history := "forever", "none", duration(tree.DefaultHistoryRetention)+" (default)"
	if keep := purgesAfter(r); keep != nil {
		dead = duration(*keep)
		if *keep > *r.Dead {
			dead += " (raised to the floor)"
		}
	}
	if r.DeadFloor != nil {
		floor = duration(*r.DeadFloor)
	}
	if r.History != nil {
		history = retention(*r.History)
	}
	return []fact{{"queue", oneLine(queue, 60)}, {"dead letters", dead}, {"floor", floor}, {"history", history}}
}
