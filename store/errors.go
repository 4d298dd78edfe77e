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

// IsRefused reports whether the server rejected the transaction because of its contents, such as a value out of range,
// a constraint, a limit or a trigger's exception. It was rolled back and would fail again if retried unchanged.
func IsRefused(err error) bool {
	return pgdb.IsRejected(err)
}

// IsForbidden reports whether the statement cannot succeed until the database is changed: the role lacks a privilege,
// the tables are missing or have another version, or the server is read-only, like a standby.
func IsForbidden(err error) bool {
	return pgdb.IsForbidden(err)
}

// IsReadOnly reports whether the statement tried to write in a read-only transaction, as on a standby.
func IsReadOnly(err error) bool {
	return pgdb.IsReadOnly(err)
}

// IsStatementCancelled reports whether the server cancelled the statement because of statement_timeout,
// pg_cancel_backend or transaction_timeout (which also closes the connection). The transaction was rolled back; a
// smaller one may succeed.
func IsStatementCancelled(err error) bool {
	return pgdb.IsStatementCancelled(err)
}

// IsServerAnswer reports whether err shows that the server is reachable: it rejected, cancelled or disallowed the
// statement, or a lock timed out. It is false for a connection error.
func IsServerAnswer(err error) bool {
	return pgdb.IsServerResponse(err)
}

// IsBroken reports whether err is a connection error: the server is unreachable or terminated the session. The
// statement's outcome is unknown.
func IsBroken(err error) bool {
	return pgdb.IsConnectionError(err)
}

// IsPoolClosed reports whether the pool was closed by its owner, so that no later statement can succeed.
func IsPoolClosed(err error) bool {
	return pgdb.IsPoolClosed(err)
}

// IsUnencodable reports whether the server rejected a character that the database's encoding does not have.
func IsUnencodable(err error) bool {
	return pgdb.IsUnencodable(err)
}

// IsLockedOut reports whether err is a lock timeout: lock_timeout expired, NOWAIT found a lock held, or work was
// skipped because another transaction keeps it locked. The blocked transaction had no effect.
func IsLockedOut(err error) bool {
	return pgdb.IsLockTimeout(err)
}
