package cli

import (
	"errors"
	"fmt"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/migrations"
)

func (a *App) migrateStatus(g *globals) *cobra.Command {
	var asJSON bool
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
			return a.migrator(ctx, g, func(db *database, m *migrations.Migrator) error {
				all, err := m.Status(ctx)
				if err != nil {
					return err
				}
				problem := m.Check(ctx)
				if problem != nil && !wrongVersion(problem) {
					return problem
				}
				version, err := m.Version(ctx)
				if err != nil && !wrongVersion(err) {
					return err
				}
				if problem == nil && version > migrations.Latest() && !asJSON {
					defer fmt.Fprintf(a.Err, "schema %q is at version %d, which is newer than this program and compatible with it\n", db.schema, version)
				}
				return a.writeMigrations(db.schema, version, all, problem, asJSON)
			})
		},
	}
	jsonFlag(cmd, &asJSON)
	return cmd
}

func (a *App) writeMigrations(schema string, version int64, all []migrations.Status, problem error, asJSON bool) error {
	answer := view.MigrationStatus{Schema: schema, Current: problem == nil, Version: version, Migrations: []view.Migration{}}
	t := a.newTable("version>", "name~", "applied at")
	for _, m := range all {
		line := view.Migration{Version: m.Version, Name: m.Name}
		at := "pending"
		if !m.Pending() {
			line.Applied = m.AppliedAt.UTC().Format(time.RFC3339)
			at = m.AppliedAt.UTC().Format(printedMoment)
		}
		answer.Migrations = append(answer.Migrations, line)
		t.AppendRow(table.Row{m.Version, m.Name, at})
	}
	var err error
	switch {
	case asJSON && problem != nil:
		answer.Problem = problem.Error()
		fallthrough
	case asJSON:
		err = a.writeJSON(answer)
	default:
		err = a.writeTable(t)
	}
	if err != nil || problem == nil {
		return err
	}
	if !asJSON {
		fmt.Fprintln(a.Err, a.retarget(problem.Error()))
	}
	return errAnswered
}

// wrongVersion reports whether err is a schema's answer and not a failure to ask.
func wrongVersion(err error) bool {
	var (
		missing  *migrations.MissingError
		outdated *migrations.OutdatedError
		newer    *migrations.NewerError
	)
	return errors.As(err, &missing) || errors.As(err, &outdated) || errors.As(err, &newer)
}
