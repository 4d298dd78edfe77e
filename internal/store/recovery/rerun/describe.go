package rerun

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/tree"
)

const (
	maxListed   = 100 // jobs in a result
	maxExamples = 5   // jobs in a warning
)

// describe counts the decisions, and warns of those that may surprise. elsewhere is what the tree's other runs have done.
func (d *draft) describe(elsewhere []*job) {
	jobs := d.jobs
	out := &d.out
	queues := map[string]bool{}
	for _, j := range jobs {
		switch {
		case j.next.action == reuse:
			out.Reused++
		case j.isSkippedStep():
			out.Skipped = append(out.Skipped, j.Job)
		case j.runs() && j.repeatsWork():
			out.Repeated++
			queues[j.queue] = true
			if len(out.Jobs) < maxListed {
				out.Jobs = append(out.Jobs, j.Job)
			}
		}
	}
	out.Queues = slices.Sorted(maps.Keys(queues))

	warn := func(text string, applies func(*job) bool) {
		out.Warnings = append(out.Warnings, warningAbout(those(jobs, applies), text, (*job).String)...)
	}
	effects := func(j *job) string {
		return clip.String(cmp.Or(j.steps, "an operator's work"), 100) + " in " + j.String()
	}
	onceOnly := those(jobs, (*job).repeatsEffects)
	byHand := those(jobs, func(j *job) bool { return j.runsOnRequest() && !j.repeatsEffects() && j.repeatsWork() })
	byHand = pgdb.Without(byHand, d.staysOnce)
	out.OnceOnly = len(onceOnly) + len(elsewhere) + len(byHand)
	out.Effects = pgdb.Column(those(slices.Concat(onceOnly, elsewhere), func(j *job) bool { return j.steps != "" }), effects)
	later := out.Warnings // those about once-only work come first
	out.Warnings = slices.Concat(
		warningAbout(onceOnly, "once-only effects run again, and idempotency keys made from job ids will differ", effects),
		warningAbout(elsewhere, "once-only effects have run in other runs of the tree, and run again", effects))
	d.warn(tree.FindingDecided, gate.Facts{ByHand: true}, warningAbout(byHand, "jobs that an operator completed run again", (*job).String)...)
	warn("jobs that an operator completed keep their results; to run one, rerun from it",
		func(j *job) bool { return j.runsOnRequest() && j.next.action == reuse })
	warn("dismissed jobs do not run", (*job).mustNotRun)
	warn("jobs that did not complete run too", func(j *job) bool { return j.next.unrequested && j.repeatsWork() })
	warn("steps that the old tree skipped run this time, unless they are skipped again", (*job).endsSkip)
	warn("steps to skip did not complete in the old tree, so their work stays undone", (*job).skipsUnfinishedWork)
	lackInput := those(jobs, func(j *job) bool { return j.next.lacks.Input })
	const withoutInput = "steps run without the result of a skipped step" // checkInputs finds those that may read it
	d.warn(tree.FindingAbsentInput, gate.Facts{NoResult: true}, warningAbout(lackInput, withoutInput, (*job).String)...)
	warn("steps to skip would not run anyway, and keep their outcomes", func(j *job) bool { return j.skippedWith == j && !j.runs() })
	warn("cancelled jobs stay cancelled", func(j *job) bool {
		return j.next.action == reuse && j.parent.runs() && j.end == endstate.Cancelled
	})
	warn("dead jobs below reused jobs do not run; to run one, rerun the new tree from its copy",
		func(j *job) bool { return j.next.action == reuse && j.state == tree.Dead && !j.parent.runs() })
	warn("parents run without their deleted children again", func(j *job) bool { return j.next.removed > 0 })
	warn("signals must be sent again", func(j *job) bool { return j.Kind == tree.SignalKind && j.repeatsWork() })
	warn("signals are reused, because they do not depend on a repeated job",
		func(j *job) bool {
			return j.Kind == tree.SignalKind && j.next.action == reuse && j.state == tree.Completed
		})
	warn("dedup keys are dropped", func(j *job) bool { return j.hasDedupKey && j.runs() })
	warn("the old tree keeps its dead letters, which are then superseded, so a retry by filter leaves them",
		func(j *job) bool { return j.state == tree.Dead && !j.replaced })
	out.Warnings = append(out.Warnings, later...)
}

// warningAbout returns a warning that names a few of the jobs, if there are any.
func warningAbout(jobs []*job, text string, name func(*job) string) []string {
	if len(jobs) == 0 {
		return nil
	}
	return []string{text + ": " + listExamples(pgdb.Column(jobs, name))}
}

func listExamples(names []string) string {
	text := strings.Join(names[:min(len(names), maxExamples)], ", ")
	if more := len(names) - maxExamples; more > 0 {
		text += fmt.Sprintf(", and %d more", more)
	}
	return text
}
