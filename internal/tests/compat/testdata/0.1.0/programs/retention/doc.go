// Package retention is an example of what a reaper purges by retention, and what it does not. A shop sends
// receipts and a newsletter. Some letters cannot be delivered and die. Queues are told how long to keep dead
// letters and finished jobs, a reaper runs beside the worker, and the program says after each step what is
// gone and what is left, by counting rows.
//
// What lives here: the jobs, their handlers, and the steps. What does not: the program, which is in cmd.
package retention
