// Package signals delivers signals to the steps that wait for them. The protocol is described in docs/internals/settle.md,
// Signals.
//
//   - send.go: sending a signal
//   - resolve.go: finding what a signal is for
//   - gate.go: what a signal releases in the run of a schedule
//   - early.go: keeping a signal until its step is inserted
//   - correct.go: replacing a payload that the step's parent or a dependent failed on
//   - list.go: the steps that are waiting
package signals
