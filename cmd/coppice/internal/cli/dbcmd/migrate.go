package dbcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/migrations"
)

// MigrateCommand returns "coppice migrate".
func MigrateCommand(a *app.App) *cobra.Command {
	return app.Group("migrate",
		"Manage the database schema",
		`Create or upgrade Coppice's tables, which are in one schema of your database.

Run "migrate up" before the first program starts. For an upgrade, first take a backup, and stop
workers, schedulers and servers. Concurrent runs are safe: one migrates while the others wait.
A program refuses to start on an older schema, or on a newer one that is not marked as compatible.

For the nodes of a Citus cluster, use "coppice cluster init".`,
		`  coppice migrate status
  coppice migrate up
  coppice migrate print | less`,
		migrateUp(a),
		migrateDown(a),
		migrateStatus(a),
		migratePrint(a),
		migrateFiles(a),
	)
}

// migrator connects and returns the migrator of the schema, whatever its version.
func migrator(ctx context.Context, a *app.App) (*migrations.Migrator, error) {
	db, err := a.Connect(ctx, false)
	if err != nil {
		return nil, err
	}
	// Other errors keep only a change from running, and the migrator reports them then.
	if err := migrations.CheckCoordinator(ctx, db.Pool, db.Schema); app.HasType[*migrations.CoordinatorError](err) {
		return nil, &app.DatabaseError{Err: err, Next: "`coppice cluster status` shows their versions, and --node selects one"}
	}
	m, err := migrations.ForPool(db.Pool, db.Schema)
	if err != nil {
		return nil, err
	}
	return m.WithProgress(func(line string) { fmt.Fprintln(a.Err, line) }), nil
}

// reportMigration prints the migrations that ran, or why none did. This is progress, so it goes to stderr.
func reportMigration(a *app.App, cmd *cobra.Command, done []migrations.Applied, err error) error {
	if len(done) > 1 && done[0].Version == 1 && err == nil { // to a new user, they are one installation
		var took time.Duration
		for _, m := range done {
			took += m.Took
		}
		fmt.Fprintf(a.Err, "applied 1, %s, in a new schema, and all later ones: applied %d migrations in %s\n", done[0].Name, len(done), human.Duration(took))
		return nil
	}
	for _, m := range done {
		took := "the same transaction"
		if m.Took > 0 {
			took = human.Duration(m.Took)
		}
		fmt.Fprintf(a.Err, "applied %d, %s, in %s\n", m.Version, m.Name, took)
	}
	if errors.Is(err, migrations.ErrUnknownVersion) {
		return app.Usage(cmd, "--to: %v", err)
	}
	if err == nil && len(done) == 0 {
		fmt.Fprintf(a.Err, "nothing to do: schema %q already has the requested migrations\n", a.DB.Schema)
	}
	return err
}

func migrateUp(a *app.App) *cobra.Command {
	var to int64
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Apply pending migrations",
		Long: `Apply pending migrations in order, creating the schema if necessary.

A new schema gets all its tables in one transaction. In an upgrade, each migration has its own. If
one fails, the earlier ones stay applied; fix the cause and run the command again. It succeeds if
there is nothing to apply.

A migration waits for transactions that use its tables, such as that of pg_dump. Meanwhile the
command prints the version that it has reached and the session that it waits for.`,
		Example: `  coppice migrate up
  coppice migrate up --schema jobs --database-url postgres://owner@db.example.com/app
  coppice migrate up --to 1`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			m, err := migrator(ctx, a)
			if err != nil {
				return err
			}
			up := m.Up
			if cmd.Flags().Changed("to") {
				up = func(c context.Context) ([]migrations.Applied, error) { return m.UpTo(c, to) }
			}
			done, err := up(ctx)
			return reportMigration(a, cmd, done, err)
		},
	}
	cmd.Flags().Int64Var(&to, "to", 0, "migrate up to this version (default: the latest)")
	return cmd
}

func migrateDown(a *app.App) *cobra.Command {
	var to int64
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Uninstall Coppice's tables",
		Long: `With --to 0, drop Coppice's tables and functions, and so delete all jobs.

The command says how many there are, and asks for confirmation. The schema stays, with any tables of
your own.

A single migration cannot be rolled back. To return to an earlier release, restore a backup.`,
		Example: `  coppice migrate down --to 0`,
		Args:    app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			if !cmd.Flags().Changed("to") || to != 0 {
				return app.Usage(cmd, "a migration cannot be rolled back: to return to an earlier version, restore a backup. "+
					"To uninstall Coppice and delete all jobs, pass --to 0")
			}
			m, err := migrator(ctx, a)
			if err != nil {
				return err
			}
			all, err := m.Status(ctx)
			if err != nil {
				return err
			}
			if len(slices.DeleteFunc(all, migrations.Status.Pending)) == 0 {
				fmt.Fprintf(a.Err, "nothing to do: schema %q has no migrations\n", a.DB.Schema)
				return nil
			}
			plan, err := describeUninstall(ctx, a.DB)
			if err != nil {
				return err
			}
			if err := a.Confirm(cmd, plan); err != nil {
				return err
			}
			if _, err := m.DownTo(ctx, 0); err != nil {
				return err
			}
			fmt.Fprintf(a.Err, "dropped Coppice's tables from schema %q\n", a.DB.Schema)
			return nil
		},
	}
	cmd.Flags().Int64Var(&to, "to", 0, "must be 0, which uninstalls")
	a.AddYesFlag(cmd)
	return cmd
}

// describeUninstall says what uninstalling destroys.
func describeUninstall(ctx context.Context, db *app.Database) (string, error) {
	var live, dead, ended int64
	// Scans three tables that every version has; no locks.
	err := db.Pool.QueryRow(ctx, fmt.Sprintf(`SELECT (SELECT count(*) FROM %[1]s.jobs), (SELECT count(*) FROM %[1]s.dead_jobs),
		(SELECT count(*) FROM %[1]s.history)`, pgx.Identifier{db.Schema}.Sanitize())).Scan(&live, &dead, &ended)
	if err != nil {
		return "", fmt.Errorf("count the jobs: %w", err)
	}
	return fmt.Sprintf("This drops Coppice's tables from schema %q of %s. It deletes %s, %s and %s, with all schedules and settings.",
		db.Schema, db.Describe(), human.Plural(live, "live job"), human.Plural(dead, "dead letter"), human.Plural(ended, "ended job")), nil
}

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

func migratePrint(a *app.App) *cobra.Command {
	var from int64
	cmd := &cobra.Command{
		Use:   "print",
		Short: "Print the migration SQL",
		Long: `Print the SQL that creates the tables, or with --from upgrades an existing schema.

Review it, or run it with psql. For golang-migrate and goose, use "migrate files". The SQL records
versions as "migrate up" does. No database connection is needed.`,
		Example: `  coppice migrate print > coppice.sql
  coppice migrate print --schema jobs | psql -v ON_ERROR_STOP=1 app
  coppice migrate print --from 1 > upgrade.sql`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if from == 0 {
				return migrations.Print(a.DataOut(), a.Schema())
			}
			err := migrations.PrintUpgrade(a.DataOut(), a.Schema(), from)
			if errors.Is(err, migrations.ErrUnknownVersion) {
				return app.Usage(cmd, "--from: %v", err)
			}
			return err
		},
	}
	cmd.Flags().Int64Var(&from, "from", 0, `current version, as shown by "migrate status" (default: no tables yet)`)
	return cmd
}
