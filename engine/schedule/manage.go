package schedule

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/pauses"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store/storetype"
)

// Create adds a schedule that is managed at run time. Any scheduler of the schema may run its ticks, the first of which
// is after now. Errors: [ErrInvalid], [ErrExists].
func (s *Scheduler) Create(ctx context.Context, def Definition, by By) (Schedule, error) {
	home, err := s.home(ctx)
	if err != nil {
		return Schedule{}, err
	}
	return home.defined(ctx, def.Name, rows.Create(ctx, home.db, def, by))
}

// Update changes a schedule that is managed at run time. edit gets the stored definition, never redacted, while the
// schedule is locked. It may be called more than once, and must not change the name. A new expression or zone applies
// from now on. A client with a codec encrypts the args with its current key.
// Errors: [ErrNotFound], [ErrInvalid], [ErrConflict] if the schedule is declared in code, or edit's.
func (s *Scheduler) Update(ctx context.Context, name string, edit func(*Definition) error, by By) (Schedule, error) {
	home, err := s.home(ctx)
	if err != nil {
		return Schedule{}, err
	}
	return home.defined(ctx, name, rows.Update(ctx, home.db, name, edit, by))
}

// Delete deletes a schedule and the record of its runs. Jobs that it inserted are unaffected. Errors: [ErrNotFound],
// [ErrConflict] if a program has declared it within the last minute.
func (s *Scheduler) Delete(ctx context.Context, name string, by By) error {
	home, err := s.home(ctx)
	if err != nil {
		return err
	}
	return rows.Delete(ctx, home.db, name, by)
}

// Pause stops a schedule's ticks, and its backfill in progress, until [Scheduler.Resume]. by.Reason is the note. Pausing
// again replaces the note. Deployments do not lift a pause. Errors: [ErrNotFound].
func (s *Scheduler) Pause(ctx context.Context, name string, by By) (Schedule, error) {
	home, err := s.home(ctx)
	if err != nil {
		return Schedule{}, err
	}
	return home.changed(ctx, name, rows.Pause(ctx, home.db, name, by))
}

// Pauses returns what [Scheduler.Resume] would lift, or nothing if no such schedule is paused. If it was paused again while it was
// paused, these are the first pause and the latest.
func (s *Scheduler) Pauses(ctx context.Context, name string) ([]storetype.Pause, error) {
	home, err := s.home(ctx)
	if err != nil {
		return nil, err
	}
	return pauses.OfSchedule(ctx, home.db, home.db.Autocommit(), name)
}

// Resume lifts a pause, if there is one. The ticks of the pause are recorded as skipped, and [Scheduler.Backfill] can
// run them. Errors: [ErrNotFound].
func (s *Scheduler) Resume(ctx context.Context, name string, by By) (Schedule, error) {
	home, err := s.home(ctx)
	if err != nil {
		return Schedule{}, err
	}
	return home.changed(ctx, name, rows.Resume(ctx, home.db, name, by))
}

// Trigger runs a schedule now, even if it is paused or has ended. overlap overrides the schedule's policy unless it is
// empty, so the run may be skipped or queued. If another program declares the schedule, the run is [RunRequested] until
// that program starts it, and triggering again meanwhile returns the same run. Errors: [ErrNotFound], [ErrInvalid],
// [ErrConflict] if the schedule was removed, or the insert's.
func (s *Scheduler) Trigger(ctx context.Context, name string, overlap OverlapPolicy, by By) (Run, error) {
	return s.TriggerWith(ctx, name, TriggerOptions{Overlap: overlap}, by)
}

// TriggerWith is [Scheduler.Trigger] with values for the schedule's params. Triggers with different values are different
// runs, of which up to 100 can be [RunRequested]. The method Findings of the run says what it does to earlier work, such as
// repeating a step that an operator has dismissed. Errors: also [ErrInvalid] for an unknown, invalid or missing param, and tree.ErrStrict.
func (s *Scheduler) TriggerWith(ctx context.Context, name string, options TriggerOptions, by By) (Run, error) {
	home, err := s.home(ctx)
	if err != nil {
		return Run{}, err
	}
	run, err := home.runner.Trigger(ctx, name, rows.TriggerOptions(options), by)
	s.wake()
	home.flush(ctx)
	return run, err
}

// Backfill plans the past ticks or periods that the options select, at most 100,000, and has schedulers run them, oldest
// first. It returns at once, and [Schedule] has the progress. Unless the schedule allows overlap, each run waits for the
// one before. The result's Err method says whether it has accepted all the work. Errors: [ErrNotFound], [ErrInvalid],
// [ErrConflict] if a backfill is in progress, the schedule was removed, or more than MaxTicks would run.
func (s *Scheduler) Backfill(ctx context.Context, name string, options BackfillOptions, by By) (Backfill, error) {
	home, err := s.home(ctx)
	if err != nil {
		return Backfill{}, err
	}
	backfill, err := home.runner.StartBackfill(ctx, name, rows.BackfillOptions(options), by)
	s.wake()
	return backfill, err
}

// CancelBackfill ends the backfill in progress. Runs that it has started continue. Errors: [ErrNotFound], [ErrConflict]
// if there is none.
func (s *Scheduler) CancelBackfill(ctx context.Context, name string, by By) (Backfill, error) {
	home, err := s.home(ctx)
	if err != nil {
		return Backfill{}, err
	}
	return rows.CancelBackfill(ctx, home.db, name, by)
}

// Get returns a schedule. Errors: [ErrNotFound].
func (s *Scheduler) Get(ctx context.Context, name string) (Schedule, error) {
	home, err := s.home(ctx)
	if err != nil {
		return Schedule{}, err
	}
	return rows.Get(ctx, home.db, name)
}

// List returns schedules by name, without their Document, and the After of the next page, or "" if there is none.
func (s *Scheduler) List(ctx context.Context, options ListOptions) ([]Schedule, string, error) {
	home, err := s.home(ctx)
	if err != nil {
		return nil, "", err
	}
	return rows.List(ctx, home.db, rows.ListOptions(options))
}

// Runs returns up to limit of a schedule's runs and skipped ticks, newest first; zero means all. A schedule keeps its
// last 100 runs, its last 100 records of skipped ticks, and up to 1,000 runs in progress. Errors: [ErrNotFound].
func (s *Scheduler) Runs(ctx context.Context, name string, limit int) ([]Run, error) {
	home, err := s.home(ctx)
	if err != nil {
		return nil, err
	}
	return rows.Runs(ctx, home.db, name, limit)
}

// Summary returns totals for monitoring. It reads one row per schedule.
func (s *Scheduler) Summary(ctx context.Context) (Summary, error) {
	home, err := s.home(ctx)
	if err != nil {
		return Summary{}, err
	}
	summary, err := rows.Summarize(ctx, home.db)
	return Summary(summary), err
}

// changed returns a schedule after a change that ended with err.
func (s *Scheduler) changed(ctx context.Context, name string, err error) (Schedule, error) {
	if err != nil {
		return Schedule{}, err
	}
	s.wake()
	return s.Get(ctx, name)
}

// defined is like changed, after a change of the definition.
func (s *Scheduler) defined(ctx context.Context, name string, err error) (Schedule, error) {
	stored, err := s.changed(ctx, name, err)
	if err == nil {
		s.warnOf(stored.Definition)
	}
	return stored, err
}
