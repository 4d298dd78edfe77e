package app

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Exit codes. The help of the root command explains them; scripts rely on them.
const (
	exitOK          = 0
	exitFailed      = 1 // a negative result, or any other failure
	exitUsage       = 2
	exitDatabase    = 3
	exitTimeout     = 124 // of a wait, as in timeout(1)
	exitInterrupted = 130 // the shell convention: 128 + SIGINT
)

// MaxErrorBytes truncates an error that quotes a long input.
const MaxErrorBytes = 2_000

// ErrReported fails a command that has already printed its negative result.
var ErrReported = errors.New("negative result")

// UsageError is an invalid command line.
type UsageError struct {
	Command string // as in "coppice tree show"
	Problem string
}

func (e *UsageError) Error() string {
	return fmt.Sprintf("%s (see %s --help)", e.Problem, e.Command)
}

// Usage returns a [UsageError] for a command.
func Usage(cmd *cobra.Command, format string, args ...any) error {
	return &UsageError{Command: cmd.CommandPath(), Problem: fmt.Sprintf(format, args...)}
}

// DatabaseError means that the database cannot be used.
type DatabaseError struct {
	Err  error
	Next string // the next step; empty if err includes it
}

func (e *DatabaseError) Error() string {
	if e.Next == "" {
		return e.Err.Error()
	}
	return e.Err.Error() + "; " + e.Next
}

func (e *DatabaseError) Unwrap() error { return e.Err }

// Report prints a command's error, unless the command has already explained it, and returns the exit code.
func (a *App) Report(err error) int {
	code := exitCode(err)
	if code == exitOK || code == exitInterrupted || errors.Is(err, ErrReported) {
		return code
	}
	err = a.explainFindings(err)
	text := strings.TrimPrefix(pgdb.ExplainEncoding(err).Error(), "coppice: ") // library errors have the prefix too
	text = strings.Replace(text, "): coppice: ", "): ", 1)                     // after the name of a node
	if next := nextStep(err); next != "" && code == exitFailed {
		text += "; " + next
	}
	text = human.Sanitize(tree.CleanText(text, MaxErrorBytes))
	fmt.Fprintln(a.Err, a.PaintErr(term.Red, "coppice:"), a.Invocation.Rewrite(text))
	return code
}

// ReadOnlyCauses explains why a database rejects writes.
const ReadOnlyCauses = "the server is a standby, or the server or role is read-only (possibly because the disk is full)"

// nextStep returns a hint for an action on a dead letter, the export of a hidden queue, or a statement that the server
// rejected. Migration errors include their own hints.
func nextStep(err error) string {
	var ended *store.NotLiveError
	if errors.As(err, &ended) && ended.State == tree.Dead {
		return fmt.Sprintf("see coppice dlq show %d", ended.ID)
	}
	if HasType[*ops.PlaintextError](err) {
		return "set " + KeysEnv + ", or pass --allow plaintext"
	}
	if HasType[*jobsql.HiddenError](err) {
		return "pass --reveal to include them"
	}
	var pg *pgconn.PgError
	if !errors.As(err, &pg) || strings.Contains(err.Error(), "; ask ") {
		return ""
	}
	switch pg.Code {
	case "42501":
		if strings.Contains(pg.Message, "must be owner") {
			return "ask the owner of the tables: a reaper needs membership in their role"
		}
		return "ask the owner of the tables: reading requires USAGE on the schema and SELECT; " +
			"changes also require INSERT, UPDATE and DELETE"
	case "25006":
		return ReadOnlyCauses
	case "55P03":
		return "another transaction holds the lock; to identify it, run coppice doctor"
	case "53100":
		return "the disk of the database server is full: no job can be inserted, claimed or settled until space is freed"
	}
	return ""
}

func exitCode(err error) int {
	switch {
	case err == nil:
		return exitOK
	case HasType[*UsageError](err):
		return exitUsage
	case errors.Is(err, ErrWaitTimeout):
		return exitTimeout
	case errors.Is(err, context.Canceled):
		return exitInterrupted // nothing but a signal cancels a command
	case HasType[*DatabaseError](err), isUnusable(err):
		return exitDatabase
	}
	return exitFailed
}

// isUnusable reports whether err means that the database is unreachable or has an incompatible schema.
func isUnusable(err error) bool {
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok && strings.HasPrefix(pg.Code, "28") { // invalid authorization
		return true
	}
	return store.IsBroken(err) || IsVersionMismatch(err) || errors.Is(err, migrations.ErrSchemaName) ||
		HasType[*migrations.TakenError](err) || HasType[*migrations.LostError](err) || HasType[*migrations.CoordinatorError](err) ||
		HasType[*pglocal.NoBinariesError](err) || HasType[*pglocal.ServerError](err)
}

// IsVersionMismatch reports whether err describes the schema's version, as opposed to a failed query.
func IsVersionMismatch(err error) bool {
	return HasType[*migrations.MissingError](err) || HasType[*migrations.OutdatedError](err) || HasType[*migrations.NewerError](err)
}

// HasType reports whether err or an error that it wraps has the type E.
func HasType[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

// notFoundError explains why an ID may not exist.
type notFoundError struct {
	what string
	id   tree.ID
	err  error
}

func (e *notFoundError) Error() string {
	return fmt.Sprintf("%s %d not found: the ID is wrong, or it finished and is no longer in the history; "+
		"to check for a deletion, run coppice audit --job %d", e.what, e.id, e.id)
}

func (e *notFoundError) Unwrap() error { return e.err }

// NotFound wraps store.ErrNotFound in a [notFoundError], and returns other errors unchanged.
func NotFound(err error, what string, id tree.ID) error {
	if errors.Is(err, store.ErrNotFound) {
		return &notFoundError{what, id, err}
	}
	return err
}

// Unprefixed returns the text of a library error, for use inside another message.
func Unprefixed(err error) string { return strings.TrimPrefix(err.Error(), "coppice: ") }

// ErrWaitTimeout ends a wait whose --timeout has passed.
var ErrWaitTimeout = errors.New("timed out")
