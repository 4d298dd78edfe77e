package suite

import (
	"slices"
	"strings"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

// testCase is a case, and what its task is like.
type testCase struct {
	record.Case
	task     wire.Task
	only     []string // variants; nil: whoever can
	snapshot bool     // another connection holds a snapshot all the while
	once     bool     // it takes long, and is for the first round alone
}

// size is how much there is to do.
type size int

const (
	short size = iota // everything works
	full              // figures that mean something, within an hour
	long              // and those that take longer
)

func (s size) String() string { return [...]string{"short", "full", "long"}[s] }

// pick chooses by the size. Long is like full unless it says otherwise.
func (s size) pick(ofShort, ofFull int, ofLong ...int) int {
	switch {
	case s == short:
		return ofShort
	case s == long && len(ofLong) > 0:
		return ofLong[0]
	}
	return ofFull
}

// drainSeconds is how long a drain may take about: slow peers get fewer jobs.
func (s size) drainSeconds() float64 {
	if s == short {
		return 1.5
	}
	return 4
}

// connections to PostgreSQL that every peer may have, at most: as many as graphile-worker's page on performance has.
const connections = 25

// taskFor fits a case to a peer: what is slow is given less to do. It returns false if the peer cannot do it.
func (c testCase) taskFor(v wire.Variant, s size) (wire.Task, bool) {
	pace, can := v.Can[c.task.Workload]
	if c.task.Workload == wire.Burst {
		pace, can = v.Can[wire.Flat], v.Can[wire.Steady] > 0 // it is a drain, for peers' main settings
	}
	if !can || c.only != nil && !slices.Contains(c.only, v.Name) {
		return wire.Task{}, false
	}
	if c.task.Workload == wire.Latency && c.task.Rate > float64(pace) {
		return wire.Task{}, false // all it would show is how its inserts queue up
	}
	task := c.task
	task.Case, task.Variant, task.Connections = c.Name, v.Name, connections
	if _, trees := v.Can[wire.RestoreTrees]; task.Workload == wire.Restore && !trees {
		task.Levels, task.Children = 0, 0
	}
	if !slices.Contains(ours(), v.Name) {
		task.Pairs, task.PairJobs = 0, 0 // they take time, and only Coppice's are reported
	}
	most := max(int(float64(pace)*s.drainSeconds()), 100)
	if task.Levels == 1 && task.Jobs == 1 { // one tree is smaller, not rarer
		if most < task.Children/10 {
			return wire.Task{}, false // that is another case
		}
		task.Children = min(task.Children, most)
	}
	for task.Levels > 2 && task.TreeSize() > most {
		task.Levels--
	}
	task.Jobs = min(task.Jobs, most)
	return task, true
}

// chosen says whether a name is among those asked for, whole or up to a dash or a slash; of none, all are.
func chosen(names []string, name string) bool {
	return len(names) == 0 || slices.ContainsFunc(names, func(asked string) bool {
		rest, ok := strings.CutPrefix(name, asked)
		return ok && (rest == "" || rest[0] == '-' || rest[0] == '/')
	})
}
