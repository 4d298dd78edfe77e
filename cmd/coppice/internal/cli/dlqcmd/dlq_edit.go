package dlqcmd

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

func dlqEdit(a *app.App) *cobra.Command {
	var f jobcmd.EditFlags
	cmd := &cobra.Command{
		Use:   "edit [ID ...]",
		Short: "Edit dead letters before retrying them",
		Long: `Edit the args, tags, priority or attempt limit of dead letters, selected by ID or by filter.

` + jobcmd.EditHelp + `

If a job was interrupted in a once-only effect that did take place, pass --step-done so that a retry
skips the effect. Otherwise --retry asks before it repeats it, and a filter needs --allow undecided.

If you pass --retry for one dead letter and the retry is refused, the edit is not made. With several
dead letters, all are edited first, and the edits stay even if a retry is refused.`,
		Example: `  coppice dlq edit 4711 --set to=bob@example.com --retry
  coppice dlq edit --set 4711:to=ann@example.com --set 4712:to=bob@example.com --retry
  coppice dlq edit --kind upload --set bucket=eu-2 --unset options.region --dry-run
  coppice dlq show 4711 --args > args.json
  coppice dlq edit 4711 --args @args.json --why "wrong path"
  coppice dlq edit 4711 --step-done "charge card" --step-result '"ch_81"' --retry`,
	}
	f.Add(cmd.Flags())
	f.AddSteps(cmd.Flags())
	readRetry := addEditRetryFlags(a, cmd)
	a.AddChangeFlags(cmd)
	selection := addEditTargetFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		retry, err := readRetry()
		if err != nil {
			return err
		}
		common, own, err := f.Read(cmd)
		if err != nil {
			return err
		}
		edit := ops.Edit{Common: common, Own: own, Retry: retry}
		if len(args) == 0 { // select the dead letters that the flags name, if any
			args = view.List(slices.Sorted(maps.Keys(own)), tree.ID.String)
		}
		return runEdit(a, cmd, args, selection, edit)
	}
	app.UsualFlags(cmd, "set", "unset", "where", "retry", "dry-run")
	return cmd
}

// addEditTargetFlags adds the flags that select dead letters.
func addEditTargetFlags(cmd *cobra.Command) *filterFlags {
	other := &cobra.Command{}
	selection := newTargetFlags(other)
	jobcmd.AddEditSelection(cmd, other)
	cmd.Args = other.Args
	return selection
}

// runEdit plans an edit, asks for confirmation if it needs any, and makes it.
func runEdit(a *app.App, cmd *cobra.Command, args []string, selection *filterFlags, edit ops.Edit) error {
	s, sel, err := selection.open(a, cmd, args)
	if err != nil {
		return err
	}
	jobcmd.WarnOfUnknownTarget(cmd, s.Store, edit.Common.Move)
	p, err := s.PlanEdit(cmd.Context(), sel, edit)
	if err != nil {
		return app.AsUsage(cmd, err)
	}
	selection.WarnUnknown(cmd, s.Store, !p.Empty)
	if p.Result.Retry != nil {
		a.WarnOfFindings(p.Result.Retry.UnstatedFindings())
	}
	if s.DryRun || p.Empty {
		p.Result.DryRun = s.DryRun
		return writeEdited(a, p.Result, true)
	}
	question := repeatedSteps(edit, p.Result.Retry)
	if !sel.ByID || (a.InTerminal && p.Result.Retry.HasSideEffects()) {
		question = slices.Concat(jobcmd.DiffLines(p.Result, "dead letter"), editSummary(a, p.Result), question)
	}
	if len(question) > 0 {
		if err := a.Confirm(cmd, strings.Join(question, "\n")); err != nil {
			return err
		}
	}
	p.ExcludeLater() // also with --yes
	a.Bind(p)
	if err = p.Apply(cmd.Context()); err != nil && p.Result.Written == 0 {
		return err
	}
	return errors.Join(err, writeEdited(a, p.Result, sel.ByID))
}

// repeatedSteps describes the once-only effects that a retry would repeat although the edit does not mark them as done.
func repeatedSteps(edit ops.Edit, plan *view.Retry) (lines []string) {
	if plan == nil {
		return nil
	}
	const format = "dead letter %d was interrupted in %q, which must not run twice; a retry repeats any step not marked with --step-done."
	for _, h := range plan.HalfDone {
		if h.Step != edit.Of(h.ID).StepDone {
			lines = append(lines, fmt.Sprintf(format, h.ID, human.OneLine(h.Step, 200)))
		}
	}
	if more := plan.InFlight - len(plan.HalfDone); more > 0 {
		lines = append(lines, human.Inflect(more, "more dead letter was", "more dead letters were")+" interrupted in such a step.")
	}
	return lines
}

// editSummary counts what an edit and its retry did, or would do.
func editSummary(a *app.App, result view.Edit) []string {
	subject, verb := human.Plural(result.Written, "dead letter"), " edited"
	if result.DryRun {
		subject, verb = human.Plural(result.Changed, "dead letter"), " would be edited"
	}
	unchanged := result.Matched - result.Changed
	text := subject + verb + app.TextIf(unchanged > 0, "; no value changes in "+human.Count(unchanged))
	if result.ID != 0 {
		text = "dead letter " + result.ID.String() + verb + app.TextIf(unchanged > 0, "; no value changes")
	}
	text += app.DescribeLeftBehind(result.FailureJobsLeft)
	if result.Retry == nil {
		return []string{text}
	}
	text += "; " + human.Plural(result.Retry.Jobs, "job") + app.TextIf(result.DryRun, " would be") + " restored"
	return append([]string{text}, planLines(a, *result.Retry)...)
}

// writeEdited prints the result of an edit. The command fails if its retry does.
func writeEdited(a *app.App, result view.Edit, withDiff bool) (err error) {
	addRefusalHints(result.Refusals)
	if result.Retry != nil && result.Retry.Shortfall != "" {
		err = app.ErrReported
	}
	switch {
	case a.Flags.JSON:
		return errors.Join(a.WriteJSON(result), err)
	case result.Matched == 0:
		fmt.Fprintln(a.Out, "no dead letters match; no changes made")
	case result.ID != 0 && !result.DryRun && !result.Edited && len(result.Refusals) > 0:
		fmt.Fprintln(a.Err, "nothing was edited: "+a.Invocation.Rewrite(human.Sanitize(result.Refusals[0].Sentence)))
	case result.ID != 0 && !result.DryRun && !result.Edited:
		fmt.Fprintf(a.Out, "nothing was edited: dead letter %d was superseded, and has been cancelled\n", result.ID)
	case withDiff:
		fmt.Fprintln(a.Out, strings.Join(append(jobcmd.DiffLines(result, "dead letter"), editSummary(a, result)...), "\n"))
	default:
		fmt.Fprintln(a.Out, strings.Join(editSummary(a, result), "\n"))
	}
	return err
}
