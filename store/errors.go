package store

import (
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// ErrNotFound is wrapped by the error returned for a job or tree that is in no table: either the id was never assigned,
// or the job has ended and its history is no longer kept.
var ErrNotFound = jobsql.ErrNotFound

// ErrBadFilter is wrapped by the error returned for an invalid filter. The message gives the reason.
var ErrBadFilter = jobsql.ErrBadFilter

// IsRetryable reports whether the transaction was rolled back and may be retried unchanged. That covers a deadlock, a
// serialization failure, a prepared statement that was lost (DISCARD ALL, a pooler) or whose tables have changed, and a
// row routed to the history's default partition while its day's partition was being created.
func IsRetryable(err error) bool {
	return pgdb.IsRetryable(err)
}

// IsBroken reports whether err is a connection error: the server is unreachable or terminated the session. The
// statement's outcome is unknown.
func IsBroken(err error) bool {
	return pgdb.IsConnectionError(err)
}

// IsLockedOut reports whether err is a lock timeout: lock_timeout expired, NOWAIT found a lock held, or work was
// skipped because another transaction keeps it locked. The blocked transaction had no effect.
func IsLockedOut(err error) bool {
	return pgdb.IsLockTimeout(err)
}
