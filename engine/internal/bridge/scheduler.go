package bridge

import "context"

// Scheduler is the startup of a scheduler, for callers that must know when it is complete. Its Run and RunDue do whatever
// these calls have left undone.
type Scheduler interface {
	// Begin marks the beginning of the process's startup. It performs no I/O.
	Begin()
	// Declare stores the schedules of the configuration. It is no error if another program holds one of their names.
	Declare(ctx context.Context) error
	// RunOnStart triggers the declared schedules that ask for it.
	RunOnStart(ctx context.Context) error
}

// SchedulerHandle is embedded in schedule.Scheduler, like [Handle] in engine.Worker.
type SchedulerHandle struct{ scheduler Scheduler }

// NewSchedulerHandle returns a handle for [OfScheduler].
func NewSchedulerHandle(s Scheduler) SchedulerHandle { return SchedulerHandle{s} }

func (h SchedulerHandle) unwrap() Scheduler { return h.scheduler }

// OfScheduler returns the startup of a *schedule.Scheduler.
func OfScheduler(s interface{ unwrap() Scheduler }) Scheduler { return s.unwrap() }
