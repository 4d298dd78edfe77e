package dbcmd

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/migrations"
)

func migrateStatus(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show which migrations are applied",
		Long: `Show this program's migrations and when each was applied.

A missing schema is shown with no migrations applied. The exit code is 0 if this program can use the
schema, which may be newer than the program, and 1 if it cannot.`,
		Example: `  coppice migrate status
  coppice migrate status --json || coppice migrate up`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			m, err := migrator(ctx, a)
			if err != nil {
				return err
			}
			all, err := m.Status(ctx)
			if err != nil {
				return err
			}
			problem := m.Check(ctx)
			if problem != nil && !app.IsVersionMismatch(problem) {
				return problem
			}
			version, err := m.Version(ctx)
			if err != nil && !app.IsVersionMismatch(err) {
				return err
			}
			return writeMigrations(a, view.NewMigrationStatus(a.DB.Schema, version, all, problem), all)
		},
	}
	a.AddJSONFlag(cmd)
	return cmd
}

// writeMigrations prints the status, and fails the command if this program cannot use the schema.
func writeMigrations(a *app.App, status view.MigrationStatus, all []migrations.Status) error {
	var failed error
	if !status.Current {
		failed = app.ErrReported
	}
	if a.Flags.JSON {
		return cmp.Or(a.WriteJSON(status), failed)
	}
	t := term.NewTable("version>", "name~", "applied at")
	for _, m := range all {
		t.AddRow(m.Version, m.Name, cmp.Or(human.Time(&m.AppliedAt), "pending"))
	}
	if err := a.WriteTable(t); err != nil {
		return err
	}
	switch {
	case !status.Current:
		a.Hint("%s", status.Problem)
	case status.Version > migrations.Latest():
		a.Hint("schema %q is at version %d, which is newer than this program and compatible with it", status.Schema, status.Version)
	}
	return failed
}
