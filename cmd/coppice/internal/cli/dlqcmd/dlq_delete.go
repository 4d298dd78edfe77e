package dlqcmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/decision"
	"github.com/coppicehq/coppice/internal/util/human"
)

func dlqDelete(a *app.App) *cobra.Command {
	var bulkFlags jobcmd.BulkFlags
	cmd := &cobra.Command{
		Use:   "delete [ID ...]",
		Short: "Delete dead letters permanently",
		Long: `Permanently delete dead letters and their errors, selected by ID or by filter.

To keep a record of unwanted dead letters, use "coppice dlq dismiss" instead.

A finalizer that waited only for the deleted jobs runs without them, and its tree is incomplete. It
is cancelled instead if it has on_missing: cancel, or if they waited for a signal.

Dead letters below a deleted job become orphans. A dead letter with live children is refused. An
exemption from retention ("coppice dlq keep"), a floor and a required archive do not prevent a
deletion, and nothing is archived.

The command counts the dead letters and asks for confirmation. With a filter, it then starts and
watches a bulk operation. After Ctrl-C, any reaper continues it: see "coppice bulk".`,
		Example: `  coppice dlq delete 4711 --why "nobody needs it"
  coppice dlq delete --queue mail --until 30d --dry-run
  coppice dlq delete --cause 37f06acd --yes --json`,
	}
	selection := newTargetFlags(cmd)
	cmd.Flags().Bool("dry-run", false, "show what would be deleted, without changing anything")
	cmd.Flags().BoolVar(&selection.dismissed, "dismissed", false, "delete dismissed entries instead")
	bulkFlags.AddRate(cmd.Flags(), "dead letters")
	a.AddChangeFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		if err := bulkFlags.Check(cmd, deadletter.RestoreOptions{}); err != nil {
			return err
		}
		if selection.dismissed {
			if jobcmd.AnyBulkFlagSet(cmd.Flags()) {
				return app.Usage(cmd, "--dismissed starts no bulk operation, and takes none of its flags")
			}
			return verdict{decide: decision.Delete, verb: "permanently delete", done: "deleted"}.run(a, cmd, selection, args)
		}
		s, sel, err := selection.open(a, cmd, args)
		if err != nil {
			return err
		}
		p, err := s.PlanDelete(ctx, sel, bulkFlags.Rate, false)
		if err != nil {
			return err
		}
		r := &p.Result
		selection.WarnUnknown(cmd, s.Store, !p.Empty)
		deletable := !p.Empty && (r.Matched > r.Children || r.AtLeast)
		if s.DryRun || !deletable && !sel.ByID { // do not prompt if everything would be refused
			if sel.ByID && p.Empty || !s.DryRun && r.Children > 0 {
				err = app.ErrReported
			}
			return errors.Join(writeWithRefusals(a, r, r.RefusalSummary, describeDelete(*r, " would be deleted")+"; no changes made"), err)
		}
		if deletable {
			if err := a.Confirm(cmd, "permanently delete "+describeDelete(*r, "")+"."); err != nil {
				return err
			}
		}
		p.ExcludeLater() // also with --yes
		a.Bind(p)
		p.InBulk = deletable && (p.InBulk || jobcmd.AnyBulkFlagSet(cmd.Flags()))
		if p.InBulk {
			return jobcmd.RunBulk(ctx, a, s.Store, p, bulkFlags, func(b bulk.Bulk) error {
				r.SetBulk(b)
				return writeDeleted(a, *r)
			})
		}
		err = p.Apply(ctx)
		a.HintRerun(ctx, err)
		if err == nil && r.Deleted == 0 {
			err = app.ErrReported
		}
		return errors.Join(writeDeleted(a, *r), err)
	}
	app.UsualFlags(cmd, "cause", "where", "dismissed", "why", "dry-run")
	return cmd
}

func writeDeleted(a *app.App, r view.Delete) error {
	text := fmt.Sprintf("%s deleted, %s resumed", human.Plural(r.Deleted, "dead letter"), human.Plural(r.Resumed, "finalizer"))
	return writeWithRefusals(a, r, r.RefusalSummary, text+jobcmd.DescribeCancelled(int64(r.Cancelled))+app.TextIf(r.Deleted > 0, describeLostUndos(r)))
}

// describeLostUndos returns a clause about the undo jobs that a delete gives up.
func describeLostUndos(r view.Delete) string {
	return app.TextIf(r.Undos > 0, "; "+app.TextIf(r.AtLeast, "at least ")+human.Plural(r.Undos, "undo job")+
		" can then never complete, so the failed work may stay in effect")
}

// describeDelete describes what a delete removes, and its consequences.
func describeDelete(r view.Delete, verb string) string {
	text := human.Plural(r.Matched-r.Children, "dead letter") + verb
	atLeast := app.TextIf(r.AtLeast, "at least ")
	if r.Kept > 0 {
		text += fmt.Sprintf("; %s%s exempt from retention", atLeast, human.Inflect(r.Kept, "of them is", "of them are"))
	}
	if r.Protected > 0 {
		text += fmt.Sprintf("; %s%s under a floor or a required archive, which a delete ignores", atLeast, human.Inflect(r.Protected, "of them is", "of them are"))
	}
	switch {
	case r.Orphans > 0 && r.AtLeast:
		text += "; dead letters below them may become orphans"
	case r.Orphans > 0:
		text += "; " + human.Inflect(r.Orphans, "dead letter below them becomes an orphan", "dead letters below them become orphans")
	}
	text += app.DescribeUnblocked(r.Stalled, r.AtLeast) + app.TextIf(r.Stalled > 0, ", and their trees would be reported as incomplete")
	text += app.DescribeRequiring(r.Requiring) + app.DescribeFailureJobs(r.FailureJobs)
	text += describeLostUndos(r) + app.DescribeBlocks(r.Blocks) + app.DescribeStarts(r.Affected)
	if r.Children > 0 {
		text += fmt.Sprintf("; %s%s refused because of live children", atLeast, human.Count(r.Children))
	}
	return text
}
