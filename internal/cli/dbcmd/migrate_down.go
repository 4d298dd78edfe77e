package dbcmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/migrations"
)

func migrateDown(a *app.App) *cobra.Command {
	var to int64
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Roll back migrations",
		Long: `Roll back the last migration, or with --to all migrations after a version.

Everything a migration created is dropped with its data: --to 0 deletes all jobs. The command lists
the migrations and asks for confirmation.

To undo an upgrade, run this with the newer program, which knows the migrations to roll back. A
0.1.0 program starts only on version 1; "migrate down --to 1" keeps all jobs.`,
		Example: `  coppice migrate down
  coppice migrate down --to 0 --yes`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			if to < 0 {
				return app.Usage(cmd, "invalid --to %d: expected 0 or more", to)
			}
			m, err := migrator(ctx, a)
			if err != nil {
				return err
			}
			all, err := m.Status(ctx)
			if err != nil {
				return err
			}
			applied := slices.DeleteFunc(all, migrations.Status.Pending)
			if len(applied) == 0 {
				fmt.Fprintf(a.Err, "nothing to do: schema %q has no migrations\n", a.DB.Schema)
				return nil
			}
			if !cmd.Flags().Changed("to") {
				to = previousVersion(applied)
			}
			if applied[len(applied)-1].Version > to {
				if err := a.Confirm(cmd, describeRollback(a.DB, applied, to)); err != nil {
					return err
				}
			}
			done, err := m.DownTo(ctx, to)
			writeApplied(a, "rolled back", done)
			if errors.Is(err, migrations.ErrUnknownVersion) {
				return app.Usage(cmd, "--to: %v", err)
			}
			if err == nil && len(done) == 0 {
				fmt.Fprintf(a.Err, "nothing to do: schema %q has no migration after %d\n", a.DB.Schema, to)
			}
			return err
		},
	}
	cmd.Flags().Int64Var(&to, "to", 0, "roll back to this version (default: the previous version)")
	a.AddYesFlag(cmd)
	return cmd
}

// previousVersion returns the version before the last applied migration.
func previousVersion(applied []migrations.Status) int64 {
	if len(applied) < 2 {
		return 0
	}
	return applied[len(applied)-2].Version
}

// describeRollback describes what rolling back to a version destroys.
func describeRollback(db *app.Database, applied []migrations.Status, to int64) string {
	var b strings.Builder
	fmt.Fprintf(&b, "This rolls back these migrations in schema %q of %s, and drops the data they store:\n", db.Schema, db.Describe())
	for _, m := range slices.Backward(applied) {
		if m.Version > to {
			fmt.Fprintf(&b, "  %d, %s\n", m.Version, m.Name)
		}
	}
	if to == 0 {
		return b.String() + "All jobs and dead letters are deleted."
	}
	return b.String() + "Jobs and dead letters are kept."
}
