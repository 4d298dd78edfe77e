// Package lastmigration keeps the functions and triggers of the unreleased migration equal to those of migrations/schema. It needs no database.
package lastmigration
