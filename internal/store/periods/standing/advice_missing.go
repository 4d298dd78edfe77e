package standing

import "github.com/coppicehq/coppice/tree"

// A backfill with --missing makes up most missing periods, so it is the advice while it has anything to do. It leaves four kinds alone.
// Suppose that Monday never ran and Tuesday has a dead letter: the advice is the backfill, and once Monday has run, the retry.

// MissingPeriods counts the missing periods of a schedule.
type MissingPeriods struct {
	Schedule    string
	HasBackfill bool // an unfinished one, which rules out another
	Count       int64

	// Of those, a plain backfill leaves these alone.
	Live       int64     // they run again
	Failed     int64     // a retry can finish them
	Dismissed  int64     // a dismissal has cancelled them
	PartlyDone int64     // they were cancelled otherwise after some work, and their jobs have expired
	FailedRuns []tree.ID // the first of those that a retry can finish
}

// Advice returns the next command, and the runs that it retries. A command that would overrule an operator is a dry run.
func (m MissingPeriods) Advice() (command []string, retried []tree.ID) {
	show := []string{"schedule", "show", m.Schedule}
	backfill := []string{"schedule", "backfill", m.Schedule, "--missing"}
	switch isLeftAlone := m.Count == m.Live+m.Dismissed+m.PartlyDone+m.Failed; {
	case m.Count == m.Live:
		return show, nil
	case m.Count == m.Live+m.Dismissed:
		return []string{"schedule", "give-up", m.Schedule, "--missing", "--dry-run"}, nil
	case isLeftAlone && m.Failed > 0:
		command = []string{"dlq", "retry", "--dry-run"}
		for _, root := range m.FailedRuns {
			command = append(command, "--tree", root.String())
		}
		return command, m.FailedRuns
	case m.HasBackfill:
		return show, nil
	}
	return backfill, nil // if only partly done periods are left, its plan leads to the choices
}
