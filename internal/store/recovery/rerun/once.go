package rerun

import (
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// checkRepeat refuses a name in the option Repeat that no job which runs again has. The payment that was meant would be skipped.
func (d *draft) checkRepeat() error {
	for _, name := range d.Repeat {
		if !slices.ContainsFunc(d.jobs, func(j *job) bool { return j.isNamed(name) && j.runs() }) {
			return refuse("cannot repeat %q: no job that runs again has that key, or that kind and no key, or is id:ID", name)
		}
	}
	return nil
}

// isNamed reports whether an item of the option Repeat means the job. Keys of rows are numbers in every step, so a row needs its id.
func (j *job) isNamed(item string) bool { return item == j.stepName() || item == "id:"+j.ID.String() }

// isToRepeat reports whether the option Repeat names the job or one of its ancestors.
func (d *draft) isToRepeat(j *job) bool {
	return j != nil && (slices.ContainsFunc(d.Repeat, j.isNamed) || d.isToRepeat(j.parent))
}

// repeatedCopies returns the new jobs for those that the option Repeat names.
func (d *draft) repeatedCopies() []tree.ID {
	named := those(d.jobs, func(j *job) bool { return j.runs() && slices.ContainsFunc(d.Repeat, j.isNamed) })
	return pgdb.Column(named, func(j *job) tree.ID { return j.next.id })
}

// warnOfOnce says what the once-only jobs of a tree outside schedules will do. The gate does that for the steps of a schedule.
func (d *draft) warnOfOnce() {
	if d.out.Intent.Path != "" {
		return
	}
	checked := those(d.jobs, func(j *job) bool {
		mayRun := j.repeatsWork() || j.next.action == omit
		return j.isOnce && mayRun && !d.isToRepeat(j)
	})
	const text = "once-only jobs do not repeat work that has happened, or may have; the option repeat overrides that"
	d.out.warn(tree.FindingOnceOnly, warningAbout(checked, text, (*job).String)...)
}
