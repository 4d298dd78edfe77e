// Package retention is an example of what a reaper purges and what it keeps. A shop sends receipts and a newsletter.
// Some letters cannot be delivered and die. The program sets how long each queue keeps dead letters and finished jobs,
// runs a reaper beside the worker, and prints the remaining rows after each step.
//
// The program is in the cmd folder.
package retention
