package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (a *App) dlqRetry() *cobra.Command {
	var dryRun bool
	var o dlq.Options
	var priority int
	var bulk bulkFlags
	cmd := &cobra.Command{
		Use:   "retry [ID ...]",
		Short: "Retry dead letters with their trees",
		Long: `Retry dead letters, selected by ID or by filter, together with the rest of their trees.

A retry restores the dead root, dead siblings and their descendants; the finalizers above them wait
again. It resets attempts, errors, age and holds (a job restored into a held branch is held), and
drops dedup keys, which newer jobs may own. Completed jobs do not run again. An orphan (a dead
letter whose parent has finished) needs --reopen or --detach. Delayed jobs keep their place in their
groups, so later jobs of those groups wait for them.

With a filter, the command shows the plan, asks for confirmation, then starts and watches a bulk
operation. This retries the dead letters that existed when it started, oldest first and once each.
After Ctrl-C, any reaper continues it: see "coppice bulk". --rate never splits a tree; the next
tree waits longer instead.

--canary retries a few trees first (dead letters, with --only) and continues if enough succeed in
time. Jobs that can never succeed fail the canary, so select one cause with --fingerprint and
--only. Dead letters that a finalizer would otherwise run without are always restored together.

The command also asks before it repeats an interrupted step that must not run twice. If the step did
complete, record that first with "coppice dlq edit ID --step-done NAME".`,
		Example: `  coppice dlq retry 4711
  coppice dlq retry --fingerprint 71c0a9f4d2e85b36 --only --rate 500 --canary 20
  coppice dlq retry --text "connection refused" --dry-run
  coppice dlq retry 4711 --reopen --yes --json`,
	}
	flags := cmd.Flags()
	selection := newTargetFlags(cmd)
	flags.BoolVar(&o.Only, "only", false, "restore only the job and its dead ancestors and descendants")
	flags.BoolVar(&o.Detach, "detach", false, "restore each orphan as the root of a new tree")
	flags.BoolVar(&o.Reopen, "reopen", false, "restore the completed ancestors of orphans and run them again")
	flags.BoolVar(&o.Again, "again", false, "include jobs that failed again after five retries")
	flags.DurationVar(&o.Delay, "delay", 0, "delay jobs that could run immediately, e.g. 30m or 1d")
	flags.DurationVar(&o.Spread, "spread", 0, "spread start times evenly over this duration (not with --rate)")
	flags.IntVar(&priority, "priority", 0, "set the priority of the restored jobs (default: unchanged)")
	groupFlags(flags, retryGroup, "only", "detach", "reopen", "again", "delay", "spread", "priority")
	bulk.addRetry(flags)
	flags.BoolVar(&dryRun, "dry-run", false, "show what would be restored, without changing anything")
	a.addChangeFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		if flags.Changed("priority") {
			o.Priority = &priority
		}
		if err := bulk.check(cmd, o); err != nil {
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
		result, err := planRetry(ctx, letters, t, o, dryRun)
		if err != nil {
			return err
		}
		noMatch := result.Matched != nil && *result.Matched == 0
		selection.filter.warnUnknown(cmd, st, !noMatch)
		if noMatch {
			return a.writeResult(result, "no dead letters match; no changes made")
		}
		if dryRun || allRefused(result) {
			return errors.Join(a.writeRetry(result), retryExitError(t, result))
		}
		// A list of IDs needs no confirmation, unless a step would be repeated.
		if len(t.ids) == 0 && (result.Jobs > 0 || result.More) || result.InFlight > 0 {
			if err := a.confirm(cmd, describePlan(t, result)); err != nil {
				return err
			}
		}
		if !a.flags.yes {
			t.excludeAfter(began)
		}
		if len(t.ids) == 0 || anyBulkFlagSet(flags) {
			return a.runBulk(ctx, st, t, bulk.spec(o), bulk, func(b dlq.Bulk) error {
				result.SetBulk(b)
				return a.writeRetry(result)
			})
		}
		got, err := letters.Retry(ctx, a.flags.by, o, t.ids...)
		a.hintRerun(ctx, err)
		result.SetResult(got)
		return errors.Join(a.writeRetry(result), cmp.Or(err, retryExitError(t, result)))
	}
	return cmd
}

func planRetry(ctx context.Context, letters *dlq.Letters, t target, o dlq.Options, dryRun bool) (view.Retry, error) {
	var (
		plan    *dlq.Plan
		matched *int64
		err     error
	)
	if len(t.ids) > 0 {
		plan, err = letters.Plan(ctx, o, t.ids...)
	} else {
		matched = new(int64)
		plan, *matched, err = letters.PlanMatching(ctx, o, t.filter)
	}
	if err != nil {
		return view.Retry{}, err
	}
	return view.NewRetry(plan, matched, dryRun), nil
}

// retryExitError fails a retry that restored nothing, unless its filter matched nothing.
func retryExitError(t target, r view.Retry) error {
	if r.Jobs == 0 && (len(t.ids) > 0 || len(r.Refused) > 0 && !r.DryRun) {
		return errReported
	}
	return nil
}

// allRefused reports whether the whole selection would be refused, in which case no bulk operation is started.
func allRefused(r view.Retry) bool {
	return !r.More && r.Jobs == 0 && r.Reopened == 0 && len(r.Refused) > 0
}

// describePlan describes a retry for the confirmation prompt.
func describePlan(t target, r view.Retry) string {
	selection := human.Plural(len(t.ids), "dead letter")
	switch {
	case r.Matched != nil:
		selection = human.Plural(*r.Matched, "matching dead letter")
	case len(t.ids) == 1:
		selection = "dead letter " + t.ids[0].String()
	}
	partial := textIf(r.More, "for the oldest "+human.Count(dlq.PlanEntries)+", ")
	text := fmt.Sprintf("retry %s: %s%s", selection, partial, describeRestored(r, "would be restored"))
	if r.KeysHeld > 0 {
		text += fmt.Sprintf("; %s held by newer jobs, which will also run", human.Inflect(r.KeysHeld, "dedup key is", "dedup keys are"))
	}
	if r.KeysShared > 0 {
		text += fmt.Sprintf("; %s of these jobs share dedup keys and may run concurrently", human.Count(r.KeysShared))
	}
	if r.Groups > 0 {
		text += fmt.Sprintf("; live jobs of %s will wait for the delayed jobs", human.Plural(r.Groups, "group"))
	}
	if r.InFlight > 0 {
		text += fmt.Sprintf("; %s would repeat an interrupted step that must not run twice%s",
			human.Count(r.InFlight), describeSteps(r.HalfDone))
	}
	if n := r.Total(); n > 0 {
		text += fmt.Sprintf("; %s refused", human.Count(n))
		if repeated := r.Refused[store.RefusedOften]; repeated > 0 {
			text += fmt.Sprintf(", %s of them for failing repeatedly (use --again to include them)", human.Count(repeated))
		}
	}
	return text + "."
}

// describeSteps names the first few interrupted steps that a retry would repeat.
func describeSteps(steps []store.HalfDone) string {
	var names []string
	for _, h := range steps[:min(len(steps), 3)] {
		names = append(names, fmt.Sprintf("%q of %d", human.OneLine(h.Step, 60), h.ID))
	}
	if len(steps) > len(names) {
		names = append(names, "...")
	}
	return " (" + strings.Join(names, ", ") + ")"
}

// describeRestored summarizes the counts of a retry.
func describeRestored(r view.Retry, verb string) string {
	text := fmt.Sprintf("%s in %s %s", human.Plural(r.Jobs, "job"), human.Plural(r.Trees, "tree"), verb)
	for _, part := range []struct {
		n         int
		one, many string
	}{
		{r.Waiting, "waits for children", "wait for children"},
		{r.Again, "live finalizer waits again", "live finalizers wait again"},
		{r.Stopped, "of them stopped while running", "of them stopped while running"},
		{r.Reopened, "reopened from the history", "reopened from the history"},
		{r.Detached, "detached as a root", "detached as roots"},
		{r.Keys, "dedup key dropped", "dedup keys dropped"},
		{r.Left, "dead letter remains in these trees", "dead letters remain in these trees"},
	} {
		if part.n > 0 {
			text += ", " + human.Inflect(part.n, part.one, part.many)
		}
	}
	return text
}

func (a *App) writeRetry(r view.Retry) error {
	verb := "restored"
	if r.DryRun {
		verb = "would be restored"
	}
	text := describeRestored(r, verb)
	add := func(format string, args ...any) { text += "\n" + fmt.Sprintf(format, args...) }
	if r.DryRun && r.More {
		add("the plan covers the oldest %s; %s match", human.Count(dlq.PlanEntries), human.Plural(*r.Matched, "dead letter"))
	}
	if r.DryRun && len(r.Sample) > 0 {
		add("  for example: %s", strings.Trim(fmt.Sprint(r.Sample), "[]"))
	}
	if r.Groups > 0 {
		add("  live jobs of %s will wait for the delayed jobs ahead of them", human.Plural(r.Groups, "group"))
	}
	for _, k := range r.HeldKeys {
		add("  dedup key %s of job %d is held by live job %d; both will run", human.OneLine(k.Key, 60), k.ID, k.By)
	}
	if r.KeysShared > 0 {
		add("  %s of these jobs share dedup keys and may run concurrently", human.Count(r.KeysShared))
	}
	for _, h := range r.HalfDone {
		for step := range strings.SplitSeq(h.Step, tree.StepSeparator) {
			if r.DryRun {
				add("  job %d would repeat the interrupted step %q; if the step completed, run: %s",
					h.ID, human.OneLine(step, 60), a.stepDoneCommand(h.ID, step))
			}
		}
	}
	return a.writeWithRefusals(r, r.RefusalSummary, text)
}
