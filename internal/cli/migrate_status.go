package cli

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/migrations"
)

func (a *App) migrateStatus() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show which migrations are applied",
		Long: `Show this program's migrations and when each was applied.

A missing schema is shown with no migrations applied. The exit code is 0 if this program can use the
schema, which may be newer than the program, and 1 if it cannot.`,
		Example: `  coppice migrate status
  coppice migrate status --json || coppice migrate up`,
		Args: operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			m, err := a.migrator(ctx)
			if err != nil {
				return err
			}
			all, err := m.Status(ctx)
			if err != nil {
				return err
			}
			problem := m.Check(ctx)
			if problem != nil && !isVersionMismatch(problem) {
				return problem
			}
			version, err := m.Version(ctx)
			if err != nil && !isVersionMismatch(err) {
				return err
			}
			return a.writeMigrations(view.NewMigrationStatus(a.db.schema, version, all, problem), all)
		},
	}
	a.addJSONFlag(cmd)
	return cmd
}

// writeMigrations prints the status, and fails the command if this program cannot use the schema.
func (a *App) writeMigrations(status view.MigrationStatus, all []migrations.Status) error {
	var failed error
	if !status.Current {
		failed = errReported
	}
	if a.flags.json {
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
		a.hint("%s", status.Problem)
	case status.Version > migrations.Latest():
		a.hint("schema %q is at version %d, which is newer than this program and compatible with it", status.Schema, status.Version)
	}
	return failed
}
