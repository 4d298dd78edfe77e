package rerun

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/once"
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

// recordRepeats applies the option Repeat to the new tree.
func (d *draft) recordRepeats(ctx context.Context) error {
	copyOf := func(j *job) tree.ID { return j.next.id }
	named := those(d.jobs, func(j *job) bool { return j.runs() && slices.ContainsFunc(d.Repeat, j.isNamed) })
	if err := once.Repeat(ctx, d.db, d.tx, d.out.Tree, d.Repeat, pgdb.Column(named, copyOf)...); err != nil {
		return err
	}
	byID := those(named, func(j *job) bool { return !slices.Contains(d.Repeat, j.stepName()) })
	return once.DecideCopies(ctx, d.db, d.tx, pgdb.Column(byID, func(j *job) tree.ID { return j.ID }), pgdb.Column(byID, copyOf))
}

// staysOnce reports whether the check at the job's start keeps it from repeating completed work, also that of an operator.
func (d *draft) staysOnce(j *job) bool { return j.isOnce && !d.isToRepeat(j) }

// warnOfOnce says what the once-only jobs of a tree outside schedules will do. The gate does that for the steps of a schedule.
func (d *draft) warnOfOnce() {
	if d.out.Intent.Path != "" {
		return
	}
	checked := those(d.jobs, func(j *job) bool {
		mayRun := j.repeatsWork() || j.next.action == omit
		return mayRun && d.staysOnce(j)
	})
	const text = "once-only jobs do not repeat work that has happened, or may have; the option repeat overrides that"
	d.warn(tree.FindingOnceOnly, gate.Facts{}, warningAbout(checked, text, (*job).String)...)
}
