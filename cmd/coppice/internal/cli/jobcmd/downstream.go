package jobcmd

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// maxPlanLines bounds each list in a question. A dry run lists everything.
const maxPlanLines = 20

// runDownstream is "tree rerun --downstream".
func (f *rerunBulkFlags) runDownstream(a *app.App, cmd *cobra.Command, args []string, request ops.Rerun) error {
	if err := f.bulk.Check(cmd, deadletter.RestoreOptions{}); err != nil {
		return err
	}
	if cmd.Flags().Changed("canary") {
		return app.Usage(cmd, "--canary cannot be used with --downstream, where each step already waits for those that it needs")
	}
	if f.where == nil {
		id, err := input.ID(args[0])
		if err != nil {
			return app.Usage(cmd, "%v", err)
		}
		request.Tree = tree.ID(id)
	}
	s, err := a.SessionOfAll(cmd)
	if err != nil {
		return err
	}
	request.Pace = f.bulk.Rate
	return app.NotFound(RunDownstream(a, cmd, s, request, f.bulk), "tree", request.Tree)
}

// RunDownstream plans a rerun or backfill with --downstream, asks for confirmation, and starts and watches it.
func RunDownstream(a *app.App, cmd *cobra.Command, s *ops.Session, request ops.Rerun, flags BulkFlags) error {
	request.Strict = a.Flags.Strict
	p, err := s.PlanDownstream(cmd.Context(), request)
	if err != nil {
		return app.AsUsage(cmd, err)
	}
	end := PlanEnd{Shortfall: p.Result.Shortfall, LeavesOut: p.Result.LeavesOut, FailOnRefused: flags.FailOnRefused, DryRun: s.DryRun}
	if p.Empty || s.DryRun {
		if err := a.WriteResult(p.Result, "%s\n%sno changes made", describeDownstream(p.Result, false), app.TextIf(s.DryRun, "dry run: ")); err != nil {
			return err
		}
		return end.Report(a, "rerun")
	}
	if err := a.Confirm(cmd, describeDownstream(p.Result, true)); err != nil {
		return err
	}
	if a.Asks() {
		p.Confirm()
	}
	return runRerunBulk(cmd.Context(), a, s.Store, p, flags, end, p.Result.SetBulk)
}

func describeDownstream(d view.Downstream, short bool) string {
	var lines []string
	list := func(items []string) {
		if more := len(items) - maxPlanLines; short && more > 0 {
			items = append(items[:maxPlanLines], "and "+human.Count(more)+" more; --dry-run lists all")
		}
		for _, item := range items {
			lines = append(lines, "  "+human.Sanitize(item))
		}
	}
	total := fmt.Sprintf("%s in %s of %s", human.Plural(d.Steps, "step"), human.Plural(len(d.Runs), "run"), human.Plural(d.Pipelines, "pipeline"))
	if len(d.Runs) == 0 {
		lines = append(lines, "There is nothing to repeat.")
	} else {
		lines = append(lines, "This runs "+total+", each after the steps that it needs:")
	}
	checked := onceOnlyRemarks(d.All)
	list(view.List(d.Runs, func(r view.DownstreamRun) string { return describeDownstreamRun(r, checked) }))
	var jobs, deadLetters int64
	for _, r := range d.Runs {
		jobs += int64(r.CancelledJobs)
		deadLetters += int64(r.CancelledDeadLetters)
	}
	lines = append(lines, describeReplaced(jobs, deadLetters)...)
	if len(d.LeftOut) > 0 {
		lines = append(lines, human.Inflect(len(d.LeftOut), "run is", "runs are")+" left out, and not brought up to date:")
	}
	list(view.List(d.LeftOut, func(l view.DownstreamRefusal) string {
		return cmp.Or(strings.TrimSpace(l.Schedule+" "+l.Period), "tree "+l.Tree.String()) + ": " + app.SpellOptions(l.Detail)
	}))
	if n := len(d.StaysOutdated); n > 0 {
		lines = append(lines, human.Inflect(n, "once-only step stays", "once-only steps stay")+" outdated until you accept that:")
	}
	list(view.List(d.StaysOutdated, tree.StepRef.String))
	for _, note := range d.Notes {
		lines = append(lines, "note: "+note.Text+app.TextIf(note.Command != "", "\n  "+note.Command))
	}
	lines = append(lines, describeRerunWarnings(d.Warnings, d.RerunFindings)...)
	if len(lines) > maxPlanLines { // the first line has scrolled away
		lines = append(lines, "In all: "+total+app.TextIf(len(d.LeftOut) > 0, "; "+human.Plural(len(d.LeftOut), "run")+" left out")+".")
	}
	return strings.Join(lines, "\n")
}

// onceOnlyRemarks returns what becomes of the steps that get a job, but that the check at its start will not let run.
func onceOnlyRemarks(findings []tree.Finding) map[tree.StepRef]string {
	remarks := map[tree.FindingCode]string{tree.FindingOnceOnly: " (once-only, not repeated)", tree.FindingUndecided: " (once-only, will ask)"}
	found := map[tree.StepRef]string{}
	for _, f := range findings {
		for _, s := range f.Steps {
			if remark, ok := remarks[f.Code]; ok {
				found[tree.StepRef{Schedule: s.Schedule, Period: s.Period, Step: s.Step}] = remark
			}
		}
	}
	return found
}

func describeDownstreamRun(r view.DownstreamRun, checked map[tree.StepRef]string) string {
	remarks := map[string]string{"input": " (for its result)", "unfinished": " (unfinished)"}
	steps := view.List(r.Steps, func(s view.DownstreamStep) string {
		return cmp.Or(s.Name, "the whole run") + cmp.Or(checked[tree.StepRef{Schedule: r.Schedule, Period: r.Period, Step: s.Name}], remarks[s.Why])
	})
	return r.Schedule + " " + r.Period + ": " + cmp.Or(strings.Join(steps, ", "), "no step runs") +
		app.TextIf(len(r.Skipped) > 0, "; skips "+strings.Join(r.Skipped, ", "))
}

// DescribeOutdated returns the warning of a plan without --downstream, if it outdates any step.
func DescribeOutdated(steps int64) []string {
	if steps == 0 {
		return nil
	}
	return []string{"warning: this outdates " + human.Plural(steps, "step") + " of other runs; --downstream also repeats all that was built on this work"}
}
