package schedule

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/store/storetype"
)

// pendingStart is the run that a process has yet to trigger for a schedule with RunOnStart.
type pendingStart struct {
	began time.Time // when the process's startup began, by its own clock

	postponed bool // until the next declaration; guarded by Declarations.mu

	once  sync.Once
	since time.Time // began, by the schedule's clock; fixed at the first try, so that later tries recognize its run
}

// checkRunOnStart refuses RunOnStart where it could have no effect.
func checkRunOnStart(def scheduletype.Definition, declared bool) error {
	if !def.RunOnStart {
		return nil
	}
	if !declared {
		return invalidf("RunOnStart applies only to a schedule that is declared in Config.Schedules; trigger this one instead")
	}
	for _, p := range def.Params {
		if p.Required() {
			return invalidf("the param %q is required, but RunOnStart has no value for it; give it a default", p.Name)
		}
	}
	return nil
}

// Begin marks the beginning of the process's startup. now is used only to measure elapsed time. Only the first call has an effect.
func (d *Declarations) Begin(now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.starts != nil {
		return
	}
	d.starts = map[string]*pendingStart{}
	for _, p := range d.Schedules {
		if p.def.RunOnStart {
			d.starts[p.Name()] = &pendingStart{began: now}
		}
	}
}

// PendingStarts returns the schedules with RunOnStart that the process may run and has yet to trigger, in the order of declaration.
func (d *Declarations) PendingStarts() (names []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range d.Schedules {
		if start := d.starts[p.Name()]; start != nil && !start.postponed && d.accepted[p.Name()] {
			names = append(names, p.Name())
		}
	}
	return names
}

// pendingStartOf returns a schedule's pending start and its age, or nil.
func (d *Declarations) pendingStartOf(name string) (*pendingStart, time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if start := d.starts[name]; start != nil && !start.postponed {
		return start, time.Since(start.began)
	}
	return nil, 0
}

// postponeStart postpones a start if the stored definition is not the process's own, and reports whether it did. After a rollback,
// the withdrawn definition applies until its declaration expires, and the start must not run its job.
func (d *Declarations) postponeStart(start *pendingStart, stored *row) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	start.postponed = !slices.ContainsFunc(d.Schedules, func(p *Prepared) bool { return p.Name() == stored.Name && p.version == stored.version })
	return start.postponed
}

// resumeStart has the next step consider a postponed start again.
func (d *Declarations) resumeStart(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if start := d.starts[name]; start != nil {
		start.postponed = false
	}
}

func (d *Declarations) finishStart(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.starts, name)
}

// takeStart has the step handle a pending start of the given age, if there is one and it need not wait.
func (s *step) takeStart(d *Declarations, start *pendingStart, age time.Duration) {
	if start != nil && !d.postponeStart(start, s.row) {
		start.once.Do(func() { start.since = s.now.Add(-age) })
		s.processStart = start.since
	}
}

// runOnStart triggers the schedule if the process has just started. The run is recorded as a trigger.
func (s *step) runOnStart(ctx context.Context) error {
	if s.processStart.IsZero() || !s.isInBounds(s.now) {
		return nil
	}
	// A run of the current definition since the process started makes another unnecessary. It may be that of a due tick, of
	// another replica, or of an earlier try whose reply was lost.
	since := latest(s.processStart, s.UpdatedAt.Add(s.offset))
	if slices.ContainsFunc(s.runs, func(r *run) bool { return r.standsInForStart(since) }) {
		return nil
	}
	r := newRun(s.now, CauseTrigger, s.Overlap)
	if s.paused() {
		s.skip(r, SkipPaused, 0)
		return nil
	}
	if err := s.audit(ctx, storetype.By{Actor: s.Owner, Reason: "run on start"}, "schedule_trigger", "overlap", s.Overlap); err != nil {
		return err
	}
	return s.offer(ctx, r)
}

// standsInForStart reports whether a process that started at a time needs no run besides r.
func (r *run) standsInForStart(since time.Time) bool {
	switch {
	case r.Cause == CauseBackfill, r.given != nil: // it does other work
		return false
	case r.State == RunSkipped:
		return r.Cause == CauseTrigger && !r.ScheduledAt.Before(since)
	}
	return r.State == RunQueued || !r.StartedAt.Before(since)
}
