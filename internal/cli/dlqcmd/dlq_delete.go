package dlqcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

func dlqDelete(a *app.App) *cobra.Command {
	var dryRun bool
	var bulk jobcmd.BulkFlags
	cmd := &cobra.Command{
		Use:   "delete [ID ...]",
		Short: "Delete dead letters permanently",
		Long: `Permanently delete dead letters and their errors, selected by ID or by filter.

A finalizer with nothing else to wait for runs without them. One that requires them, because they
waited for a signal or it has on_missing: cancel, is cancelled. Dead letters below a deleted job
become orphans. Those with live children are refused; those exempt from retention are deleted.

The command counts the dead letters and asks for confirmation. With a filter, it then starts and
watches a bulk operation. After Ctrl-C, any reaper continues it: see "coppice bulk".`,
		Example: `  coppice dlq delete 4711 --why "nobody needs it"
  coppice dlq delete --queue mail --until 30d --dry-run
  coppice dlq delete --fingerprint 5b9c0d3e1f2a4b68 --yes --json`,
	}
	selection := newTargetFlags(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would be deleted, without changing anything")
	bulk.AddCommon(cmd.Flags())
	a.AddChangeFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		if err := bulk.Check(cmd, dlq.Options{}); err != nil {
			return err
		}
		t, st, err := selection.open(a, cmd, args)
		if err != nil {
			return err
		}
		letters := dlq.New(st)
		began, err := st.Now(ctx)
		if err != nil {
			return err
		}
		plan, err := letters.PlanDelete(ctx, t.asFilter())
		if err != nil {
			return err
		}
		selection.filter.warnUnknown(cmd, st, plan.Matched > 0)
		deletable := plan.Matched > plan.LiveChildren || plan.AtLeast
		if dryRun || !deletable && len(t.ids) == 0 { // do not prompt if everything would be refused
			return writeDeletePlan(ctx, a, letters, t, plan, dryRun)
		}
		result := view.NewDelete(plan, nil, false)
		if deletable {
			if err := a.Confirm(cmd, "permanently delete "+describeDelete(result, "")+"."); err != nil {
				return err
			}
		}
		t.excludeAfter(began)
		t.maxMatched = a.ConfirmedCount(plan.Matched)
		if deletable && (len(t.ids) == 0 || jobcmd.AnyBulkFlagSet(cmd.Flags())) {
			_, err := runBulk(ctx, a, st, t, dlq.BulkSpec{Kind: dlq.BulkDelete, Pace: bulk.Rate}, bulk, func(b dlq.Bulk) error {
				result.SetBulk(b)
				return writeDeleted(a, result)
			})
			return err
		}
		got, err := letters.Delete(ctx, a.Flags.By, t.ids...)
		a.HintRerun(ctx, err)
		if result.SetResult(got); err == nil && result.Deleted == 0 {
			err = app.ErrReported
		}
		return errors.Join(writeDeleted(a, result), err)
	}
	return cmd
}

// writeDeletePlan prints a delete that is not carried out. It fails the command if none of the IDs is a dead letter,
// or if this is not a dry run and every match has live children.
func writeDeletePlan(ctx context.Context, a *app.App, letters *dlq.Letters, t target, plan store.DeletePlan, dryRun bool) error {
	refused, all, err := refuseNotDead(ctx, letters, t.ids)
	if err != nil {
		return err
	}
	if all || !dryRun && plan.LiveChildren > 0 {
		err = app.ErrReported
	}
	result := view.NewDelete(plan, refused, dryRun)
	text := describeDelete(result, " would be deleted") + "; no changes made"
	return errors.Join(writeWithRefusals(a, result, result.RefusalSummary, text), err)
}

func writeDeleted(a *app.App, r view.Delete) error {
	text := fmt.Sprintf("%s deleted, %s resumed", human.Plural(r.Deleted, "dead letter"), human.Plural(r.Resumed, "finalizer"))
	return writeWithRefusals(a, r, r.RefusalSummary, text+jobcmd.DescribeCancelled(int64(r.Cancelled)))
}

// describeDelete describes what a delete removes, and its consequences.
func describeDelete(r view.Delete, verb string) string {
	text := human.Plural(r.Matched-r.Children, "dead letter") + verb
	atLeast := app.TextIf(r.AtLeast, "at least ")
	if r.Kept > 0 {
		text += fmt.Sprintf("; %s%s exempt from retention", atLeast, human.Inflect(r.Kept, "of them is", "of them are"))
	}
	switch {
	case r.Orphans > 0 && r.AtLeast:
		text += "; dead letters below them may become orphans"
	case r.Orphans > 0:
		text += "; " + human.Inflect(r.Orphans, "dead letter below them becomes an orphan", "dead letters below them become orphans")
	}
	text += app.DescribeUnblocked(r.Stalled, r.AtLeast) + app.DescribeRequiring(r.Requiring)
	if r.Children > 0 {
		text += fmt.Sprintf("; %s%s refused because of live children", atLeast, human.Count(r.Children))
	}
	return text
}
