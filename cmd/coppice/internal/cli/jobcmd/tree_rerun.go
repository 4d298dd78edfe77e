package jobcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

func treeRerun(a *app.App) *cobra.Command {
	var request ops.Rerun
	var from, fansOut []string
	var dryRun bool
	var many rerunBulkFlags
	cmd := &cobra.Command{
		Use:   "rerun [ID]",
		Short: "Run trees again, whole or from one job",
		Long: `Insert a new tree that repeats one that has ended, and print its ID.

Use this for work that completed wrongly. For work that failed, use "coppice dlq retry".

--from repeats one job, its descendants, its dependents and its ancestors' finalizers, as well as
any work that the old tree left unfinished. The other results are reused. If a number is both an ID
and a key, write id:7 or key:7.

--skip leaves a step out. A harmful finding, such as an absent input, stops its tree: see --allow.
--replace cancels what is left of a stalled tree, without starting its failure job. Otherwise the
old tree is unchanged, but from then on a retry by filter skips its dead letters.

--downstream also repeats what was built on this work in any pipeline, and takes --skip
PIPELINE:STEP. If the tree has already been rerun, it repeats only the outdated steps.

Once-only effects run again only with --repeat-once-only. The command asks before it cancels jobs,
or repeats an operator's work. If the new tree reuses results and then fails, its undo job starts
only with --undo-reused.

To rerun many trees, pass --where instead of an ID, and give --from as a key. The command finds jobs
as "coppice job search" does, and reruns each of their trees once, oldest first. This is a bulk
operation: after Ctrl-C, any reaper continues it. It omits work whose rerun is live, has completed
or was cancelled halfway.`,
		Example: `  coppice tree rerun 4711
  coppice tree rerun 4711 --from transform --downstream --dry-run
  coppice tree rerun 4711 --from extract --skip mail --replace
  coppice tree rerun --where version=7.31 --where result.rows=10000 --from extract --canary 1`,
		Args: many.checkOperands,
		RunE: func(cmd *cobra.Command, args []string) error {
			request.FansOut = map[string]bool{}
			request.Where = many.where
			request.Strict = a.Flags.Strict
			if len(from) > 1 {
				return app.Usage(cmd, "--from takes one job")
			} else if len(from) == 1 {
				request.Start = &from[0]
			}
			for _, text := range fansOut {
				kind, inserted := strings.CutSuffix(text, "=false")
				request.FansOut[strings.TrimSuffix(kind, "=true")] = !inserted
			}
			if many.downstream {
				return many.runDownstream(a, cmd, args, request)
			}
			if many.where != nil {
				return many.run(a, cmd, request)
			}
			st, id, err := a.OpenWithID(cmd, args[0])
			if err != nil {
				return err
			}
			request.Tree = id
			s := &ops.Session{Store: st, By: a.Flags.By}
			plan, err := s.PlanRerun(cmd.Context(), request)
			if err == nil {
				err = s.LabelRuns(cmd.Context(), &plan.Result, nil)
			}
			switch {
			case app.HasType[*ops.InvalidError](err):
				return app.Usage(cmd, "%v", err)
			case err != nil:
				return app.NotFound(err, "tree", id)
			case dryRun:
				return cmp.Or(writeRerunPlan(a, plan.Result), gate.Stop(plan.Result.All))
			}
			if err := gate.Stop(plan.Result.All); err != nil {
				return err
			}
			writeRuns(a, view.NamedRuns{{RunLabel: plan.Result.RunLabel, Tree: plan.Result.Source}})
			confirm := a.ConfirmReversible
			if plan.Result.OnceOnly+plan.Result.CancelledJobs+plan.Result.CancelledDeadLetters > 0 {
				confirm = a.Confirm
			}
			if err := confirm(cmd, describeRerun(plan.Result)); err != nil {
				return err
			}
			if err := plan.Apply(cmd.Context()); err != nil {
				return err
			}
			inserted := view.NamedRun{RunLabel: plan.Result.RunLabel, Tree: plan.Result.Tree}
			if inserted.Run == "" {
				inserted.Run = strings.TrimSpace(plan.Result.Schedule + " " + plan.Result.Period)
			}
			a.Hint("inserted %s; to follow it, run coppice tree watch %d", human.Sanitize(inserted.String()), inserted.Tree)
			return a.WriteResult(plan.Result, "%d", plan.Result.Tree)
		},
	}
	cmd.Flags().StringArrayVar(&from, "from", nil, "start from this `job`, by ID or key")
	cmd.Flags().StringArrayVar(&request.Skip, "skip", nil, "do not run this `step`; repeatable")
	cmd.Flags().StringArrayVar(&request.Repeat, "repeat", nil, "run this once-only `step` although it has happened; repeatable")
	cmd.Flags().BoolVar(&request.RepeatOnceOnly, "repeat-once-only", false, "accept trees in which once-only effects would run again")
	cmd.Flags().BoolVar(&request.Replace, "replace", false, "cancel the live jobs and dead letters of a stalled tree")
	cmd.Flags().StringArrayVar(&fansOut, "fans-out", nil, "KIND=true or KIND=false, if a refusal asks whether a `kind` fanned out")
	cmd.Flags().BoolVar(&request.AllowUndone, "allow-undone", false, "accept a tree whose undo job did not complete")
	cmd.Flags().BoolVar(&request.UndoReused, "undo-reused", false, "if the new tree fails, undo the reused work too")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "list the jobs or trees that would run again")
	many.add(cmd, &request)
	app.AddAllowFlag(cmd.Flags(), &request.Allow, app.AllowHelp)
	a.AddStrictFlag(cmd)
	a.AddChangeFlags(cmd)
	app.UsualFlags(cmd, "from", "skip", "replace", "downstream", "where", "dry-run", "canary", "why")
	return cmd
}

func describeRerun(r view.Rerun) string {
	lines := []string{fmt.Sprintf("A rerun of tree %d repeats %s and reuses %s.", r.Source, human.Plural(r.Repeated, "job"), human.Count(r.Reused))}
	lines = append(lines, describePeriods(r)...)
	if len(r.Skipped) > 0 {
		lines = append(lines, "It skips "+listSkipped(r)+".")
	}
	lines = append(lines, describeReplaced(int64(r.CancelledJobs), int64(r.CancelledDeadLetters))...)
	lines = slices.Concat(lines, DescribeOutdated(r.Outdates), describeRerunWarnings(r.Warnings, r.RerunFindings))
	return strings.Join(lines, "\n")
}

// describeRerunWarnings returns the lines of a plan for its warnings, and for the findings that those do not cover.
func describeRerunWarnings(warnings []string, findings view.RerunFindings) []string {
	lines := view.List(warnings, func(text string) string { return "warning: " + app.SpellOptions(human.OneLine(text, 1000)) })
	return append(lines, view.List(findings.Untold, func(f tree.Finding) string { return app.FindingLine(f, false) })...)
}

// describePeriods returns the lines of a plan that name the periods of scheduled runs.
func describePeriods(reruns ...view.Rerun) []string {
	runs := view.List(reruns, func(r view.Rerun) view.RunPeriod { return view.RunPeriod{Schedule: r.Schedule, Period: r.Period} })
	return view.List(view.DescribeRuns(runs), func(line string) string { return "  " + line })
}

// listSkipped names the steps that any of the reruns skips.
func listSkipped(reruns ...view.Rerun) string {
	var keys []string
	for _, r := range reruns {
		for _, j := range r.Skipped {
			if !slices.Contains(keys, j.Key) {
				keys = append(keys, j.Key)
			}
		}
	}
	return human.OneLine(strings.Join(keys, ", "), 1000)
}

// describeReplaced returns the line of a plan that counts what --replace ends, if there is anything.
func describeReplaced(jobs, deadLetters int64) []string {
	if jobs+deadLetters == 0 {
		return nil
	}
	return []string{fmt.Sprintf("It cancels %s and %s, and starts no failure job.", human.Plural(jobs, "live job"), human.Plural(deadLetters, "dead letter"))}
}

func writeRerunPlan(a *app.App, r view.Rerun) error {
	if a.Flags.JSON {
		return a.WriteJSON(r)
	}
	writeRuns(a, view.NamedRuns{{RunLabel: r.RunLabel, Tree: r.Source}})
	t := term.NewTable("job>", "kind~", "key~")
	for _, j := range r.Jobs {
		t.AddRow(j.ID, human.OneLine(j.Kind, 40), human.OneLine(j.Key, 60))
	}
	if err := a.WriteTable(t); err != nil {
		return err
	}
	if more := r.Repeated - len(r.Jobs); more > 0 {
		fmt.Fprintf(a.Out, "and %s more\n", human.Count(more))
	}
	return a.WriteResult(r, "\n%s\ndry run: no changes made", describeRerun(r))
}
