package reaper

import "time"

// Unhurried has Stop wait for interrupted passes to write down their ends, however slow the machine is.
func (r *Reaper) Unhurried() { r.grace, r.noteFor = time.Hour, time.Hour }

// OnlyStopHurries lifts the other time limits on the end of a pass.
func (r *Reaper) OnlyStopHurries() { r.patience, r.noteFor = time.Hour, time.Hour }

// Ended is closed when no pass of a stopped reaper runs any more.
func (r *Reaper) Ended() <-chan struct{} { return r.cron.Stop().Done() }

// ClosingTreesPerPass is how many closing trees one pass examines.
const ClosingTreesPerPass = closePages * closeLimit
