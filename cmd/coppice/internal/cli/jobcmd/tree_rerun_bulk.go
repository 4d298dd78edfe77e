package jobcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// rerunBulkFlags make "tree rerun" apply to a selection.
type rerunBulkFlags struct {
	where      []string
	downstream bool
	bulk       BulkFlags
}

func (f *rerunBulkFlags) add(cmd *cobra.Command, request *ops.Rerun) {
	flags := cmd.Flags()
	flags.StringArrayVar(&f.where, "where", nil, "rerun the trees of the jobs that meet this `condition`; repeatable")
	flags.BoolVar(&f.downstream, "downstream", false, "also repeat the steps that were built on this work")
	flags.BoolVar(&request.Again, "again", false, "accept trees whose work has been rerun before")
	app.GroupFlags(flags, app.BulkGroup, "again")
	AddFailOnRefused(flags, &f.bulk.FailOnRefused)
	f.bulk.AddRate(flags, "trees")
	f.bulk.addCanary(flags, "rerun")
}

// checkOperands requires either an ID or a selection.
func (f *rerunBulkFlags) checkOperands(cmd *cobra.Command, args []string) error {
	switch {
	case f.where != nil && len(args) > 0:
		return app.Usage(cmd, "unexpected argument %q: pass either an ID or --where", args[0])
	case f.where != nil:
		return nil
	case AnyBulkFlagSet(cmd.Flags()) && !f.downstream:
		return app.Usage(cmd, "the flags of a bulk operation require --where or --downstream")
	}
	return app.Operands("ID")(cmd, args)
}

// run plans the bulk rerun, asks for confirmation, and starts and watches it.
func (f *rerunBulkFlags) run(a *app.App, cmd *cobra.Command, request ops.Rerun) error {
	if err := f.bulk.Check(cmd, deadletter.RestoreOptions{}); err != nil {
		return err
	}
	request.Pace = f.bulk.Rate
	request.Canary = f.bulk.Spec(deadletter.RestoreOptions{}).Canary
	request.Progress = planProgress(a)
	if err := request.Check(); err != nil {
		return app.AsUsage(cmd, err)
	}
	s, err := a.SessionOfAll(cmd)
	if err != nil {
		return err
	}
	p, err := s.PlanReruns(cmd.Context(), request)
	if err == nil {
		err = s.LabelRuns(cmd.Context(), &p.Result, nil)
	}
	if err != nil {
		return app.AsUsage(cmd, err)
	}
	a.WarnOfUnevaluated(p.Result.LeftOut, "job")
	end := PlanEnd{Shortfall: p.Result.Shortfall, LeavesOut: p.Result.Refused > 0, FailOnRefused: f.bulk.FailOnRefused, DryRun: s.DryRun}
	if p.Empty || s.DryRun {
		if err := writeRerunsPlan(a, p.Result); err != nil {
			return err
		}
		return end.Report(a, "rerun")
	}
	runs := view.List(p.Result.Trees, func(r view.Rerun) view.NamedRun { return view.NamedRun{RunLabel: r.RunLabel, Tree: r.Source} })
	writeRuns(a, runs)
	if err := a.Confirm(cmd, describeReruns(p.Result)); err != nil {
		return err
	}
	if request.Strict && a.Asks() { // a finding may have arisen during the prompt
		if _, err := s.PlanReruns(cmd.Context(), request); err != nil {
			return err
		}
	}
	return runRerunBulk(cmd.Context(), a, s.Store, p, f.bulk, end, p.Result.SetBulk)
}

// runRerunBulk starts and watches a bulk rerun. With --strict, it fails if a tree was left out in its turn.
func runRerunBulk[R any](
	ctx context.Context, a *app.App, st *store.Store, p *ops.Plan[R], flags BulkFlags, end PlanEnd, setBulk func(bulk.Bulk),
) error {
	err := RunBulk(ctx, a, st, p, flags, func(b bulk.Bulk) error {
		setBulk(b)
		return a.WriteJSON(p.Result)
	})
	if err != nil {
		return err
	}
	if !flags.NoWait && (a.Flags.Strict || flags.FailOnRefused) {
		b, err := bulk.Get(ctx, pgdb.Of(st), p.Started.ID)
		if err != nil {
			return err
		}
		if a.Flags.Strict && b.Trees < b.Matched {
			return &tree.StrictError{LeftOut: human.Plural(b.Matched-b.Trees, "tree")}
		}
		end.LeavesOut = end.LeavesOut || b.Refused > 0
	}
	return end.Report(a, "rerun")
}

// planProgress returns a function that reports on a long scan every few seconds.
func planProgress(a *app.App) func(examined int) {
	const interval = 3 * time.Second
	var mu sync.Mutex
	total, last := 0, time.Now()
	return func(examined int) {
		mu.Lock()
		defer mu.Unlock()
		total += examined
		if time.Since(last) >= interval {
			last = time.Now()
			a.Hint("still searching: %s examined; Ctrl-C stops without changes", human.Plural(total, "job"))
		}
	}
}

// writeRerunsPlan prints a plan that is not applied.
func writeRerunsPlan(a *app.App, r view.Reruns) error {
	if !a.Flags.JSON && len(r.Trees) > 0 {
		t := term.NewTable("tree>", "kind~", "repeated>", "reused>")
		for _, planned := range r.Trees {
			t.AddRow(planned.Source, ListedKind(planned.Jobs[0].Kind, planned.Run, true), planned.Repeated, planned.Reused) // the root always runs
		}
		if err := a.WriteTable(t); err != nil {
			return err
		}
		more := r.Matched - int64(len(r.Trees))
		fmt.Fprintln(a.Out, app.TextIf(more > 0, "and "+human.Count(more)+" more\n"))
	}
	return a.WriteResult(r, "%s\n%sno changes made", describeReruns(r), app.TextIf(r.DryRun, "dry run: "))
}

func describeReruns(r view.Reruns) string {
	summary := "There is nothing to rerun."
	if r.Matched > 0 {
		summary = fmt.Sprintf("A rerun of %s repeats %s%s and reuses %[2]s%[4]s.",
			human.Plural(r.Matched, "tree"), app.TextIf(r.Unchecked > 0, "at least "), human.Plural(r.Repeated, "job"), human.Count(r.Reused))
	}
	lines := []string{human.Inflect(r.Jobs, "job matches", "jobs match") + ". " + summary}
	periods := describePeriods(r.Trees...)
	if more := r.Matched - int64(len(r.Trees)); more > 0 && len(periods) > 0 {
		periods = append(periods, "  and "+human.Plural(more, "more tree"))
	}
	lines = append(lines, periods...)
	if r.Skipped > 0 {
		lines = append(lines, fmt.Sprintf("It skips %s (%s).", human.Plural(r.Skipped, "step"), listSkipped(r.Trees...)))
	}
	lines = append(lines, describeReplaced(r.CancelledJobs, r.CancelledDeadLetters)...)
	if r.Unchecked > 0 {
		lines = append(lines, fmt.Sprintf("Not yet checked or counted: %s, which may still be refused.", human.Plural(r.Unchecked, "tree")))
	}
	if r.Refused > 0 {
		lines = append(lines, fmt.Sprintf("%s refused (%s)%s:", human.Inflect(r.Refused, "tree is", "trees are"), describeRefusedBy(r.RefusedBy),
			app.TextIf(r.Refused > int64(len(r.Refusals)), ", for example")))
	}
	for _, refusal := range r.Refusals {
		lines = append(lines, "  "+app.SpellOptions(human.OneLine(refusal.String(), 1000)))
	}
	lines = slices.Concat(lines, DescribeOutdated(r.Outdates), describeRerunWarnings(r.Warnings, r.RerunFindings))
	return strings.Join(lines, "\n")
}

// rerunBulkSummary summarizes the progress of a bulk rerun. A tree whose rerun has failed or was cancelled does not count as rerun.
func rerunBulkSummary(b *bulk.Bulk) string {
	o := b.Rerun.Outcomes
	return fmt.Sprintf("%s of %s rerun (%s)", human.Count(b.Trees-o.Failed-o.Cancelled), human.Plural(b.Matched, "tree"), human.Plural(b.Jobs, "job")) +
		app.TextIf(o.Failed > 0, ", "+human.Count(o.Failed)+" failed") + app.TextIf(o.Cancelled > 0, ", "+human.Count(o.Cancelled)+" cancelled") +
		app.TextIf(b.Rerun.Unevaluated > 0, "; "+human.Plural(b.Rerun.Unevaluated, "job")+" could not be evaluated")
}

// describeRerunOutcomes counts the new trees by outcome.
func describeRerunOutcomes(r *dlqtype.RerunBulk) string {
	o := r.Outcomes
	return fmt.Sprintf("%s completed, %s failed, %s cancelled", human.Count(o.Completed), human.Count(o.Failed), human.Count(o.Cancelled)) +
		app.TextIf(o.Live > 0, ", "+human.Count(o.Live)+" still live") + app.TextIf(o.Unknown > 0, ", "+human.Count(o.Unknown)+" not recorded")
}

// describeRerunOptions lists the options of a bulk rerun by their flag names.
func describeRerunOptions(r *dlqtype.RerunBulk) string {
	return strings.Join(app.Without([]string{
		app.TextIf(r.FromKey != "", "from "+human.OneLine(r.FromKey, 200)), app.TextIf(r.Again, "again"), app.TextIf(r.Downstream, "downstream"),
		app.TextIf(r.RepeatOnceOnly, "repeat once-only"), app.TextIf(r.AllowUndone, "allow undone"), app.TextIf(r.UndoReused, "undo reused"),
		app.TextIf(r.Replace, "replace"), app.TextIf(len(r.Skip) > 0, "skip "+human.OneLine(strings.Join(r.Skip, " and "), 200)),
		app.TextIf(len(r.Repeat) > 0, "repeat "+human.OneLine(strings.Join(r.Repeat, " and "), 200)),
	}, ""), ", ")
}
