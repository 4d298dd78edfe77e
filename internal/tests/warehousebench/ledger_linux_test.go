package warehousebench

import (
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// entry is a line of the ledger.
type entry struct {
	task  *task
	isEnd bool
	at    time.Duration // since 1970
}

// ledger reads the steps' entries, in the order in which they were written.
func (s *site) ledger() []entry {
	s.t.Helper()
	lines := s.lines("ledger")
	entries := make([]entry, len(lines))
	for i, line := range lines {
		fields := strings.Fields(line)
		require.Len(s.t, fields, 3)
		require.NotNil(s.t, s.tasks[fields[1]], "no such step is due: %s", line)
		at, err := time.ParseDuration(fields[2] + "s")
		require.NoError(s.t, err)
		entries[i] = entry{task: s.tasks[fields[1]], isEnd: fields[0] == "end", at: at}
	}
	return entries
}

// requireOrder fails if a task started before the last end of one that it follows. Entries before the position from are not checked.
func (s *site) requireOrder(entries []entry, from int) {
	s.t.Helper()
	lastEnd := map[*task]int{}
	for i, e := range entries {
		if e.isEnd {
			lastEnd[e.task] = i
		}
	}
	for i, e := range entries[from:] {
		for _, earlier := range e.task.before {
			if end, ended := lastEnd[earlier]; !ended || end > from+i {
				s.t.Fatalf("%s started before %s had ended", e.task, earlier)
			}
		}
	}
}

// ended returns the sorted names of the tasks that have ended, once for each time.
func ended(entries []entry) (names []string) {
	for _, e := range entries {
		if e.isEnd {
			names = append(names, e.task.String())
		}
	}
	slices.Sort(names)
	return names
}

// without returns the names that are not in a sorted list.
func without(names, sorted []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, found := slices.BinarySearch(sorted, name)
		return found
	})
}

// requireSame compares two sorted lists, which are too long to print.
func (s *site) requireSame(want, got []string) {
	s.t.Helper()
	missing := without(want, got)
	require.Empty(s.t, missing[:min(len(missing), 20)], "%d steps did not run", len(missing))
	extra := without(got, want)
	require.Empty(s.t, extra[:min(len(extra), 20)], "%d steps should not have run", len(extra))
	require.Zero(s.t, len(got)-len(want), "steps ran twice")
}

// delays returns, in ascending order, how long each task took to start if the last thing that it waited for was in another pipeline.
// firsts has only the first task after each completion, because hundreds that are released together also wait for slots and processors.
func delays(entries []entry) (all, firsts []time.Duration) {
	followed := map[*task]bool{}
	ends := map[*task]time.Duration{}
	for _, e := range entries {
		if e.isEnd {
			ends[e.task] = e.at
		} else if len(e.task.before) > 0 {
			last := slices.MaxFunc(e.task.before, func(a, b *task) int { return int(ends[a] - ends[b]) })
			if last.pipeline == e.task.pipeline {
				continue
			}
			all = append(all, e.at-ends[last])
			if !followed[last] {
				firsts = append(firsts, e.at-ends[last])
			}
			followed[last] = true
		}
	}
	slices.Sort(all)
	slices.Sort(firsts)
	return all, firsts
}
