// Package retention maintains the history and its partitions, purges errors and audit rows, and records reaper passes.
package retention
