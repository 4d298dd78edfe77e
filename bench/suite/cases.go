package suite

import (
	"cmp"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

// testCase is a case and the template of its task.
type testCase struct {
	record.Case
	task     wire.Task
	only     []string // variants; nil: all that support it
	snapshot bool     // another connection holds a snapshot throughout
	once     bool     // it is slow, and runs only in the first round
	network  bool     // each round trip to PostgreSQL is delayed
	needs    []string // tools
	// paces lists the only variants that run the case, with their approximate rates. It overrides what they say they can.
	paces map[string]int
}

// size is the scale of a benchmark run.
type size int

const (
	short size = iota // checks that everything works
	full              // meaningful figures, in over an hour
	long              // adds the cases that take longer
)

func (s size) String() string { return [...]string{"short", "full", "long"}[s] }

// pick returns the value for the size. Without ofLong, long is like full.
func (s size) pick(ofShort, ofFull int, ofLong ...int) int {
	switch {
	case s == short:
		return ofShort
	case s == long && len(ofLong) > 0:
		return ofLong[0]
	}
	return ofFull
}

// drainSeconds is the target duration of a drain. Slow peers get fewer jobs.
func (s size) drainSeconds() float64 {
	if s == short {
		return 1
	}
	return 4
}

// connections is every peer's maximum number of connections, as on graphile-worker's performance page.
const connections = 25

// paceOf returns a peer's approximate rate at the case, and whether it supports the workload.
func (c testCase) paceOf(v wire.Variant) (pace int, can bool) {
	switch {
	case c.paces != nil:
		pace, can = c.paces[v.Name]
	case c.task.Workload == wire.Burst:
		pace, can = v.Can[wire.Flat], v.Can[wire.Steady] > 0 // it is a drain, for peers' main settings
	default:
		pace, can = v.Can[c.task.Workload]
	}
	return pace, can
}

// taskFor scales a case to a peer's speed. It returns false if the peer cannot run the case.
func (c testCase) taskFor(v wire.Variant, s size) (wire.Task, bool) {
	pace, can := c.paceOf(v)
	if !can || c.only != nil && !slices.Contains(c.only, v.Name) {
		return wire.Task{}, false
	}
	if c.task.Workload == wire.Latency && c.task.Rate > float64(pace) {
		return wire.Task{}, false // all it would show is how its inserts queue up
	}
	task := c.task
	task.Case, task.Variant, task.Connections = c.Name, v.Name, cmp.Or(task.Connections, connections)
	if task.Workload == wire.Own || task.Memory {
		return task, true
	}
	if _, trees := v.Can[wire.RestoreTrees]; task.Workload == wire.Restore && !trees {
		task.Levels, task.Children = 0, 0
	}
	if !slices.Contains(coppiceAnd(), v.Name) {
		task.Pairs, task.PairJobs = 0, 0 // they take time, and only Coppice's are reported
	}
	maxJobs := max(int(float64(pace)*s.drainSeconds()), 100)
	if task.Levels == 1 && task.Jobs == 1 { // shrink a single tree
		if maxJobs < task.Children/10 {
			return wire.Task{}, false // that is another case
		}
		task.Children = min(task.Children, maxJobs)
	}
	for task.Levels > 2 && task.TreeSize() > maxJobs {
		task.Levels--
	}
	task.Jobs = min(task.Jobs, maxJobs)
	return task, true
}

// selected reports whether name is in names, whole or up to a dash or a slash. Empty names selects everything.
func selected(names []string, name string) bool {
	return len(names) == 0 || slices.ContainsFunc(names, func(asked string) bool {
		rest, ok := strings.CutPrefix(name, asked)
		return ok && (rest == "" || rest[0] == '-' || rest[0] == '/')
	})
}
