package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/migrations"
)

func (a *App) migrate(g *globals) *cobra.Command {
	return group("migrate",
		"Manage the database schema",
		`Create or upgrade Coppice's tables, which are in one schema of your database.

Run "migrate up" before the first program starts, and before you deploy each upgrade. Running
programs keep working, and concurrent runs are safe: one migrates while the others wait. A program
refuses to start on an older schema, or on a newer one that is not marked as compatible.`,
		`  coppice migrate status
  coppice migrate up
  coppice migrate print | less`,
		a.migrateUp(g),
		a.migrateDown(g),
		a.migrateStatus(g),
		a.migratePrint(g),
	)
}

// migrator connects and calls do with the migrator of the schema, whatever version it is at.
func (a *App) migrator(ctx context.Context, g *globals, do func(*database, *migrations.Migrator) error) error {
	db, err := a.connect(ctx, g)
	if err != nil {
		return err
	}
	defer db.close(ctx)
	m, err := migrations.ForPool(db.pool, db.schema)
	if err != nil {
		return err
	}
	return do(db, m)
}

// writeApplied says what a migration did. It is progress, not an answer, hence not on stdout.
func (a *App) writeApplied(verb string, done []migrations.Applied) {
	for _, m := range done {
		fmt.Fprintf(a.Err, "%s %d, %s, in %s\n", verb, m.Version, m.Name, duration(m.Took))
	}
}
