package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/shell"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// target is which dead letters an act is for: those that are named, or all that match a filter.
type target struct {
	ids    []tree.ID
	filter dlq.Filter
}

// chosen names the target in a sentence.
func (t target) chosen() string {
	if len(t.ids) == 0 {
		return "the matching dead letters"
	}
	if len(t.ids) == 1 {
		return fmt.Sprintf("dead letter %d", t.ids[0])
	}
	return plural(len(t.ids), "dead letter", "dead letters")
}

// means is the filter that matches the target.
func (t target) means() dlq.Filter {
	if len(t.ids) > 0 {
		return dlq.Filter{IDs: t.ids}
	}
	return t.filter
}

// targetFlags are an act's operands and its filter.
type targetFlags struct {
	filter   *filterFlags
	all      bool
	matching bool            // said, which changes nothing: without ids it is so
	names    map[string]bool // of the flags that narrow
}

// until leaves out what dies from a moment on, such as while somebody thinks about the answer: it was not
// what they were asked about.
func (t *target) until(at time.Time) {
	if t.filter.FailedBefore.IsZero() || at.Before(t.filter.FailedBefore) {
		t.filter.FailedBefore = at
	}
}

func newTargetFlags(cmd *cobra.Command) *targetFlags {
	f := &targetFlags{names: map[string]bool{}}
	cmd.Flags().BoolVar(&f.matching, "matching", false, "select by filter (the default without IDs)")
	before := map[string]bool{}
	cmd.Flags().VisitAll(func(flag *pflag.Flag) { before[flag.Name] = true })
	f.filter = newFilterFlags(cmd)
	cmd.Flags().BoolVar(&f.all, "all", false, "select all dead letters, unless a filter narrows the selection")
	cmd.Flags().VisitAll(func(flag *pflag.Flag) { f.names[flag.Name] = !before[flag.Name] })
	cmd.Args = cobra.ArbitraryArgs
	return f
}

// open reads the command line, and then opens the database, whose clock says what was so long ago.
func (f *targetFlags) open(a *App, cmd *cobra.Command, g *globals, args []string) (t target, db *database, st *store.Store, err error) {
	narrowed := false
	cmd.Flags().Visit(func(flag *pflag.Flag) { narrowed = narrowed || f.names[flag.Name] })
	f.filter.typed.All = f.all
	if err = f.filter.check(cmd); err != nil {
		return t, nil, nil, err
	}
	if t.ids, err = input.JobIDs(args, func(arg string) ([]int64, error) { return parseIDs(cmd, arg) }); err != nil {
		return t, nil, nil, usage(cmd, "%v", err)
	}
	warnIfGrouped(cmd, args...)
	switch {
	case len(t.ids) > 0 && (narrowed || f.matching):
		err = usage(cmd, "IDs and filter flags cannot be used together")
	case len(t.ids) > dlq.MaxEntries:
		err = usage(cmd, "too many IDs: got %s, the maximum is %s", count(len(t.ids)), count(dlq.MaxEntries))
	case len(t.ids) == 0 && f.filter.isZero():
		err = usage(cmd, "no dead letters selected: pass IDs, a filter such as --queue or --tree, or --all")
	}
	if err != nil {
		return t, nil, nil, err
	}
	if db, st, err = a.open(cmd.Context(), g); err != nil {
		return t, nil, nil, err
	}
	if t.filter, err = f.filter.filter(cmd, st); err != nil {
		db.close(cmd.Context())
	}
	return t, db, st, err
}

func (a *App) dlqRetry(g *globals) *cobra.Command {
	var asJSON, yes, dryRun bool
	var by store.By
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
After Ctrl-C, any reaper continues it: see "coppice dlq bulk". --rate never splits a tree; the next
tree waits longer instead.

--canary retries a few trees first (dead letters, with --only) and continues if enough succeed in
time. Jobs that can never succeed fail the canary, so select one cause with --fingerprint and
--only. Dead letters that a finalizer would otherwise run without are always restored together.

The command also asks before it repeats an interrupted step that must not run twice. If the step did
complete, record that first with "coppice dlq edit ID --step-done NAME".

` + filterHelp,
		Example: `  coppice dlq retry 4711
  coppice dlq retry --fingerprint 71c0a9f4d2e85b36 --only --rate 500 --canary 20
  coppice dlq retry --text "connection refused" --dry-run
  coppice dlq retry 4711 --reopen --yes --json`,
	}
	flags := cmd.Flags()
	read := newTargetFlags(cmd)
	flags.BoolVar(&o.Only, "only", false, "restore only the job and its dead ancestors and descendants")
	flags.BoolVar(&o.Detach, "detach", false, "restore each orphan as the root of a new tree")
	flags.BoolVar(&o.Reopen, "reopen", false, "restore the completed ancestors of orphans and run them again")
	flags.BoolVar(&o.Again, "again", false, "include jobs that failed again after five retries")
	flags.DurationVar(&o.Delay, "delay", 0, "delay jobs that could run immediately, e.g. 30m or 1d")
	flags.DurationVar(&o.Spread, "spread", 0, "spread start times evenly over this duration (not with --rate)")
	flags.IntVar(&priority, "priority", 0, "set the priority of the restored jobs (default: unchanged)")
	groupFlags(flags, retryGroup, "only", "detach", "reopen", "again", "delay", "spread", "priority")
	bulk.add(flags)
	flags.BoolVar(&dryRun, "dry-run", false, "show what would be restored, without changing anything")
	yesFlag(cmd, &yes)
	byFlags(cmd, &by)
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		if flags.Changed("priority") {
			o.Priority = &priority
		}
		if err := bulk.check(cmd, o); err != nil {
			return err
		}
		t, db, st, err := read.open(a, cmd, g, args)
		if err != nil {
			return err
		}
		defer db.close(ctx)
		letters := dlq.New(st)
		answer := view.Retry{DryRun: dryRun}
		began, err := st.Now(ctx)
		if err != nil {
			return err
		}
		plan, matched, err := a.planRetry(ctx, letters, t, o)
		if err != nil {
			return err
		}
		answer.Fill(&plan.Restored)
		answer.Matched, answer.More = matched, matched != nil && *matched > dlq.PlanEntries
		answer.Sample, answer.HeldKeys, answer.KeysHeld = append([]tree.ID{}, plan.Sample...), append([]store.HeldKey{}, plan.HeldKeys...), plan.KeysHeld
		answer.KeysShared = plan.KeysShared
		answer.Groups = plan.Groups
		answer.InFlight, answer.HalfDone = plan.InFlight, append([]store.HalfDone{}, plan.HalfDone...)
		none := matched != nil && *matched == 0
		read.filter.warnOfUnknown(cmd, st, !none)
		if !dryRun && !none && !onlyRefusals(answer, plan) {
			// Of those that are named there are as many as somebody typed.
			if len(t.ids) == 0 && (plan.Jobs > 0 || answer.More) || plan.InFlight > 0 {
				if err := a.confirm(cmd, yes, planSentence(t, answer, plan)); err != nil {
					return err
				}
			}
			if !yes {
				t.until(began)
			}
			if len(t.ids) == 0 || bulk.asked(flags) {
				return a.retryBulk(ctx, st, t, by, o, &bulk, answer, asJSON)
			}
			var got *dlq.Retried
			got, err = letters.Retry(ctx, by, o, t.ids...)
			a.halfWay(ctx, err)
			answer.Fill(got)
		}
		if err == nil {
			err = nothingCame(t, answer)
		}
		if asJSON {
			return errors.Join(a.writeJSON(answer), err)
		}
		if none {
			_, err := fmt.Fprintln(a.Out, "no dead letters match; no changes made")
			return err
		}
		return errors.Join(a.writeRetry(answer), err)
	}
	return cmd
}

// planRetry says what a retry would do, and how many dead letters match a filter.
func (a *App) planRetry(ctx context.Context, letters *dlq.Letters, t target, o dlq.Options) (*dlq.Plan, *int64, error) {
	if len(t.ids) > 0 {
		plan, err := letters.Plan(ctx, o, t.ids...)
		return plan, nil, err
	}
	plan, matched, err := letters.PlanMatching(ctx, o, t.filter)
	return plan, &matched, err
}

// nothingCame makes a retry of dead letters of which none came back a negative answer, but for a filter that
// nothing matches.
func nothingCame(t target, r view.Retry) error {
	if r.Jobs == 0 && (len(t.ids) > 0 || len(r.Refused) > 0 && !r.DryRun) {
		return errAnswered
	}
	return nil
}

// onlyRefusals says that all that is meant would be refused: no bulk operation is started for that.
func onlyRefusals(r view.Retry, plan *dlq.Plan) bool {
	return !r.More && plan.Jobs == 0 && plan.Reopened == 0 && len(plan.Refused) > 0
}

// planSentence says what a retry is about to do.
func planSentence(t target, r view.Retry, plan *dlq.Plan) string {
	text := fmt.Sprintf("retry %s: %s", t.chosen(), cameBack(r, "would be restored"))
	if r.Matched != nil {
		text = fmt.Sprintf("retry %s: ", plural(*r.Matched, "matching dead letter", "matching dead letters"))
		if r.More {
			text += fmt.Sprintf("for the oldest %s, ", count(dlq.PlanEntries))
		}
		text += cameBack(r, "would be restored")
	}
	if r.KeysHeld > 0 {
		text += fmt.Sprintf("; %s held by newer jobs, which will also run", plural(r.KeysHeld, "dedup key is", "dedup keys are"))
	}
	if r.KeysShared > 0 {
		text += fmt.Sprintf("; %s of these jobs share dedup keys and may run concurrently", count(r.KeysShared))
	}
	if r.Groups > 0 {
		text += fmt.Sprintf("; live jobs of %s will wait for the delayed jobs", plural(r.Groups, "group", "groups"))
	}
	if r.InFlight > 0 {
		text += fmt.Sprintf("; %s would repeat an interrupted step that must not run twice%s", count(r.InFlight), halfDone(r.HalfDone))
	}
	if n := len(plan.Refused); n > 0 {
		text += fmt.Sprintf("; %s refused", count(n))
		if often := r.Refused[store.RefusedOften]; often > 0 {
			text += fmt.Sprintf(", %s of them for failing repeatedly (use --again to include them)", count(often))
		}
	}
	return text + "."
}

// halfDone names the steps that a retry repeats, a few of them.
func halfDone(some []store.HalfDone) string {
	var said []string
	for _, h := range some[:min(len(some), 3)] {
		said = append(said, fmt.Sprintf("%q of %d", oneLine(h.Step, 60), h.ID))
	}
	if len(some) > len(said) {
		said = append(said, "...")
	}
	return " (" + strings.Join(said, ", ") + ")"
}

// cameBack says what comes back.
func cameBack(r view.Retry, verb string) string {
	text := fmt.Sprintf("%s in %s %s", jobs(r.Jobs), plural(r.Trees, "tree", "trees"), verb)
	for _, part := range []struct {
		n         int
		one, many string
	}{
		{r.Waiting, "waits for children", "wait for children"},
		{r.Again, "live finalizer waits again", "live finalizers wait again"},
		{r.Stopped, "of them is running and is stopped", "of them are running and are stopped"},
		{r.Reopened, "reopened from the history", "reopened from the history"},
		{r.Detached, "detached as a root", "detached as roots"},
		{r.Keys, "dedup key dropped", "dedup keys dropped"},
		{r.Left, "dead letter remains in these trees", "dead letters remain in these trees"},
	} {
		if part.n > 0 {
			text += ", " + plural(part.n, part.one, part.many)
		}
	}
	return text
}

func (a *App) writeRetry(r view.Retry) error {
	verb := "restored"
	if r.DryRun {
		verb = "would be restored"
	}
	if _, err := fmt.Fprintln(a.Out, cameBack(r, verb)); err != nil {
		return err
	}
	if r.DryRun && r.More {
		fmt.Fprintf(a.Out, "the plan covers the oldest %s; %s match\n", count(dlq.PlanEntries), plural(*r.Matched, "dead letter", "dead letters"))
	}
	if r.DryRun && len(r.Sample) > 0 {
		fmt.Fprintf(a.Out, "  for example: %s\n", strings.Trim(fmt.Sprint(r.Sample), "[]"))
	}
	if r.Groups > 0 {
		fmt.Fprintf(a.Out, "  live jobs of %s will wait for the delayed jobs ahead of them\n", plural(r.Groups, "group", "groups"))
	}
	for _, k := range r.HeldKeys {
		fmt.Fprintf(a.Out, "  dedup key %s of job %d is held by live job %d; both will run\n", oneLine(k.Key, 60), k.ID, k.By)
	}
	if r.KeysShared > 0 {
		fmt.Fprintf(a.Out, "  %s of these jobs share dedup keys and may run concurrently\n", count(r.KeysShared))
	}
	for _, h := range r.HalfDone {
		for step := range strings.SplitSeq(h.Step, tree.StepSeparator) {
			if r.DryRun {
				fmt.Fprintf(a.Out, "  job %d would repeat the interrupted step %q; if the step completed, run: %s\n",
					h.ID, oneLine(step, 60), a.stepDoneCommand(h.ID, shell.Quote(step)))
			}
		}
	}
	return a.writeRefusals(r.Refused, r.Refusals)
}

// writeRefusals lists what was refused.
func (a *App) writeRefusals(counts map[store.RefusedBecause]int, first []view.Refusal) error {
	n := 0
	for _, because := range slices.Sorted(maps.Keys(counts)) {
		n += counts[because]
	}
	if n == 0 {
		return nil
	}
	fmt.Fprintf(a.Out, "refused: %s\n", count(n))
	for _, r := range first {
		fmt.Fprintln(a.Out, "  "+a.retarget(harmless(strings.TrimPrefix(r.Sentence, "coppice: "))))
	}
	if n > len(first) {
		fmt.Fprintf(a.Out, "  and %s more\n", count(n-len(first)))
	}
	if counts[store.RefusedOften] > 0 {
		fmt.Fprintln(a.Out, "hint: these jobs failed repeatedly; check the error and edit them, or force with --again")
	}
	switch {
	case counts[store.RefusedOrphan] > 0:
		fmt.Fprintln(a.Out, "hint: use --reopen to restore completed ancestors too, or --detach to make each orphan a root")
	case counts[store.RefusedCancelled]+counts[store.RefusedGone]+counts[store.RefusedResultsGone]+counts[store.RefusedHalfDone] > 0:
		fmt.Fprintln(a.Out, "hint: use --detach to make each orphan a root")
	}
	return nil
}
