package migrations

import (
	"fmt"
	"regexp"
	"strings"
)

// MissingError says that a schema has no tables of Coppice at all: nothing was
// ever applied to it, or it does not exist, or the name or the database is wrong.
type MissingError struct {
	// Schema is the schema that was looked at.
	Schema string
	// Want is the version this program needs.
	Want int64
}

// Error says what to run.
func (e *MissingError) Error() string {
	return fmt.Sprintf("schema %q has no Coppice tables, this program needs version %d: run `%s`",
		e.Schema, e.Want, upCommand(e.Schema))
}

// OutdatedError says that a schema is behind the program.
type OutdatedError struct {
	// Schema is the schema that was looked at.
	Schema string
	// Have is the version the schema is at; zero after everything was taken down.
	Have int64
	// Want is the version this program needs.
	Want int64
}

// Error says what to run.
func (e *OutdatedError) Error() string {
	return fmt.Sprintf("schema %q is at version %d, this program needs %d: run `%s`",
		e.Schema, e.Have, e.Want, upCommand(e.Schema))
}

// TakenError says that the goose versions in a schema are those of another program's
// tables.
type TakenError struct {
	// Schema is the schema that was looked at.
	Schema string
}

// Error says what to do.
func (e *TakenError) Error() string {
	return fmt.Sprintf("schema %q has a goose_db_version table that belongs to another application: give Coppice a schema of its own", e.Schema)
}

// LostError says that a schema has the tables, and that their versions are gone: somebody dropped or emptied goose_db_version, or left it out of a dump.
type LostError struct {
	// Schema is the schema that was looked at.
	Schema string
}

// Error says what to do.
func (e *LostError) Error() string {
	return fmt.Sprintf("schema %q has Coppice's tables, but their versions are lost: restore goose_db_version from a backup, "+
		"or recreate it with the goose_db_version statements that `coppice migrate print` writes", e.Schema)
}

// NewerError says that a newer Coppice has migrated a schema to a version that this
// program cannot use, or cannot take back.
type NewerError struct {
	// Schema is the schema that was looked at.
	Schema string
	// Have is the version the schema is at.
	Have int64
	// Want is the version this program needs.
	Want int64
	// Oldest is the lowest Want that the schema declares itself compatible with; zero if unknown.
	Oldest int64
}

// Error says what to do.
func (e *NewerError) Error() string {
	if e.Oldest > 0 {
		return fmt.Sprintf("schema %q is at version %d, which needs a program built for version %d or later; "+
			"this one is built for %d: upgrade the program", e.Schema, e.Have, e.Oldest, e.Want)
	}
	return fmt.Sprintf("schema %q is at version %d, this program supports up to %d: upgrade the program",
		e.Schema, e.Have, e.Want)
}

var plainWord = regexp.MustCompile(`^[A-Za-z0-9_.-]+$`)

// upCommand is the command line that brings a schema up, fit for a shell. A command that
// named no schema would bring up another.
func upCommand(schema string) string {
	const up = "coppice migrate up"
	switch {
	case schema == DefaultSchema:
		return up
	case plainWord.MatchString(schema):
		return up + " --schema " + schema
	}
	return up + " --schema '" + strings.ReplaceAll(schema, "'", `'\''`) + "'"
}
