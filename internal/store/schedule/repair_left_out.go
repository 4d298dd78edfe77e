package schedule

// LeftUndone reports whether the backfill leaves the period out, although it has not run.
func (p BackfillPeriod) LeftUndone() bool {
	return !p.Runs && !p.Continues && p.verdict != leaveAlreadyRun
}
