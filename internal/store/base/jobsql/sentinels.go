package jobsql

// These values of ordinary columns stand for states that older releases do not know. They are stored, so they never change.
// Add no more (docs/internals/reserved.md).
const (
	// TreeOnlyKey is the limit_key of a job in a limited tree that has no limit of its own. It makes the job keyed, and is
	// not a valid key for users.
	TreeOnlyKey = " "

	// DismissedPrefix begins the error of a dismissed job, which the history shows as cancelled.
	DismissedPrefix = `'dismissed: '`
)
