package reaper

import (
	"context"
	"time"
)

// LiftStopTimeouts makes Stop wait until interrupted passes are recorded, however slow the machine is.
func (r *Reaper) LiftStopTimeouts() { r.grace, r.recordTimeout = time.Hour, time.Hour }

// LiftPassTimeouts leaves Stop as the only limit on recording and reporting a pass.
func (r *Reaper) LiftPassTimeouts() { r.hook.timeout, r.recordTimeout = time.Hour, time.Hour }

// Ended is closed when all passes of a stopped reaper have ended.
func (r *Reaper) Ended() <-chan struct{} { return r.cron.Stop().Done() }

// TerminatingTreesPerPass is how many terminating trees one pass examines.
const TerminatingTreesPerPass = cascadePages * cascadePageSize

// Rescue does the work of a rescue pass, without recording it.
func (r *Reaper) Rescue(ctx context.Context) error {
	_, err := r.rescue(ctx, nil)
	return err
}

// Tick returns a function that acts as if the rescue pass of the default schedule were due, and then the purge pass.
func (r *Reaper) Tick() func() {
	tasks := r.tasks()
	rescue, purge := r.newAdaptiveRescue(tasks[0]), r.sharedPass(tasks[2], func() {})
	readLeases := rescue.readLeases
	rescue.readLeases = func(time.Duration) (time.Duration, int, error) { return readLeases(time.Hour) }
	return func() {
		rescue.interval = minRescueInterval
		rescue.Run()
		purge.Run()
	}
}

// StandbyHistoryTick makes the reaper a standby, and returns a function that acts as if its history pass were due.
func (r *Reaper) StandbyHistoryTick() func() {
	r.standby.Store(true)
	return r.sharedPass(r.tasks()[3], func() {})
}

// PurgeTick returns a function that acts as if the purge pass were due. The reaper calls pause instead of waiting.
func (r *Reaper) PurgeTick(pause func()) func() { return r.sharedPass(r.tasks()[2], pause) }

// StandBy makes the reaper a standby.
func (r *Reaper) StandBy() { r.standby.Store(true) }
