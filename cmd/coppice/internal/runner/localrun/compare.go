package localrun

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/tree"
)

// compare leaves in the record the work that is still valid, and reports whether the earlier tree fits the pipeline.
func (r *Run) compare(ctx context.Context, earlier tree.ID) (fits bool, err error) {
	jobs, err := rerun.ReadSteps(ctx, r.db, earlier)
	if err != nil {
		return false, err
	}
	if jobs.Len() < len(r.record.Steps) {
		r.Note("warning: some steps of tree %d were deleted or have expired, so they may run again", earlier)
	}
	shape, commands := r.shape(), r.commands()
	// A deadline counts from the insert, so each invocation needs a tree of its own to get the full time.
	fits = jobs.Len() > 0 && r.record.Shape == shape && len(r.From) == 0 && r.Deadline == 0
	steps, inputs := make(map[string]stepRecord, len(r.Steps)), map[string][]string{}
	tolerated := map[string]bool{} // the optional steps that only get another try, which repeats no later step
	for _, s := range r.Ordered() {
		step := r.record.Steps[s.Name]
		if step.Work, err = r.record.workOf(ctx, jobs, s); err != nil {
			return false, err
		}
		now := stepRecord{Digest: digest(s.Definition, inputsOf(s, inputs), s.Each != nil), Source: sourceOf(s)}
		if s.If != "" {
			now.Digest = digest(now.Digest, s.If)
		}
		change := rerun.Change{
			Requested: slices.Contains(r.From, s.Name), Edited: step.Digest != now.Digest, MayOverrule: len(r.From) > 0,
			NewInputs: slices.ContainsFunc(s.Job.After, func(name string) bool { return steps[name].Done == 0 && !tolerated[name] }),
		}
		switch survives, err := step.Survives(change); {
		case err != nil:
			return false, advise(s, step, err)
		case survives:
			now.Work = step.Work
			tolerated[s.Name] = s.Optional && step.Done == 0 && step.Digest != ""
			same, err := r.compareRows(ctx, s, step, &now)
			if err == nil {
				err = r.warnOfEdit(ctx, s, step, &now, commands)
			}
			if err != nil {
				return false, err
			}
			fits = fits && same && !r.record.needsOlderTree(now)
		case step.Done != 0 && change.Edited && !change.Requested:
			r.Note("%s has changed, so it and the steps after it run again", s.Name)
			fits = false
		}
		steps[s.Name] = now
	}
	r.record.Shape, r.record.Steps, r.record.Commands = shape, steps, commands
	return fits, nil
}

// advise says how to continue after an error of [rerun.Work.Survives].
func advise(s *workconfig.Step, step stepRecord, err error) error {
	switch from := "--from " + shell.Quote(s.Name); {
	case errors.Is(err, rerun.ErrDecidedRow):
		return fmt.Errorf("an operator completed a row of %s, and that step or one before it has changed; to run all of its rows again, add %s", s.Name, from)
	case errors.Is(err, rerun.ErrDecided):
		return fmt.Errorf("an operator completed %s, and a step before it has changed; to run it after all, add %s", s.Name, from)
	case errors.Is(err, rerun.ErrExpired):
		return fmt.Errorf("%s completed as job %d, which is no longer in the history; repeat it with %s, or start over with --new", s.Name, step.Done, from)
	}
	return err
}

// needsOlderTree reports whether the run's tree may lack copies of a step's results. A tree of 0.3.0, whose record has no commands, has
// jobs that were to fetch them later. Those would now run, so the tree is replaced.
func (rec *record) needsOlderTree(step stepRecord) bool {
	if step.Done != 0 {
		return step.Done < rec.Tree
	}
	return rec.Commands == nil && len(step.Parents) > 0 && step.Parents[0] < rec.Tree
}

// inputsOf returns a step's dependencies, with those that its signal steps pass on. ofSignals collects the latter from call to call.
func inputsOf(s *workconfig.Step, ofSignals map[string][]string) []string {
	names := slices.Clone(s.Job.After)
	for _, name := range s.Job.After {
		names = append(names, ofSignals[name]...)
	}
	names = pgdb.SortedUnique(names)
	if s.Job.WaitFor != nil {
		ofSignals[s.Name] = names
	}
	return names
}

// remaining returns what a new tree has to do. It reads the files of rows that no step will write any more, because the steps before
// theirs have completed. The run then uses these rows, so it cannot get others than were checked.
func (r *Run) remaining(ctx context.Context) rerun.Remaining {
	left := rerun.Remaining{Steps: map[string]bool{}, Rows: map[string]map[rerun.Fingerprint]bool{}, MayAdd: r.file.RunsKind}
	for _, s := range slices.DeleteFunc(r.Ordered(), r.CompletedEarlier) {
		if s.Each != nil && s.Each.File != "" && !slices.ContainsFunc(s.Job.After, func(name string) bool { return left.Steps[name] }) {
			if rows, err := r.readRows(ctx, s); err == nil {
				r.rows[s] = rows
			}
		}
		left.Steps[s.Name] = true
		for _, step := range append([]*workconfig.Step{s}, s.Steps...) {
			left.Rows[step.Kind.Name] = nil
			if rows, known := r.rows[s]; known {
				left.Rows[step.Kind.Name] = map[rerun.Fingerprint]bool{}
				for _, row := range fingerprintsOf(step, rows) {
					left.Rows[step.Kind.Name][row] = true
				}
			}
		}
	}
	return left
}

// shape returns a digest of what the tree stores of the pipeline.
func (r *Run) shape() string {
	shape := map[string]any{}
	for _, s := range r.WithInner() {
		shape[s.Kind.Name] = []any{s.Job, s.Each != nil}
		if s.MaxRunning > 0 {
			shape[s.Kind.Name] = []any{s.Job, s.Each != nil, s.MaxRunning}
		}
	}
	for _, kind := range r.Kinds {
		shape[kind.Name] = nil
	}
	if len(r.params) > 0 || r.Deadline > 0 {
		return digest(shape, r.params, r.Deadline)
	}
	return digest(shape) // stored digests must stay valid
}

// commands returns a digest of the command of each kind, without its finalizer.
func (r *Run) commands() map[string]string {
	commands := map[string]string{}
	for _, s := range r.Steps {
		commands[s.Kind.Name] = digest(s.WorkDefinition())
	}
	for _, kind := range r.Kinds {
		if c := kind.Command; c != nil && c.Work != nil {
			set := slices.DeleteFunc(slices.Sorted(slices.Values(c.Env)), func(v string) bool { return slices.Contains(r.Passed, v) })
			commands[kind.Name] = digest(c.Work.Args, c.Dir, set)
		}
	}
	return commands
}

// sourceOf returns the name of the step whose output has the rows of s, or "".
func sourceOf(s *workconfig.Step) *string {
	if s.Each == nil {
		return nil
	}
	return &s.Each.Step
}

// compareRows reports whether the earlier tree has the step's current rows. If they have changed, the step is no longer done.
func (r *Run) compareRows(ctx context.Context, s *workconfig.Step, step stepRecord, now *stepRecord) (same bool, err error) {
	if s.Each == nil || len(step.Parents) == 0 {
		return true, nil
	}
	var had []rerun.Fingerprint
	whole, err := step.LatestChildren(ctx, r.db, func(child rerun.Child) {
		if child.Kind == s.Kind.Name {
			had = append(had, child.Fingerprint)
		}
	})
	if err != nil {
		return false, err
	}
	if !whole && step.Done != 0 {
		r.Note("warning: the rows of %s are no longer in the history; if they have changed, add --from %s", s.Name, shell.Quote(s.Name))
		return true, nil
	}
	changed := step.Source != nil && *step.Source != s.Each.Step
	if s.Each.Step == "" {
		rows, err := r.readRows(ctx, s)
		changed = !slices.Equal(had, fingerprintsOf(s, rows))
		if err != nil { // a later step may have removed the file; an unfinished step reports the error when it reads it again
			changed = step.Done == 0
		}
	}
	switch {
	case !whole:
		r.Note("warning: %s has jobs that were deleted or have expired, so those may run again", s.Name)
	case changed:
		r.Note("the rows of %s have changed; those that have completed do not run again", s.Name)
	}
	if changed {
		now.Done, now.Decided = 0, false
	}
	return !changed, ctx.Err()
}

// warnOfEdit warns, until the step starts over, if it keeps results that an earlier version of a command produced.
func (r *Run) warnOfEdit(ctx context.Context, s *workconfig.Step, step stepRecord, now *stepRecord, commands map[string]string) error {
	before := r.record.Commands
	edited := func(kind string) bool { return before[kind] != "" && before[kind] != commands[kind] }
	own := edited(s.Kind.Name) || before == nil && step.Digest != now.Digest
	now.Mixed = step.Mixed
	if !now.Mixed && (own || slices.ContainsFunc(r.Kinds, func(k *workconfig.Kind) bool { return edited(k.Name) })) {
		err := step.AllChildren(ctx, r.db, func(child rerun.Child) {
			now.Mixed = now.Mixed || child.Done != 0 && (own || edited(child.Kind))
		})
		if err != nil {
			return err
		}
	}
	switch name := shell.Quote(s.Name); {
	case now.Decided && step.Digest != now.Digest:
		r.Note("%s has changed, but an operator completed it; to run it after all, add --from %s", s.Name, name)
	case now.Mixed:
		r.Note("warning: %s was edited after some of its rows had completed, and they keep their results; to repeat them, add --from %s", s.Name, name)
	}
	return nil
}
