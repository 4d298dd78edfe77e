package pipelinefile

// RescueSchedule returns the reaper.Config.Rescue of a process that runs the files. That pass enforces the timeouts of signal steps,
// by default up to ten seconds late. Other steps wait for a timeout that skips, so it then runs every second.
func RescueSchedule(files ...*File) string {
	for _, f := range files {
		for _, s := range f.Steps {
			if s.Job.WaitFor != nil && s.Job.WaitFor.SkipOnTimeout {
				return "@every 1s"
			}
		}
	}
	return ""
}
