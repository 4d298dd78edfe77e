package suite

import (
	"time"

	"github.com/coppicehq/coppice/bench/wire"
)

// estimate returns the expected duration of a step on an idle two-core machine.
func (s step) estimate() time.Duration {
	const overhead = 2.5 // seconds for the database, the calibration and the program's start
	jobs := max(s.task.Jobs, 1) + 2*s.task.Pairs*s.task.PairJobs
	if s.task.Levels > 0 {
		jobs = max(jobs, s.task.TreeSize())
	}
	pace, _ := s.paceOf(s.variant)
	times := 1.5 // they are inserted, and run
	switch s.task.Workload {
	case wire.Burst:
		times = 3 // everything twice
	case wire.Restore, wire.Outage:
		times, pace = 4, max(pace, 10_000) // they die, are restored, and run
	case wire.Steady, wire.Latency, wire.Commit, wire.Last, wire.Inserts, wire.Idle, wire.Service, wire.Own:
		jobs = 0
	}
	const rowsPerSecond = 50_000 // made beforehand
	rows := s.task.History + s.task.Dead + s.task.Parked
	seconds := overhead + s.task.Seconds + s.task.Burn + times*float64(jobs)/float64(max(pace, 1)) + float64(rows)/rowsPerSecond
	if s.task.Workload == wire.Outage {
		seconds += s.task.Seconds // before it, too
	}
	return time.Duration(seconds * float64(time.Second))
}
