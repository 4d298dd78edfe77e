package dlqcmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// maxPlanExamples is how many examples follow a line of a plan without --verbose.
const maxPlanExamples = 2

// maxPlanCauses is the same for the causes of unselected dead letters, of which a rare one may matter most.
const maxPlanCauses = 10

// maxPlanPeriods is the same for the periods of scheduled runs.
const maxPlanPeriods = 10

// warnOfKeys says before a retry by ID that it runs a job beside or after a newer one with its key.
func warnOfKeys(a *app.App, r *view.Retry) {
	for _, n := range r.Notes() {
		if n.Code == deadletter.FindingKeysHeld || n.Code == tree.FindingKeysCompleted {
			a.WarnOfFindings([]tree.Finding{n.Finding})
		}
	}
}

// warnWithoutPlan stands in for the lines of the plan, for a bulk retry by ID. The operation itself reports refusals and holds.
func warnWithoutPlan(a *app.App, r *view.Retry) {
	for _, n := range r.Notes() {
		if !n.Expected && !slices.Contains([]tree.FindingCode{deadletter.FindingRefused, deadletter.FindingOrphans, deadletter.FindingHeld}, n.Code) {
			a.WarnOfFindings([]tree.Finding{{Text: n.Text}})
		}
	}
	a.WarnOfOutlook(view.Outlook{Releases: r.Releases})
}

// planLines lists what the user should know about a retry, each with its option and a few examples.
func planLines(a *app.App, r view.Retry) (lines []string) {
	add := func(text string, examples []string, total int, all bool) {
		lines = append(lines, text)
		if !all && !a.Flags.Verbose && total > maxPlanExamples+1 { // one more is no longer than the line that counts it
			examples = examples[:min(len(examples), maxPlanExamples)]
		}
		for _, example := range examples {
			lines = append(lines, "  "+example)
		}
		if len(examples) > 0 && total > len(examples) {
			lines = append(lines, "  and "+human.Count(total-len(examples))+" more")
		}
	}
	lines = app.LiftLines("hold", r.Lifts)
	if periods := r.Periods; len(periods) > 0 && r.Jobs > 0 {
		if !a.Flags.Verbose {
			periods = periods[:min(len(periods), maxPlanPeriods)]
		}
		lines = append(lines, view.DescribeRuns(periods)...)
		if more := r.ScheduledRuns - len(periods); more > 0 {
			lines = append(lines, "  and "+human.Plural(more, "more scheduled run"))
		}
	}
	if text := a.DescribeReleases(r.Outlook); text != "" {
		lines = append(lines, text)
	}
	if r.Skipped > 0 {
		add(human.Plural(r.Skipped, "superseded job")+app.TextIf(r.DryRun, " would be")+" cancelled",
			supersededExamples(r), r.Skipped, false)
	}
	if r.Cancelled > 0 {
		add(human.Plural(r.Cancelled, "job")+app.TextIf(r.DryRun, " would be")+" cancelled because a child or dependency is missing", nil, 0, false)
	}
	for _, w := range r.Warnings {
		examples, total := warningExamples(a, r, w)
		// These examples say what to do about each job, and the user may have named the refused ones.
		isAboutNamed := r.Matched == nil && (w.Type == view.WarnInFlight || w.Type == view.WarnRefused)
		all := w.Parts != nil || w.Type == view.WarnUnselected || isAboutNamed
		if !r.DryRun {
			w.Text = app.Decided(w.Text)
		}
		if w.Parts == nil && w.Type != view.WarnLocalRun { // these quote a log or a command line, which must stay as it is
			w.Text = a.Invocation.Rewrite(w.Text)
		}
		add(w.Text+describeRemedy(w, r.DryRun), examples, total, all)
	}
	if r.ProgressSampled > 0 {
		lines = append(lines, "note: logs, checkpoints and schedules were compared in a sample of "+human.Plural(r.ProgressSampled, "dead letter"))
	}
	if r.ProgressUnreadable > 0 {
		lines = append(lines, "note: the hidden or encrypted logs or checkpoints of "+human.Plural(r.ProgressUnreadable, "dead letter")+" were not compared")
	}
	return lines
}

// describeRemedy says what changes a line of a plan. After the retry, only refusals and holds can still be changed.
func describeRemedy(w view.Warning, planned bool) string {
	switch {
	case w.Type == view.WarnHeld && !planned:
		return ` (see "coppice tree release")`
	case w.Type == view.WarnLaterRun && planned:
		return " (use --superseded-by FIELD)"
	case w.Type == view.WarnFurther && planned && len(w.Options) > 0:
		return " (retry a part with --only, or its whole trees return)"
	case !planned && w.Type != view.WarnOrphans && w.Type != view.WarnRefused:
		return ""
	}
	return app.SuggestFlags(w.Options)
}

// warningExamples returns the examples of a line, and how many there could be.
func warningExamples(a *app.App, r view.Retry, w view.Warning) (examples []string, total int) {
	add := func(format string, args ...any) { examples = append(examples, fmt.Sprintf(format, args...)) }
	switch w.Type {
	case view.WarnUnselected:
		causes := r.Unselected.Causes
		if !a.Flags.Verbose {
			causes = causes[:min(len(causes), maxPlanCauses)]
		}
		for _, c := range causes {
			text := human.OneLine(c.Headline, 80)
			if !strings.Contains(text, c.Variant) {
				text += ", with " + human.OneLine(c.Variant, 40)
			}
			add("%s%s: %s (--cause %s)", app.TextIf(c.Estimated, "~"), human.Count(c.Count), text, c.ID)
		}
		return examples, len(r.Unselected.Causes)
	case view.WarnLaterRun, view.WarnFurther:
		if examples = partLines(w); r.Matched == nil && r.DryRun {
			add("to combine these with IDs, pass the IDs with --id")
		}
		return examples, 0
	case view.WarnKept:
		examples = jobExamples(r.Unselected.KeptIDs)
	case view.WarnRejected:
		examples = jobExamples(r.Unselected.RejectedIDs)
	case view.WarnHeld:
		for _, t := range r.HeldTrees {
			add("tree %d: %s", t.RootID, human.Plural(t.Jobs, "job"))
		}
		return examples, r.TreesHeld
	case view.WarnOrphans:
		for _, g := range r.OrphanGroups {
			add("parent %d %s%s: %s", g.ParentID, describeEndedParent(g.Because), describeOrphanOptions(r.AdviceOn(g.ParentID, g.Because)),
				human.Plural(g.Entries, "orphan"))
		}
		return examples, r.OrphanParents
	case view.WarnOverlap:
		for _, root := range r.WaitingRuns {
			add("tree %d", root)
		}
	case view.WarnKeysHeld:
		examples = keyExamples(r.HeldKeys, "is held by live job %d")
	case view.WarnKeysCompleted:
		examples = keyExamples(r.CompletedKeys, "was taken by job %d, which has completed")
	case view.WarnFinalizers:
		for _, f := range r.Finalizers {
			add("job %d of tree %d (%s)", f.ID, f.RootID, f.State)
		}
	case view.WarnInFlight:
		for _, h := range r.HalfDone {
			for step := range strings.SplitSeq(h.Step, validate.StepSeparator) {
				switch {
				case !r.DryRun:
				case step == reserved.OnceEffect:
					add("job %d is once-only, and its work may have happened; if it did, run: %s", h.ID, jobcmd.CompleteCommand(a, h.ID))
				default:
					add("job %d would repeat the interrupted step %q; if the step completed, run: %s",
						h.ID, human.OneLine(step, 60), jobcmd.StepDoneCommand(a, h.ID, step))
				}
			}
		}
	case view.WarnCanary:
		for _, c := range r.Canary.Missed {
			add("not tried: --cause %s (%s): %s", c.ID, human.Plural(c.Count, "dead letter"), human.OneLine(c.Headline, 60))
		}
	case view.WarnRefused:
		refusals := slices.DeleteFunc(slices.Clone(r.Refusals), func(r view.Refusal) bool { return r.Because != w.Because })
		for _, refusal := range refusals {
			add("%s", a.Invocation.Rewrite(human.Sanitize(refusal.Sentence)))
		}
	}
	return examples, w.Count
}

// partLines gives the flags that select each part of a warning, when they are added to the command.
func partLines(w view.Warning) (lines []string) {
	atLeast := app.TextIf(w.Sampled > 0, "at least ")
	for _, part := range w.Parts {
		flags := strings.Join(view.List(part.Where, shell.Quote), " --where ")
		lines = append(lines, fmt.Sprintf("%s (%s%s): --where %s", part.Label, atLeast, human.Count(part.Count), human.Sanitize(flags)))
	}
	if w.Unevaluated > 0 {
		lines = append(lines, fmt.Sprintf("unknown (%s%s): their data is hidden, encrypted or was not kept", atLeast, human.Count(w.Unevaluated)))
	}
	return lines
}

func supersededExamples(r view.Retry) []string {
	if r.SupersededBy == "" {
		return keyExamples(r.Superseded, "was taken by job %d")
	}
	return view.List(r.Superseded, func(k dlqtype.HeldKey) string {
		return fmt.Sprintf("job %d (%s) is superseded by job %d", k.ID, human.OneLine(k.Key, 60), k.By)
	})
}

func jobExamples(ids []tree.ID) []string {
	return view.List(ids, func(id tree.ID) string { return "job " + id.String() })
}

// keyExamples describes dedup keys. format takes the newer job.
func keyExamples(keys []dlqtype.HeldKey, format string) (examples []string) {
	for _, k := range keys {
		examples = append(examples, fmt.Sprintf("dedup key %s of job %d ", human.OneLine(k.Key, 60), k.ID)+fmt.Sprintf(format, k.By))
	}
	return examples
}

// describeOrphanOptions says which of the two options for orphans work, unless both do.
func describeOrphanOptions(a view.OrphanAdvice) string {
	switch {
	case a.Reopen && a.Detach:
		return ""
	case a.Reopen:
		return " (--reopen only)"
	case a.Detach:
		return " (--detach only)"
	}
	return " (only a new tree can run them)"
}

func describeEndedParent(because deadletter.RefusedBecause) string {
	switch because {
	case deadletter.RefusedOrphan:
		return "has completed"
	case deadletter.RefusedCancelled:
		return "was cancelled"
	case deadletter.RefusedGone:
		return "no longer exists"
	case deadletter.RefusedResultsGone:
		return "has completed, and a required child or the history of its children is gone"
	case deadletter.RefusedOperatorResult:
		return "was completed by an operator"
	case deadletter.RefusedResultUsed:
		return "has a later round, step or signal that relies on the old result"
	}
	return "completed in a step that must not run twice"
}
