package dbcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/migrations"
)

// MigrateCommand returns "coppice migrate".
func MigrateCommand(a *app.App) *cobra.Command {
	return app.Group("migrate",
		"Manage the database schema",
		`Create or upgrade Coppice's tables, which are in one schema of your database.

Run "migrate up" before the first program starts, and before you deploy each upgrade. Running
programs keep working, and concurrent runs are safe: one migrates while the others wait. A program
refuses to start on an older schema, or on a newer one that is not marked as compatible.`,
		`  coppice migrate status
  coppice migrate up
  coppice migrate print | less`,
		migrateUp(a),
		migrateDown(a),
		migrateStatus(a),
		migratePrint(a),
	)
}

// migrator connects and returns the migrator of the schema, whatever its version.
func migrator(ctx context.Context, a *app.App) (*migrations.Migrator, error) {
	db, err := a.Connect(ctx, false)
	if err != nil {
		return nil, err
	}
	return migrations.ForPool(db.Pool, db.Schema)
}

// writeApplied prints the migrations that ran. This is progress, so it goes to stderr.
func writeApplied(a *app.App, verb string, done []migrations.Applied) {
	for _, m := range done {
		fmt.Fprintf(a.Err, "%s %d, %s, in %s\n", verb, m.Version, m.Name, human.Duration(m.Took))
	}
}
