// Package runs reads the runs of pipelines and schedules for display. No call takes a lock, and each examines a bounded number
// of jobs.
//
//   - roots.go: the roots of runs, and their labels
//   - list.go: the order and the pages of runs and skipped ticks
//   - periods.go: what the records of a schedule add, which outlast the history
//   - steps.go: the steps of runs
//   - grid.go: the columns that runs of different shapes share
//   - timeline.go: when each step of one run could start, and the longest path
package runs
