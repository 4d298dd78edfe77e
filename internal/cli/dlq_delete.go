package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (a *App) dlqDelete(g *globals) *cobra.Command {
	var asJSON, yes, dryRun bool
	var by store.By
	var bulk bulkFlags
	cmd := &cobra.Command{
		Use:   "delete [ID ...]",
		Short: "Delete dead letters permanently",
		Long: `Permanently delete dead letters and their errors, selected by ID or by filter.

A finalizer with nothing else to wait for runs without them. Dead letters below a deleted job become
orphans. Dead letters with live children are refused; those held against retention are deleted.

The command counts the dead letters and asks for confirmation. With a filter, it then starts and
watches a bulk operation. After Ctrl-C, any reaper continues it: see "coppice dlq bulk".

` + filterHelp,
		Example: `  coppice dlq delete 4711 --why "nobody needs it"
  coppice dlq delete --queue mail --before 30d --dry-run
  coppice dlq delete --fingerprint 5b9c0d3e1f2a4b68 --yes --json`,
	}
	read := newTargetFlags(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would be deleted, without changing anything")
	bulk.addPace(cmd.Flags())
	yesFlag(cmd, &yes)
	byFlags(cmd, &by)
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		if err := bulk.check(cmd, dlq.Options{}); err != nil {
			return err
		}
		t, db, st, err := read.open(a, cmd, g, args)
		if err != nil {
			return err
		}
		defer db.close(ctx)
		letters := dlq.New(st)
		answer := view.Delete{DryRun: dryRun, Refused: map[store.RefusedBecause]int{}, Refusals: []view.Refusal{}}
		began, err := st.Now(ctx)
		if err != nil {
			return err
		}
		plan, err := letters.PlanDelete(ctx, t.means())
		if err != nil {
			return err
		}
		read.filter.warnOfUnknown(cmd, st, plan.Matched > 0)
		answer.Matched, answer.Children, answer.Stalled, answer.AtLeast = plan.Matched, plan.LiveChildren, plan.Finalizers, plan.AtLeast
		answer.Kept, answer.Orphans = plan.Kept, plan.Orphans
		goes := answer.Matched > answer.Children || answer.AtLeast
		idle := dryRun || !goes && len(t.ids) == 0 // nobody is asked about what would all be refused
		var none bool
		if idle {
			var refused []store.Refusal
			if refused, none, err = notDead(ctx, letters, t.ids); err != nil {
				return err
			}
			answer.Refused, answer.Refusals = view.Refusals(refused)
			none = none || !dryRun && answer.Children > 0
		} else {
			if goes {
				if err := a.confirm(cmd, yes, "permanently delete "+deleteSentence(answer, "")+"."); err != nil {
					return err
				}
			}
			t.until(began)
			if goes && (len(t.ids) == 0 || bulk.asked(cmd.Flags())) {
				return a.deleteBulk(ctx, st, t, by, &bulk, answer, asJSON)
			}
			var got *dlq.Deleted
			got, err = letters.Delete(ctx, by, t.ids...)
			a.halfWay(ctx, err)
			answer.Deleted, answer.Resumed = got.Entries, got.Resumed
			answer.Refused, answer.Refusals = view.Refusals(got.Refused)
			none = answer.Deleted == 0
		}
		if none && err == nil {
			err = errAnswered
		}
		if asJSON {
			return errors.Join(a.writeJSON(answer), err)
		}
		if idle {
			fmt.Fprintln(a.Out, deleteSentence(answer, " would be deleted")+"; no changes made")
		} else {
			fmt.Fprintf(a.Out, "%s deleted, %s\n", plural(answer.Deleted, "dead letter", "dead letters"), plural(answer.Resumed, "finalizer resumed", "finalizers resumed"))
		}
		return errors.Join(a.writeRefusals(answer.Refused, answer.Refusals), err)
	}
	return cmd
}

// deleteSentence says what is to be deleted, and what comes of it.
func deleteSentence(r view.Delete, how string) string {
	said := plural(r.Matched-r.Children, "dead letter", "dead letters") + how
	least := map[bool]string{true: "at least "}[r.AtLeast]
	if r.Kept > 0 {
		said += fmt.Sprintf("; %s%s held against retention", least, plural(r.Kept, "of them is", "of them are"))
	}
	switch {
	case r.Orphans > 0 && r.AtLeast:
		said += "; dead letters below them may become orphans"
	case r.Orphans > 0:
		said += "; " + plural(r.Orphans, "dead letter below them becomes an orphan", "dead letters below them become orphans")
	}
	said += goOn(r.Stalled, r.AtLeast)
	if r.Children > 0 {
		said += fmt.Sprintf("; %s%s refused because of live children", least, count(r.Children))
	}
	return said
}

// goOn says which finalizers run without what is deleted.
func goOn(finalizers int64, atLeast bool) string {
	if finalizers == 0 {
		return ""
	}
	return fmt.Sprintf("; %s%s without them once otherwise unblocked",
		map[bool]string{true: "at least "}[atLeast], plural(finalizers, "waiting finalizer would run", "waiting finalizers would run"))
}

// metered shows how far an act on all that matches is, if that is much.
func (a *App) metered(what string, matched int64, act func(done func(int)) error) error {
	if matched < meterFrom {
		return act(func(int) {})
	}
	m := a.newMeter(what, matched)
	err := act(func(n int) { m.set(int64(n)) })
	m.end(err == nil)
	return err
}

// notDead refuses those of some ids that are no dead letters, and says whether that is all of them.
func notDead(ctx context.Context, letters *dlq.Letters, ids []tree.ID) (refused []store.Refusal, all bool, err error) {
	dead := make(map[tree.ID]bool, len(ids))
	for some := range slices.Chunk(ids, dlq.MaxPage) {
		entries, _, err := letters.List(ctx, dlq.Filter{IDs: some}, dlq.Page{Limit: dlq.MaxPage})
		if err != nil {
			return nil, false, err
		}
		for _, e := range entries {
			dead[e.ID] = true
		}
	}
	ids = slices.DeleteFunc(slices.Clone(ids), func(id tree.ID) bool { return dead[id] })
	if len(ids) == 0 {
		return nil, false, nil
	}
	plan, err := letters.Plan(ctx, dlq.Options{}, ids...) // which says where they are
	if err != nil {
		return nil, false, err
	}
	return plan.Refused, len(dead) == 0, nil
}

func (a *App) dlqKeep(g *globals, keep bool) *cobra.Command {
	var asJSON, yes bool
	var by store.By
	name, alias, short, done, asks := "keep", "hold", "Hold dead letters against retention", "held against retention", ""
	if !keep {
		name, alias, short, done = "unkeep", "release", "Release dead letters held against retention", "released"
		asks = "The command asks for confirmation if the next reaper pass would delete any of them.\n\n"
	}
	cmd := &cobra.Command{
		Use:     name + " [ID ...]",
		Aliases: []string{alias},
		Short:   short,
		Long: short + `, selected by ID or by filter.

A held dead letter is never purged, but can still be retried or deleted. The hold does not cover
dead letters below it; use --tree to select a whole tree.

` + asks + filterHelp,
		Example: fmt.Sprintf("  coppice dlq %s 4711 --why \"evidence\"\n  coppice dlq %s --tree 4700 --json", name, name),
	}
	read := newTargetFlags(cmd)
	if !keep {
		yesFlag(cmd, &yes)
	}
	byFlags(cmd, &by)
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		t, db, st, err := read.open(a, cmd, g, args)
		if err != nil {
			return err
		}
		defer db.close(ctx)
		letters := dlq.New(st)
		if !keep {
			overdue, err := letters.PlanUnkeep(ctx, t.means())
			if err != nil {
				return err
			}
			if overdue.Matched > 0 {
				what := plural(overdue.Matched, "dead letter is past its queue's retention", "dead letters are past their queues' retention") +
					", and would be permanently deleted, starting with the next reaper pass" + goOn(overdue.Finalizers, overdue.AtLeast) + "."
				if err := a.confirm(cmd, yes, what); err != nil {
					return err
				}
			}
		}
		var answer view.Keep
		refused, none, err := notDead(ctx, letters, t.ids)
		if err != nil {
			return err
		}
		answer.Refused, answer.Refusals = view.Refusals(refused)
		switch {
		case len(t.ids) == 0:
			var n int64
			if n, err = letters.Count(ctx, t.filter); err != nil {
				return err
			}
			read.filter.warnOfUnknown(cmd, st, n > 0)
			err = a.metered(name, n, func(done func(int)) (err error) {
				answer.Changed, err = letters.KeepMatching(ctx, by, keep, t.filter, done)
				return err
			})
			a.halfWay(ctx, err)
		case keep:
			answer.Changed, err = letters.Keep(ctx, by, t.ids...)
		default:
			answer.Changed, err = letters.Unkeep(ctx, by, t.ids...)
		}
		if none && err == nil {
			err = errAnswered
		}
		if asJSON {
			return errors.Join(a.writeJSON(answer), err)
		}
		fmt.Fprintf(a.Out, "%s %s\n", plural(answer.Changed, "dead letter", "dead letters"), done)
		return errors.Join(a.writeRefusals(answer.Refused, answer.Refusals), err)
	}
	return cmd
}
