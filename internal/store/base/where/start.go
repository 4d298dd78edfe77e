package where

import (
	"slices"
	"time"
)

// ExpiredRun is what the record of a period knows of a run whose jobs have left the history.
type ExpiredRun struct {
	Tick, Created time.Time
	Param, Value  string // of its period
}

// StartsBy reports whether the conditions name a start, such as root.args.day>=2026-03-01, and whether the run is then within it.
// A run that was created before the start is outside, although some of its jobs may have finished later.
func (s Selection) StartsBy(run ExpiredRun) (hasStart, includes bool) {
	includes = true
	for field, at := range map[string]time.Time{"tick": run.Tick, "created": run.Created, "started": run.Created, "finished": run.Created} {
		if from, _ := s.TimeRange(field); !from.IsZero() {
			hasStart, includes = true, includes && !at.Before(from)
		}
	}
	for _, c := range s {
		isParam := slices.Contains([]string{"args." + run.Param, "root.args." + run.Param}, c.field.String())
		if isParam && slices.Contains([]Op{Greater, GreaterOrEqual, Equal}, c.op) {
			values, _ := parseLiterals(c.op, c.value) // the condition has been parsed
			reaches := func(from literal) bool { return run.Value > from.text || run.Value == from.text && c.op != Greater }
			hasStart, includes = true, includes && slices.ContainsFunc(values, reaches)
		}
	}
	return hasStart, hasStart && includes
}

// Schedules returns the schedules that the conditions name with =.
func (s Selection) Schedules() (names []string) {
	for _, c := range s {
		if c.field.name == "schedule" && c.op == Equal {
			names = append(names, c.texts()...)
		}
	}
	return names
}
