package dlqcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/decision"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func dlqDismiss(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dismiss [ID ...]",
		Short: "Keep dead letters as evidence, and never run them",
		Long: `Dismiss dead letters, selected by ID or by filter, for the reason given with --why.

No retry restores them, and they no longer need attention. They end as cancelled: a finalizer runs
without them, and jobs that require them are cancelled. Dead letters below them become orphans.

The queue's retention does not apply to them; see "coppice reaper retention --keep-dismissed".
"coppice dlq list --dismissed" lists them. "coppice dlq undismiss" takes the decision back, as long
as the tree has not acted on it.`,
		Example: `  coppice dlq dismiss --where 'error~account_closed' --why "these accounts are gone"
  coppice dlq dismiss --reason rejected --dry-run`,
	}
	selection := newDecisionFlags(a, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if dryRun, _ := cmd.Flags().GetBool("dry-run"); !dryRun && strings.TrimSpace(cmd.Flag("why").Value.String()) == "" {
			return app.Usage(cmd, "%v: pass --why", dlq.ErrNoReason)
		}
		return verdict{decision.Dismiss, "dismiss", "dismissed", "go on without them"}.run(a, cmd, selection, args)
	}
	app.UsualFlags(cmd, "cause", "where", "why", "dry-run")
	return cmd
}

func dlqUndismiss(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "undismiss [ID ...]",
		Short: "Return dismissed entries to the dead-letter queue",
		Long: `Make dismissed entries dead letters again, selected by ID or by any filter except a cause.

An entry is refused once its parent or a dependent has started without it or was cancelled.
Retention applies again, counted from the job's death. The command warns if that time has
passed, because the next reaper pass then deletes the entry.`,
		Example: "  coppice dlq undismiss 4711\n  coppice dlq undismiss --tree 4700 --dry-run",
	}
	selection := newDecisionFlags(a, cmd)
	selection.dismissed = true
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return verdict{decision.Undismiss, "undismiss", "undismissed", "count them as dead again"}.run(a, cmd, selection, args)
	}
	app.UsualFlags(cmd, "where", "tree", "dry-run")
	return cmd
}

func dlqComplete(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "complete [ID ...]",
		Short: "Complete dead letters with a given result",
		Long: `Complete dead letters, selected by ID or by filter, as if their handlers had returned --result.

A job's parent and dependents continue with the result, so give it the type that they expect. If the
parent is itself a dead letter, it gets the result but still needs a retry. Completing a dead letter
cannot be undone.

If a job's once-only work may have happened, this says that it did. The exit code is 1 if such a job
is refused, so that a script does not go on to retry it.`,
		Example: `  coppice dlq complete 4711 --result '{"receipt": "R-17"}' --why "paid manually"
  coppice dlq complete --cause 5b1e90c4 --where 'args.payment=["p17","p18"]' --result null
  coppice dlq complete --kind notify --result null --dry-run`,
	}
	selection := newDecisionFlags(a, cmd)
	a.AddStrictFlag(cmd)
	text := cmd.Flags().String("result", "", "the result as JSON or @FILE; null for none (required)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *text == "" || *text == "JSON" { // the second is from a suggested command
			return app.Usage(cmd, "--result is required: pass what the job would have returned, as JSON, or null for jobs that return nothing")
		}
		result, err := app.ReadJSONFlag(cmd, "result", *text, tree.MaxResultBytes)
		if err != nil {
			return err
		}
		return verdict{ops.Completing(result).Strictly(a.Flags.Strict), "complete", "completed", "get the result"}.run(a, cmd, selection, args)
	}
	app.UsualFlags(cmd, "result", "where", "why", "dry-run")
	return cmd
}

func newDecisionFlags(a *app.App, cmd *cobra.Command) *filterFlags {
	selection := newTargetFlags(cmd)
	cmd.Flags().Bool("dry-run", false, "show the consequences, without changing anything")
	a.AddChangeFlags(cmd)
	return selection
}

// verdict is a change, with the words for it.
type verdict struct {
	decide     ops.Decider
	verb, done string
	finalizers string // what they will do
}

func (d verdict) run(a *app.App, cmd *cobra.Command, selection *filterFlags, args []string) error {
	ctx := cmd.Context()
	s, sel, err := selection.open(a, cmd, args)
	if err != nil {
		return err
	}
	p, err := s.PlanDecision(ctx, sel, d.decide)
	if err != nil {
		return app.AsUsage(cmd, err)
	}
	r := &p.Result
	selection.WarnUnknown(cmd, s.Store, r.Matched > 0)
	a.WarnOfOutlook(r.Outlook)
	text := d.describe(*r, " would be "+d.done) + "; no changes made"
	if !s.DryRun && !p.Empty {
		if err := a.Confirm(cmd, d.verb+" "+d.describe(*r, "")+"."); err != nil {
			return err
		}
		p.ExcludeLater() // also with --yes
		a.Bind(p)
		if err = p.Apply(ctx); err != nil && r.Changed == 0 {
			return err
		}
		a.HintRerun(ctx, err)
		text = d.describe(*r, " "+d.done)
	}
	missesAll := r.Changed == 0 && (sel.ByID || !s.DryRun && r.Total() > 0)
	if missesAll || !s.DryRun && r.LeftUndecided > 0 {
		err = app.ErrReported
	}
	return errors.Join(writeWithRefusals(a, r, r.RefusalSummary, text), err)
}

// describe counts the entries and the consequences.
func (d verdict) describe(r view.Decision, verb string) string {
	return human.Plural(r.Changed, "dead letter") + verb +
		app.TextIf(r.Undecided > 0, "; the once-only work of "+human.Plural(r.Undecided, "undecided job")+" counts as done") +
		app.TextIf(r.Finalizers > 0, "; "+human.Plural(r.Finalizers, "finalizer")+" will "+d.finalizers) +
		app.TextIf(r.Cancelled > 0, "; this cancels "+human.Inflect(r.Cancelled, "job that requires them", "jobs that require them")) +
		app.DescribeFailureJobs(r.FailureJobs) + app.TextIf(d.verb == "dismiss", app.DescribeBlocks(r.Blocks)) +
		app.TextIf(r.Expired > 0, "; "+human.Inflect(r.Expired, "dead letter is past its queue's", "dead letters are past their queues'")+
			" retention, and will be permanently deleted, starting with the next reaper pass") +
		app.TextIf(r.DeadParents > 0, "; "+human.Inflect(r.DeadParents, "parent stays", "parents stay")+" dead until retried") +
		app.TextIf(r.Orphans > 0, "; "+human.Inflect(r.Orphans, "dead letter below them becomes an orphan", "dead letters below them become orphans")) +
		app.DescribeStarts(r.Affected) + app.TextIf(d.verb == "dismiss" && r.Final, "; an undismiss will then be refused")
}

func listDismissed(ctx context.Context, a *app.App, s *ops.Session, fields *jobcmd.ListFields, f deadletter.DeadFilter, page deadletter.Page) error {
	list, next, err := s.DismissedLetters(ctx, f, page)
	out := view.NewDismissedLetters(list, next)
	if err == nil {
		out.LeftOut, err = s.UnevaluatedOnPage(ctx, f, page, next)
		a.WarnOfUnevaluated(out.LeftOut, "dead letter")
	}
	if err == nil {
		err = fields.Fill(ctx, s, &out)
	}
	switch {
	case err != nil:
		return err
	case a.Flags.JSON:
		return a.WriteJSON(out)
	case len(list) == 0:
		a.Hint("no dismissed dead letters found")
		return nil
	}
	t := fields.NewTable(&out, "job>", "died>", "queue~", "kind~", "dismissed by~", "why~", "error")
	for _, d := range list {
		e := d.Entry
		t.AddRow(e.ID, human.Duration(e.DeadFor), jobcmd.ListedQueue(e.Queue, 30), human.OneLine(e.Kind, 40),
			human.OneLine(d.By.Actor, 30), human.OneLine(d.By.Reason, 60), human.OneLine(headline.Of(e.Error), 80))
	}
	if err = a.WriteTable(t.Table); err == nil && next != "" {
		fmt.Fprintf(a.Err, "next page: --cursor %s\n", next)
	}
	return err
}

// dismissedLetter returns a dismissed job with the facts of its death. If the job is not dismissed, it returns notDead.
func dismissedLetter(ctx context.Context, st *store.Store, id tree.ID, notDead error) (*dlq.Letter, []term.Field, error) {
	job, err := st.Job(ctx, id)
	if err != nil {
		return nil, nil, app.NotFound(err, "job", id)
	}
	list, _, err := decision.List(ctx, pgdb.Of(st), deadletter.DeadFilter{IDs: []tree.ID{id}}, deadletter.Page{})
	if len(list) == 0 {
		return nil, nil, cmp.Or(err, fmt.Errorf("%w (see coppice job show %d)", notDead, id))
	}
	d, letter := list[0], &dlq.Letter{JobRow: *job}
	letter.Reason, letter.Error, letter.Fingerprint, letter.FailedAt = d.Entry.Reason, d.Entry.Error, d.Entry.Fingerprint, &d.Entry.FailedAt
	letter.Errors, err = st.Errors(ctx, id, jobsql.MaxPage)
	return letter, []term.Field{{"dismissed", human.OneLine(d.By.Reason, storetype.MaxReasonBytes)}}, err
}
