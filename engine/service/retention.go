package service

import "time"

// Periods of a [Retention] that have a special meaning.
const (
	Forever   time.Duration = 1<<63 - 1 // for Dead: dead letters are never purged
	NoHistory time.Duration = -1        // for History: finished jobs are not kept
)

// Retention declares how long a queue keeps its jobs. Periods range from one second to [tree.MaxDuration]. A field that is zero declares
// nothing, so removing a declaration leaves the queue as it is.
//
// A value is stored when a service first declares it. What an operator sets afterward stays until a service declares a new value that
// keeps more. Because a purge cannot be undone, a declaration never shortens an operator's period, and neither does the return of an
// earlier value, as in a rollback, shorten a later one. The service logs a warning for each value that does not apply, with the command
// that applies it.
type Retention struct {
	// Dead is how long dead letters are kept, or [Forever], which is a queue's default. A finalizer that waits only for purged
	// children runs without them, unless it has [tree.OnMissing].
	Dead time.Duration
	// DeadFloor is the minimum for Dead. A queue's floor overrides a shorter period, whoever has set either.
	DeadFloor time.Duration
	// History is how long finished jobs are kept, or [NoHistory]. A queue's default is [tree.DefaultHistoryRetention].
	History time.Duration
	// Archive requires that dead letters are archived before a purge. Only a reaper with an Archiver then purges them.
	Archive bool
}
