package rerun

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/endstate"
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
	later := out.Warnings // those about once-only work come first
	out.Warnings = nil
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

	warnOf := func(jobs []*job, text string, name func(*job) string, applies func(*job) bool) (n int) {
		var examples []string
		for _, j := range jobs {
			if !applies(j) {
				continue
			}
			n++
			if n <= maxExamples {
				examples = append(examples, name(j))
			}
		}
		if n > maxExamples {
			examples = append(examples, fmt.Sprintf("and %d more", n-maxExamples))
		}
		if n > 0 {
			out.Warnings = append(out.Warnings, text+": "+strings.Join(examples, ", "))
		}
		return n
	}
	warn := func(text string, name func(*job) string, applies func(*job) bool) int {
		return warnOf(jobs, text, name, applies)
	}
	warnAs := func(code tree.FindingCode, text string, applies func(*job) bool) int {
		n := warn(text, (*job).String, applies)
		if n > 0 {
			out.told = append(out.told, tree.Finding{Code: code, Steps: []tree.StepRef{{Tree: out.Source}}, Text: out.Warnings[len(out.Warnings)-1]})
		}
		return n
	}
	name, steps := (*job).String, func(j *job) string { return tree.Clip(j.steps, 100) + " in " + j.String() }
	out.OnceOnly = warn("once-only effects run again, and idempotency keys made from job ids will differ", steps,
		func(j *job) bool { return j.steps != "" && j.repeatsWork() })
	out.OnceOnly += warnOf(elsewhere, "once-only effects have run in other runs of the tree, and run again", steps, func(*job) bool { return true })
	out.OnceOnly += warnAs(tree.FindingDecided, "jobs that an operator completed run again",
		func(j *job) bool { return j.runsOnRequest() && j.steps == "" && j.repeatsWork() })
	warn("jobs that an operator completed keep their results; to run one, rerun from it", name,
		func(j *job) bool { return j.runsOnRequest() && j.next.action == reuse })
	warn("dismissed jobs do not run", name, func(j *job) bool { return j.mustNotRun() })
	warn("jobs that did not complete run too", name, func(j *job) bool { return j.next.unrequested && j.repeatsWork() })
	warn("steps that the old tree skipped run this time, unless they are skipped again", name, (*job).endsSkip)
	warn("steps to skip did not complete in the old tree, so their work stays undone", name, (*job).skipsUnfinishedWork)
	lacksInput, _ := afterSkips(jobs)
	warnAs(tree.FindingAbsentInput, "steps run without the result of a skipped step", lacksInput)
	warn("steps to skip would not run anyway, and keep their outcomes", name, func(j *job) bool { return j.skippedWith == j && !j.runs() })
	warn("cancelled jobs stay cancelled", name, func(j *job) bool {
		return j.next.action == reuse && j.parent.runs() && j.end == endstate.Cancelled
	})
	warn("dead jobs below reused jobs do not run; to run one, rerun the new tree from its copy", name,
		func(j *job) bool { return j.next.action == reuse && j.state == tree.Dead && !j.parent.runs() })
	warn("parents run without their deleted children again", name, func(j *job) bool { return j.next.removed > 0 })
	warn("signals must be sent again", name, func(j *job) bool { return j.Kind == tree.SignalKind && j.repeatsWork() })
	warn("signals are reused, because they do not depend on a repeated job", name,
		func(j *job) bool {
			return j.Kind == tree.SignalKind && j.next.action == reuse && j.state == tree.Completed
		})
	warn("dedup keys are dropped", name, func(j *job) bool { return j.hasDedupKey && j.runs() })
	warn("the old tree keeps its dead letters, which are then superseded, so a retry by filter leaves them", name,
		func(j *job) bool { return j.state == tree.Dead && !j.replaced })
	out.Warnings = append(out.Warnings, later...)
}
