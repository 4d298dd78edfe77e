package pgdb

import (
	"cmp"
	"database/sql/driver"
	"errors"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/puddle/v2"

	"github.com/coppicehq/coppice/store/storetype"
)

// These functions classify database errors, so that the caller can decide whether to retry the same transaction, try a
// smaller one or give up. An error that matches none is most likely a broken connection, with an unknown outcome. They
// go by the SQLSTATE, and accept the errors of pgx, lib/pq and any other driver whose errors have a SQLState method.

// serverError returns the server's error in err's chain, in pgx's form whichever driver received it, or nil if there is
// none.
func serverError(err error) *pgconn.PgError {
	var pg *pgconn.PgError
	if errors.As(err, &pg) {
		return pg
	}
	var state interface{ SQLState() string }
	if !errors.As(err, &state) {
		return nil
	}
	fields, ok := state.(interface{ Get(field byte) string }) // lib/pq, by the protocol's field codes
	if !ok {
		// Without a constraint's name, a CHECK violation would count as retryable.
		return &pgconn.PgError{Code: state.SQLState(), Message: err.Error(), ConstraintName: "unknown"}
	}
	return &pgconn.PgError{
		Code: state.SQLState(), Severity: fields.Get('S'), Message: fields.Get('M'), Detail: fields.Get('D'), Hint: fields.Get('H'),
		Where: fields.Get('W'), SchemaName: fields.Get('s'), TableName: fields.Get('t'), ColumnName: fields.Get('c'),
		ConstraintName: fields.Get('n'),
	}
}

// withPgError lets errors.As find a *pgconn.PgError in another driver's error, besides that driver's own type.
func withPgError(err error) error {
	if pg := serverError(err); pg != nil && !errors.Is(err, pg) {
		return &driverError{err, pg}
	}
	return err
}

// driverError is another driver's error, with its equivalent in pgx.
type driverError struct {
	err error
	pg  *pgconn.PgError
}

func (e *driverError) Error() string { return e.err.Error() }

func (e *driverError) Unwrap() error { return e.err }

// As lets errors.As find the *pgconn.PgError.
func (e *driverError) As(target any) bool {
	pg, ok := target.(**pgconn.PgError)
	if ok {
		*pg = e.pg
	}
	return ok
}

// HasCode reports whether err is a server's error with one of the SQLSTATEs.
func HasCode(err error, codes ...string) bool {
	pg := serverError(err)
	return pg != nil && slices.Contains(codes, pg.Code)
}

// endsSession reports whether the server closes the connection after the error.
func endsSession(pg *pgconn.PgError) bool {
	severity := cmp.Or(pg.SeverityUnlocalized, pg.Severity)
	return severity == "FATAL" || severity == "PANIC"
}

// IsRetryable reports whether the transaction was rolled back and may be retried unchanged. That covers a deadlock, a
// serialization failure, a prepared statement that was lost (DISCARD ALL, a pooler) or whose tables have changed, and a
// row routed to the history's default partition while its day's partition was being created.
func IsRetryable(err error) bool {
	pg := serverError(err)
	partition := pg != nil && pg.Code == "23514" && pg.ConstraintName == "" // CHECK constraints have names
	return partition || HasCode(err, "40001", "40P01", "26000", "0A000")
}

// IsRejected reports whether the server rejected the transaction because of its contents, such as a value out of range,
// a constraint, a limit or a trigger's exception. It was rolled back and would fail again if retried unchanged.
func IsRejected(err error) bool {
	pg := serverError(err)
	if pg == nil || len(pg.Code) != 5 || endsSession(pg) {
		return false
	}
	switch pg.Code[:2] {
	case "25", "26", "40", "53", "57", "58": // session state, a race or a server problem
		return false
	case "08", "0A", "28", "3D", "3F", "42", "55": // the role, tables or locks, unless raised by a trigger
		return RaisedInFunction(pg) && pg.Code != "55P03"
	}
	return true
}

// RaisedInFunction reports whether an error was raised inside a function, such as a trigger. The server may also list the
// statement's parameters (log_parameter_max_length_on_error) in the error context, alone or after the function, in the
// language of lc_messages.
func RaisedInFunction(pg *pgconn.PgError) bool {
	first, _, _ := strings.Cut(pg.Where, "\n")
	return first != "" && !strings.Contains(first, "$1 = ")
}

// IsForbidden reports whether the statement cannot succeed until the database is changed: the role lacks a privilege,
// the tables are missing or have another version, or the server is read-only, like a standby.
func IsForbidden(err error) bool {
	pg := serverError(err)
	return pg != nil && (strings.HasPrefix(pg.Code, "3F") || strings.HasPrefix(pg.Code, "42") || IsReadOnly(err))
}

// IsReadOnly reports whether the statement tried to write in a read-only transaction, as on a standby.
func IsReadOnly(err error) bool { return HasCode(err, "25006") }

// IsStatementCancelled reports whether the server cancelled the statement because of statement_timeout,
// pg_cancel_backend or transaction_timeout (which also closes the connection). The transaction was rolled back; a
// smaller one may succeed.
func IsStatementCancelled(err error) bool { return HasCode(err, "57014", "25P04") }

// IsServerResponse reports whether err shows that the server is up and working: it rejected, cancelled or
// disallowed the statement, or a lock was taken. False for a connection that failed.
func IsServerResponse(err error) bool {
	return IsRejected(err) || IsStatementCancelled(err) || IsRetryable(err) || IsLockTimeout(err) || IsPermissionDenied(err)
}

// IsConnectionError reports whether the connection broke or could not be made, because the server is unreachable or terminated
// the session. The statement's outcome is unknown.
func IsConnectionError(err error) bool {
	var connect *pgconn.ConnectError
	var network *net.OpError
	if errors.As(err, &connect) || errors.As(err, &network) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, pgconn.ErrConnClosed) || errors.Is(err, driver.ErrBadConn) { // lib/pq returns the last for a fatal error
		return true
	}
	pg := serverError(err)
	if pg == nil || !endsSession(pg) { // e.g. a trigger's own connection failed
		return false
	}
	return strings.HasPrefix(pg.Code, "08") || strings.HasPrefix(pg.Code, "57P")
}

// IsPoolClosed reports whether the pool was closed by its owner: no later statement on it can succeed.
func IsPoolClosed(err error) bool { return errors.Is(err, puddle.ErrClosedPool) }

// IsUnencodable reports whether the server rejected a character that the database's encoding does not have.
func IsUnencodable(err error) bool { return HasCode(err, "22P05", "22021") }

// IsLockTimeout reports whether lock_timeout expired, NOWAIT found a lock held, or work was skipped because another
// transaction keeps it locked. The blocked transaction had no effect.
func IsLockTimeout(err error) bool {
	return errors.Is(err, storetype.ErrLocked) || isLockNotAvailable(err)
}

// isLockNotAvailable reports whether lock_timeout expired or NOWAIT found a lock held.
func isLockNotAvailable(err error) bool { return HasCode(err, "55P03") }

// IsPermissionDenied reports whether the role lacks a privilege, such as membership in the role that owns the tables.
func IsPermissionDenied(err error) bool { return HasCode(err, "42501") }

// IsUndefinedTable reports whether a table does not exist.
func IsUndefinedTable(err error) bool { return HasCode(err, "42P01") }

// IsItemError reports whether err may concern only one item of a batch, so the others should be tried without it.
func IsItemError(err error) bool {
	return IsRejected(err) || IsStatementCancelled(err) || errors.Is(err, ErrTreeChanged) || errors.Is(err, ErrCounterMismatch)
}

// ErrTreeChanged means that a job died or ended between reading its tree and locking it.
var ErrTreeChanged = errors.New("coppice: the tree changed during the restore; try again")

// ErrCounterMismatch means that a tree's counters do not match its rows, so a restore would add to the damage.
var ErrCounterMismatch = errors.New("coppice: the counters of the tree do not match its dead letters; run coppice doctor")

// ErrRollback is returned from a transaction or savepoint in order to roll it back.
var ErrRollback = errors.New("roll back")
