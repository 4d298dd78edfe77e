// Package program runs jobs as child processes. docs/reference/programs.md describes what a program gets and may do, and
// docs/internals/programs.md how its processes are ended.
//
// Files:
//   - command.go, environment.go: what to run, and with which variables.
//   - runner.go: the handler. attempt.go runs the process, and outcome.go reads what it left behind.
//   - results.go, progress.go, fan_out.go: the files through which the two communicate.
//   - slot.go: the reusable parts of a running job, which are a private directory and a launcher.
//   - launcher_*.go, supervisor*.go: starting and ending processes on each operating system.
package program
