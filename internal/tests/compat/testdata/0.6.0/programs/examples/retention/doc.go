// Package retention is an example of what a reaper purges and what it keeps. A shop sends receipts and a newsletter.
// Some letters cannot be delivered and die. The service declares a retention in its configuration. The program then
// shortens each queue's periods as an operator would, and prints the remaining rows after each step.
//
// The program is in the cmd folder.
package retention
