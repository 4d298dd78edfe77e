package store

import (
	"errors"
	"io"
	"net"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/puddle/v2"
)

// These functions classify database errors, so that the caller can decide whether to retry the same transaction, try a
// smaller one or give up. An error that matches none is most likely a broken connection, with an unknown outcome.

// IsRetryable reports whether the transaction was rolled back and may be retried unchanged. That covers a deadlock, a
// serialization failure, a prepared statement that was lost (DISCARD ALL, a pooler) or whose tables have changed, and a
// row routed to the history's default partition while its day's partition was being created.
func IsRetryable(err error) bool {
	var pg *pgconn.PgError
	if !errors.As(err, &pg) {
		return false
	}
	switch pg.Code {
	case "40001", "40P01", "26000", "0A000":
		return true
	}
	return pg.Code == "23514" && pg.ConstraintName == "" // a partition constraint; CHECK constraints have names
}

// IsRefused reports whether the server rejected the transaction because of its contents, such as a value out of range,
// a constraint, a limit or a trigger's exception. It was rolled back and would fail again if retried unchanged.
func IsRefused(err error) bool {
	var pg *pgconn.PgError
	if !errors.As(err, &pg) || len(pg.Code) != 5 || pg.Severity == "FATAL" || pg.Severity == "PANIC" {
		return false
	}
	switch pg.Code[:2] {
	case "25", "26", "40", "53", "57", "58": // session state, a race or a server problem
		return false
	case "08", "0A", "28", "3D", "3F", "42", "55": // the role, tables or locks, unless raised by a trigger
		return byTrigger(pg) && pg.Code != "55P03"
	}
	return true
}

// byTrigger reports whether an error was raised inside a function, such as a trigger. The server may also list the
// statement's parameters (log_parameter_max_length_on_error) in the error context, alone or after the function, in the
// language of lc_messages.
func byTrigger(pg *pgconn.PgError) bool {
	first, _, _ := strings.Cut(pg.Where, "\n")
	return first != "" && !strings.Contains(first, "$1 = ")
}

// IsForbidden reports whether the statement cannot succeed until the database is changed: the role lacks a privilege,
// the tables are missing or have another version, or the server is read-only, like a standby.
func IsForbidden(err error) bool {
	var pg *pgconn.PgError
	if !errors.As(err, &pg) || len(pg.Code) != 5 {
		return false
	}
	switch pg.Code[:2] {
	case "3F", "42":
		return true
	}
	return IsReadOnly(err)
}

// IsReadOnly reports whether the statement tried to write in a read-only transaction, as on a standby.
func IsReadOnly(err error) bool {
	var pg *pgconn.PgError
	return errors.As(err, &pg) && pg.Code == "25006"
}

// IsStatementCancelled reports whether the server cancelled the statement because of statement_timeout,
// pg_cancel_backend or transaction_timeout (which also closes the connection). The transaction was rolled back; a
// smaller one may succeed.
func IsStatementCancelled(err error) bool {
	var pg *pgconn.PgError
	return errors.As(err, &pg) && (pg.Code == "57014" || pg.Code == "25P04")
}

// IsServerAnswer reports whether err shows that the server is up and working: it refused, cancelled or
// disallowed the statement, or a lock was taken. False for a connection that failed.
func IsServerAnswer(err error) bool {
	return IsRefused(err) || IsStatementCancelled(err) || IsRetryable(err) || IsLockedOut(err) || notAllowed(err) ||
		errors.Is(err, errSearchUnfinished)
}

// IsBroken reports whether the connection broke or could not be made, because the server is unreachable or terminated
// the session. The statement's outcome is unknown.
func IsBroken(err error) bool {
	var connect *pgconn.ConnectError
	var network *net.OpError
	if errors.As(err, &connect) || errors.As(err, &network) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, pgconn.ErrConnClosed) {
		return true
	}
	var pg *pgconn.PgError
	if !errors.As(err, &pg) || pg.Severity != "FATAL" && pg.SeverityUnlocalized != "FATAL" { // e.g. a trigger's own connection failed
		return false
	}
	return strings.HasPrefix(pg.Code, "08") || strings.HasPrefix(pg.Code, "57P")
}

// IsPoolClosed reports whether the pool was closed by its owner: no later statement on it can succeed.
func IsPoolClosed(err error) bool { return errors.Is(err, puddle.ErrClosedPool) }

// IsUnencodable reports whether the server refused a character that the database's encoding does not have.
func IsUnencodable(err error) bool {
	var pg *pgconn.PgError
	return errors.As(err, &pg) && (pg.Code == "22P05" || pg.Code == "22021")
}

// IsLockedOut reports whether lock_timeout expired, NOWAIT found a lock held, or work was skipped because another
// transaction keeps it locked. The blocked transaction had no effect.
func IsLockedOut(err error) bool {
	var pg *pgconn.PgError
	return errors.Is(err, errLocked) || errors.As(err, &pg) && pg.Code == "55P03"
}

// notAllowed reports whether the role lacks a privilege, such as membership in the role that owns the tables.
func notAllowed(err error) bool {
	var pg *pgconn.PgError
	return errors.As(err, &pg) && pg.Code == "42501"
}

func undefinedTable(err error) bool {
	var pg *pgconn.PgError
	return errors.As(err, &pg) && pg.Code == "42P01"
}
