package rerun

import (
	"slices"

	"github.com/coppicehq/coppice/tree"
)

// checkRepeat refuses a name in the option Repeat that no job which runs again has. The payment that was meant would be skipped.
func (d *draft) checkRepeat() error {
	for _, name := range d.Repeat {
		if !slices.ContainsFunc(d.jobs, func(j *job) bool { return j.stepName() == name && j.runs() }) {
			return refuse("cannot repeat %q: no job that runs again has that key, or that kind and no key", name)
		}
	}
	return nil
}

// warnOfOnce says what the once-only jobs of a tree outside schedules will do. The gate does that for the steps of a schedule.
func (d *draft) warnOfOnce() {
	if d.out.Intent.Path != "" {
		return
	}
	var isRepeated func(*job) bool
	isRepeated = func(j *job) bool {
		return j != nil && (slices.Contains(d.Repeat, j.stepName()) || isRepeated(j.parent))
	}
	checked := those(d.jobs, func(j *job) bool { return j.isOnce && (j.repeatsWork() || j.next.action == omit) && !isRepeated(j) })
	const text = "once-only jobs do not repeat work that has happened, or may have; the option repeat overrides that"
	d.out.warn(tree.FindingOnceOnly, warningAbout(checked, text, (*job).String)...)
}
