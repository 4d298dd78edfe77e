package reaper

import "time"

// LiftStopTimeouts makes Stop wait until interrupted passes are recorded, however slow the machine is.
func (r *Reaper) LiftStopTimeouts() { r.grace, r.recordTimeout = time.Hour, time.Hour }

// LiftPassTimeouts leaves Stop as the only limit on recording and reporting a pass.
func (r *Reaper) LiftPassTimeouts() { r.hook.timeout, r.recordTimeout = time.Hour, time.Hour }

// Ended is closed when all passes of a stopped reaper have ended.
func (r *Reaper) Ended() <-chan struct{} { return r.cron.Stop().Done() }

// TerminatingTreesPerPass is how many terminating trees one pass examines.
const TerminatingTreesPerPass = cascadePages * cascadePageSize
