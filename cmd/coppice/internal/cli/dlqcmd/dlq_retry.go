package dlqcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const retryCasesHelp = `What a retry does in special cases:
  - Other dead letters in a selected job's tree are restored too, unless you pass --only.
  - A step whose signal was rejected stays dead if you select it only with --all.
  - Jobs restored into a held tree or branch are held too, and do not run. --release lifts the hold.
  - An orphan (a dead letter whose parent has finished) is refused without --reopen or --detach.
  - A tree whose failure job undoes its work is refused without --allow-undone.
  - A harmful finding stops its tree, as when a step would run on an outdated input. The plan names
    its code, and --allow CODE goes ahead anyway.
  - If a tree was rerun, a filter skips its dead letters. To retry them anyway, pass their IDs.
  - If a newer job has taken a dead letter's dedup key, both run. --skip-superseded cancels the dead
    letter and its descendants instead. --superseded-by does so for any field, such as args.sku.
  - A job whose once-only work may have happened stays dead, unless you pass its ID, or your filter
    matches it and you pass --allow undecided. Both say that the work did not happen. So first use
    "coppice dlq complete" where it did, or "coppice dlq edit --step-done" for an effect.`

const bulkRetryHelp = `A bulk operation retries the dead letters that existed when it started, oldest first and once each.
A tree returns in parts if it has more than 20 dead letters, and more than the canary or one second
of the rate allows. Its finalizers wait for the last part.

--canary retries the oldest few trees first, and continues only if enough of them succeed in time.
The plan names the causes that these trees do not cover. To leave out jobs that are sure to fail
again, pass --exclude-cause and --only.

In a tree that returns in parts, and with --only, the canary counts dead letters instead of trees.`

func dlqRetry(a *app.App) *cobra.Command {
	var failOnRefused bool
	var o deadletter.RestoreOptions
	var priority int
	var bulkFlags jobcmd.BulkFlags
	cmd := &cobra.Command{
		Use:   "retry [ID ...]",
		Short: "Retry dead letters with their trees",
		Long: `Retry dead letters, selected by ID or by filter, together with the rest of their trees.

A retry restores the dead root, dead siblings and their descendants; the finalizers above them wait
again. It resets attempts, errors and age, and drops dedup keys. Completed jobs do not run again: to
repeat work that completed wrongly, use "coppice tree rerun".

Start with --dry-run. It shows the plan for the whole selection, and the flag that changes each
line. If some jobs are out of date or got further than the rest, it gives a --where to select them.

With a filter, the command shows the plan, asks for confirmation, then starts and watches a bulk
operation. After Ctrl-C, any reaper continues the operation: see "coppice bulk".

The exit code is 1 if selected work is lost, stopped, undecided or refused, or if no given ID is
retried. Orphans, and work that was rejected, dismissed, given up or replaced, are no failure.`,
		Example: `  coppice dlq retry 4711
  coppice dlq retry --cause 37f06acd --dry-run
  coppice dlq retry --cause 37f06acd --canary 20 --rate 500 --why "smtp is back"
  coppice dlq retry --where 'error~connection refused' --where args.site=7 --wait
  coppice dlq retry --cause 5b1e90c4 --allow undecided --why "the bank has none of these"
  coppice dlq retry --kind update_price --superseded-by args.sku`,
	}
	flags := cmd.Flags()
	selection := newTargetFlags(cmd)
	addRestoreFlags(flags, &o)
	flags.StringVar(&o.SupersededBy, "superseded-by", "", "cancel dead letters if a newer job has their kind and this `field`")
	flags.BoolVar(&o.Again, "again", false, "include jobs that failed again after five retries")
	flags.DurationVar(&o.Spread, "spread", 0, "spread start times evenly over this duration (not with --rate)")
	flags.IntVar(&priority, "priority", 0, "set the priority of the restored jobs (default: unchanged)")
	app.GroupFlags(flags, app.RetryGroup, "superseded-by", "again", "spread", "priority")
	app.ExplainFlags(cmd, app.RetryGroup, retryCasesHelp)
	bulkFlags.AddRetry(flags)
	app.ExplainFlags(cmd, app.BulkGroup, bulkRetryHelp)
	flags.Bool("dry-run", false, "show what would be restored, without changing anything")
	flags.BoolVar(&a.Flags.Verbose, "verbose", false, "list up to 100 examples for each line of the plan")
	flags.BoolVar(&failOnRefused, "fail-on-refused", false, "exit with status 1 if any selected dead letter is left out, even an orphan")
	a.AddStrictFlag(cmd)
	a.AddChangeFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		o.Strict = a.Flags.Strict
		strict := failOnRefused || o.Strict
		if flags.Changed("priority") {
			o.Priority = &priority
		}
		if flags.Changed("superseded-by") && o.SupersededBy == "" {
			return app.Usage(cmd, "--superseded-by needs a field, such as args.sku")
		}
		if err := bulkFlags.Check(cmd, o); err != nil {
			return err
		}
		if failOnRefused && bulkFlags.NoWait {
			return app.Usage(cmd, "--fail-on-refused and --no-wait cannot be used together: refusals are known only at the end")
		}
		s, sel, err := selection.open(a, cmd, args)
		if err != nil {
			return err
		}
		p, err := s.PlanRetry(ctx, sel, bulkFlags.Spec(o))
		if errors.Is(err, tree.ErrStrict) && a.Flags.JSON { // the text has only the findings, so that they stand out
			p.Result.DryRun = true
			return cmp.Or(WriteRetry(a, p.Result), err)
		}
		if err != nil {
			return err
		}
		a.WarnOfFindings(p.Result.UnstatedFindings())
		noMatch := !sel.ByID && *p.Result.Matched == 0
		selection.WarnUnknown(cmd, s.Store, !noMatch)
		if noMatch {
			return a.WriteResult(p.Result, "no dead letters match; no changes made")
		}
		defer suggestTrees(ctx, a, s.Store, p.Result.Refusals)
		if !sel.ByID && !p.Empty && !a.Flags.JSON && (s.DryRun || !a.Flags.Yes) { // a person reads the plan
			warnOfUnusual(ctx, a, s, sel.Filter)
		}
		bulkFlags.WarnOfUnreachableStop(a, p.Result.Jobs+p.Result.Reopened)
		if s.DryRun || p.Empty {
			return errors.Join(WriteRetry(a, p.Result), endOfRetry(p.Result, strict).report(a))
		}
		showsPlan := needsConfirmation(p.Result, sel.ByID, a.InTerminal)
		if showsPlan {
			if err := a.Confirm(cmd, describePlan(a, sel.Filter.IDs, p.Result)); err != nil {
				return err
			}
		} else if !a.Flags.Yes {
			p.ExcludeLater()
		}
		a.Bind(p)
		if !showsPlan && !a.Flags.JSON {
			warnOfKeys(a, &p.Result)
		}
		if p.InBulk || jobcmd.AnyBulkFlagSet(flags) {
			if !showsPlan {
				a.WriteLifts("hold", p.Result.Lifts)
				warnWithoutPlan(a, &p.Result)
			}
			return retryInBulk(ctx, a, s.Store, p, bulkFlags, strict)
		}
		err = p.Apply(ctx)
		a.HintRerun(ctx, err)
		return errors.Join(WriteRetry(a, p.Result), cmp.Or(err, endOfRetry(p.Result, strict).report(a)))
	}
	app.UsualFlags(cmd, "cause", "where", "dry-run", "canary", "rate", "wait", "why")
	return cmd
}

// needsConfirmation reports whether a retry shows its plan and asks. A list of IDs does not, unless once-only work may be repeated, or
// a person at a terminal can still prevent something.
func needsConfirmation(r view.Retry, byID, inTerminal bool) bool {
	switch {
	case r.InFlight > 0, !byID && r.Jobs+r.Skipped > 0:
		return true
	case !inTerminal:
		return false
	}
	bringsProtected := r.Unselected != nil && r.Unselected.Kept+r.Unselected.Rejected > 0
	overrules := r.AlreadyRerun+r.GivenUp > 0
	mayHarm := r.SomeGotFurther() || r.HasSideEffects() || r.KeysHeld+r.KeysCompleted > 0
	return bringsProtected || overrules || mayHarm
}

// addRestoreFlags adds the options of a retry that "dlq edit" has too, and returns their names.
func addRestoreFlags(flags *pflag.FlagSet, o *deadletter.RestoreOptions) []string {
	flags.BoolVar(&o.Only, "only", false, "restore only the job and its dead ancestors and descendants")
	flags.BoolVar(&o.Detach, "detach", false, "restore each orphan as the root of a new tree")
	flags.BoolVar(&o.Reopen, "reopen", false, "restore the completed ancestors of orphans and run them again")
	flags.BoolVar(&o.SkipSuperseded, "skip-superseded", false, "cancel dead letters whose dedup key a newer job has taken")
	flags.BoolVar(&o.Release, "release", false, "lift the holds of the trees and branches that jobs are restored into")
	flags.BoolVar(&o.AllowUndone, "allow-undone", false, "include trees whose undo job has ended, completed or not")
	app.AddAllowFlag(flags, &o.Allow, app.AllowHelp)
	flags.DurationVar(&o.Delay, "delay", 0, "delay jobs that could run immediately, e.g. 30m or 1d")
	names := []string{"only", "detach", "reopen", "skip-superseded", "release", "allow", "allow-undone", "delay"}
	app.GroupFlags(flags, app.RetryGroup, names...)
	return names
}

// retryInBulk runs a planned retry as a bulk operation. If strict is set, the command fails if the retry left out any of the plan.
func retryInBulk(ctx context.Context, a *app.App, st *store.Store, p *ops.Plan[view.Retry], bulkFlags jobcmd.BulkFlags, strict bool) error {
	plan := p.Result
	err := jobcmd.RunBulk(ctx, a, st, p, bulkFlags, func(b bulk.Bulk) error {
		p.Result.SetBulk(b)
		return WriteRetry(a, p.Result)
	})
	if err != nil {
		return err
	}
	if bulkFlags.NoWait { // the plan tells what the operation will not accept
		return endOfRetry(plan, strict).report(a)
	}
	b, err := bulk.Get(ctx, pgdb.Of(st), p.Started.ID)
	if err != nil {
		return err
	}
	if b.Sums.Skipped > 0 && !a.Flags.JSON {
		fmt.Fprintln(a.Out, human.Plural(b.Sums.Skipped, "superseded job")+" cancelled")
	}
	if b.Sums.Held > 0 && !a.Flags.JSON {
		a.Hint(`warning: %s held and will not run; see "coppice tree release"`,
			human.Inflect(b.Sums.Held, "restored job is", "restored jobs are"))
	}
	return endOfBulk(b, plan, strict).report(a)
}

// describePlan describes a retry for the confirmation prompt.
func describePlan(a *app.App, ids []tree.ID, r view.Retry) string {
	selection := human.Plural(len(ids), "dead letter")
	switch {
	case r.Matched != nil:
		selection = human.Plural(*r.Matched, "matching dead letter")
	case len(ids) == 1:
		selection = "dead letter " + ids[0].String()
	}
	r.DryRun = true
	summary := "retry " + selection + ": " + describeRestored(r, "would be restored") + "."
	return strings.Join(append([]string{summary}, planLines(a, r)...), "\n")
}

// describeRestored summarizes the counts of a retry.
func describeRestored(r view.Retry, verb string) string {
	text := fmt.Sprintf("%s in %s %s", human.Plural(r.Jobs, "job"), human.Plural(r.Trees, "tree"), verb)
	for _, part := range []struct {
		n         int
		one, many string
	}{
		{r.Waiting, "waits for other jobs", "wait for other jobs"},
		{r.Again, "live finalizer waits again", "live finalizers wait again"},
		{r.Stopped, "of them stopped while running", "of them stopped while running"},
		{r.Reopened, "reopened from the history", "reopened from the history"},
		{r.Detached, "detached as a root", "detached as roots"},
		{r.Released, "live job released", "live jobs released"},
		{r.Keys, "dedup key dropped", "dedup keys dropped"},
		{r.Left, "dead letter remains in these trees", "dead letters remain in these trees"},
	} {
		if part.n > 0 {
			text += ", " + human.Inflect(part.n, part.one, part.many)
		}
	}
	return text
}

// WriteRetry prints the result of a retry.
func WriteRetry(a *app.App, r view.Retry) error {
	verb := "restored"
	if r.DryRun {
		verb = "would be restored"
	}
	lines := []string{describeRestored(r, verb)}
	if r.DryRun && len(r.Sample) > 0 {
		lines = append(lines, "  for example: "+strings.Trim(fmt.Sprint(r.Sample), "[]"))
	}
	addRefusalHints(r.Refusals)
	return a.WriteResult(r, "%s", strings.Join(append(lines, planLines(a, r)...), "\n"))
}

// suggestTrees points out the trees whose dead letters the user may have meant by naming a job that is not dead.
func suggestTrees(ctx context.Context, a *app.App, st *store.Store, refusals []view.Refusal) {
	const maxHints = 3
	for _, r := range refusals[:min(len(refusals), maxHints)] {
		if r.State == "" {
			continue
		}
		node, err := cluster.ByID(ctx, pgdb.Of(st), r.ID)
		if err != nil {
			continue
		}
		st := pgdb.With(st, node.DB)
		job, err := st.Job(ctx, r.ID)
		if err != nil {
			continue // the hint is optional
		}
		switch plan, matched, err := deadletter.PreviewMatching(ctx, pgdb.Of(st), deadletter.DeadFilter{RootID: job.RootID}, deadletter.RestoreOptions{}); {
		case err != nil || matched == 0:
		case plan.Jobs > 0:
			a.Hint("hint: to retry the dead letters of its tree, run: coppice dlq retry --tree %d", job.RootID)
		default:
			a.Hint("hint: its tree has dead letters that a plain retry refuses; to see why, run: coppice dlq retry --tree %d --dry-run", job.RootID)
		}
	}
}
