// Package migrationtools runs the files of migrations.WriteFiles in golang-migrate and goose. It is a separate module, so that
// applications do not depend on golang-migrate.
package migrationtools
