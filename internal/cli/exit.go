package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Exit codes. The help of the root command explains them; scripts rely on them.
const (
	exitOK          = 0
	exitFailed      = 1 // a negative answer, or any other failure
	exitUsage       = 2
	exitDatabase    = 3
	exitInterrupted = 130 // as shells have it: 128 + SIGINT
)

// maxErrorBytes keeps an error readable that repeats what it was given.
const maxErrorBytes = 2_000

// errAnswered is a negative answer that the command has written down already.
var errAnswered = errors.New("the answer is negative")

// usageError says what is wrong with the command line.
type usageError struct {
	command string // as in "coppice tree show"
	problem string
}

func (e *usageError) Error() string {
	return fmt.Sprintf("%s (see %s --help)", e.problem, e.command)
}

func usage(cmd *cobra.Command, format string, args ...any) error {
	return &usageError{command: cmd.CommandPath(), problem: fmt.Sprintf(format, args...)}
}

// databaseError says why there is no database to work with, and what to do about it.
type databaseError struct {
	err  error
	next string // the next step; empty if the error names it
}

func (e *databaseError) Error() string {
	if e.next == "" {
		return e.err.Error()
	}
	return e.err.Error() + "; " + e.next
}

func (e *databaseError) Unwrap() error { return e.err }

// report prints what a command returned, unless it said it all itself, and returns the exit code.
func (a *App) report(err error) int {
	code := exitCode(err)
	if code != exitOK && code != exitInterrupted && !errors.Is(err, errAnswered) {
		if next := nextStep(err); next != "" && code == exitFailed {
			err = &databaseError{err, next}
		}
		text := harmless(tree.CleanText(strings.TrimPrefix(err.Error(), "coppice: "), maxErrorBytes)) // the packages below say so too
		if code != exitUsage {                                                                        // which suggests only --help
			text = a.retarget(text)
		}
		fmt.Fprintln(a.Err, a.paint(a.ErrTerminal, red, "coppice:"), text)
	}
	return code
}

const onlyReads = "the server is a standby, or the server or role is read-only (possibly because the disk is full)"

// nextStep says where to go on with a dead letter, and what to do about what the server refuses for its own reasons. Errors of migrations say it themselves.
func nextStep(err error) string {
	var ended *store.NotLiveError
	if errors.As(err, &ended) && ended.State == tree.Dead {
		return fmt.Sprintf("see coppice dlq show %d", ended.ID)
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
		return "ask the owner of the tables: reading requires USAGE on the schema and SELECT; changes also require INSERT, UPDATE and DELETE"
	case "25006":
		return onlyReads
	case "55P03":
		return "another transaction holds the lock; to identify it, run coppice doctor"
	case "53100":
		return "the disk of the database server is full: no job can be inserted, claimed or settled until space is freed"
	}
	return ""
}

func exitCode(err error) int {
	var (
		wrongUsage *usageError
		noDatabase *databaseError
	)
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, &wrongUsage):
		return exitUsage
	case errors.Is(err, context.Canceled):
		return exitInterrupted // nothing but a signal cancels a command
	case errors.As(err, &noDatabase), unusable(err):
		return exitDatabase
	}
	return exitFailed
}

// unusable reports whether err says that the database cannot be reached, or has not the tables that
// this program needs.
func unusable(err error) bool {
	var (
		missing  *migrations.MissingError
		outdated *migrations.OutdatedError
		newer    *migrations.NewerError
		taken    *migrations.TakenError
		lost     *migrations.LostError
		binaries *pglocal.NoBinariesError
		server   *pglocal.ServerError
	)
	if store.IsBroken(err) || errors.As(err, &missing) || errors.As(err, &outdated) || errors.As(err, &newer) || errors.As(err, &taken) ||
		errors.As(err, &lost) || errors.As(err, &binaries) || errors.As(err, &server) || errors.Is(err, migrations.ErrSchemaName) {
		return true
	}
	var pg *pgconn.PgError
	return errors.As(err, &pg) && strings.HasPrefix(pg.Code, "28") // not let in
}
