package migrations

import (
	"fmt"

	"github.com/coppicehq/coppice/internal/util/shell"
)

// MissingError reports that a schema has no Coppice tables: it was never migrated
// or does not exist, or the schema name or the database is wrong.
type MissingError struct {
	// Schema is the schema that was checked.
	Schema string
	// Want is the version this program needs.
	Want int64
}

// Error includes the command to run.
func (e *MissingError) Error() string {
	return fmt.Sprintf("schema %q has no Coppice tables, this program needs version %d: run `%s`",
		e.Schema, e.Want, upCommand(e.Schema))
}

// OutdatedError reports that a schema is older than the program needs.
type OutdatedError struct {
	// Schema is the schema that was checked.
	Schema string
	// Have is the version the schema is at; zero after all migrations were reverted.
	Have int64
	// Want is the version this program needs.
	Want int64
}

// Error includes the command to run.
func (e *OutdatedError) Error() string {
	return fmt.Sprintf("schema %q is at version %d, this program needs %d: run `%s`",
		e.Schema, e.Have, e.Want, upCommand(e.Schema))
}

// TakenError reports that the goose version table of a schema belongs to another
// application.
type TakenError struct {
	// Schema is the schema that was checked.
	Schema string
}

// Error includes the remedy.
func (e *TakenError) Error() string {
	return fmt.Sprintf("schema %q has a goose_db_version table that belongs to another application: "+
		"use a separate schema for Coppice", e.Schema)
}

// LostError reports that a schema has Coppice's tables but no record of their version:
// goose_db_version was dropped or damaged, or a dump has neither its rows nor its comment.
type LostError struct {
	// Schema is the schema that was checked.
	Schema string
}

// Error includes the remedy.
func (e *LostError) Error() string {
	return fmt.Sprintf("schema %q has Coppice's tables, but their versions are lost: restore goose_db_version from a backup, "+
		"or recreate it with the goose_db_version statements that `coppice migrate print` writes; a schema dump must keep that table and its comment", e.Schema)
}

// NewerError reports that a newer Coppice has migrated a schema to a version that this
// program cannot use, or cannot revert.
type NewerError struct {
	// Schema is the schema that was checked.
	Schema string
	// Have is the version the schema is at.
	Have int64
	// Want is the version this program needs.
	Want int64
	// Oldest is the lowest Want that the schema declares itself compatible with; zero if unknown.
	Oldest int64
}

// Error includes the remedy.
func (e *NewerError) Error() string {
	const firstDate = 2000_01_01 // goose numbers new migrations by the time, and Coppice counts its own from 1
	if e.Have >= firstDate {
		return fmt.Sprintf("schema %q is at version %d, which is not Coppice's: your own goose has probably recorded its migrations in "+
			`Coppice's goose_db_version; see "Your own goose" in docs/guides/migrations.md`, e.Schema, e.Have)
	}
	if e.Oldest > 0 {
		return fmt.Sprintf("schema %q is at version %d, which needs a program built for version %d or later; "+
			"this one is built for %d: upgrade the program", e.Schema, e.Have, e.Oldest, e.Want)
	}
	return fmt.Sprintf("schema %q is at version %d, this program supports up to %d: upgrade the program",
		e.Schema, e.Have, e.Want)
}

// upCommand returns the shell command that migrates schema. Without the flag, it would migrate the default schema.
func upCommand(schema string) string {
	if schema == DefaultSchema {
		return "coppice migrate up"
	}
	return "coppice migrate up --schema " + shell.Quote(schema)
}
