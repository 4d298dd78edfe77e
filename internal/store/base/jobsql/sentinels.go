package jobsql

import "time"

// These values of ordinary columns stand for states that older releases do not know. They are stored, so they never change.
// Add no more (docs/internals/reserved.md).
const (
	// BlockedFor is the time to the seal deadline of a blocked job.
	BlockedFor = 250 * 365 * 24 * time.Hour
	// Any seal deadline from blockedFrom to blockedTo means that the job is blocked.
	blockedFrom = `'2200-01-01Z'`
	blockedTo   = `'9999-01-01Z'`
	// upgradeDeadline is the seal deadline of a blocked job that waits only for older workers to stop.
	upgradeDeadline = `'2210-01-01Z'`
	// NoSignalTimeout is just below tree.MaxDuration. A signal step that may wait longer than this has no timeout.
	NoSignalTimeout = `'3649 days'`

	// TreeOnlyKey is the limit_key of a job in a limited tree that has no limit of its own. It makes the job keyed, and is
	// not a valid key for users.
	TreeOnlyKey = " "

	// DismissedPrefix begins the error of a dismissed job, which the history shows as cancelled.
	DismissedPrefix = `'dismissed: '`
)
