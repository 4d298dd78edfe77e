package dbcmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/migrations"
)

func migrateFiles(a *app.App) *cobra.Command {
	var options migrations.FileOptions
	cmd := &cobra.Command{
		Use:   "files FOLDER",
		Short: "Write a migration for golang-migrate or goose",
		Long: `Add a migration to your own folder of migrations, numbered after its last, and print the new paths.

It installs Coppice's tables in a new database, and upgrades them in one that has them.
After you update Coppice, the same command writes the next upgrade, if there is one. No file is
overwritten, and no database connection is needed.

Reverting a migration uninstalls Coppice if no job is stored, and otherwise fails.

An upgrade blocks writes to a table while it indexes it. If the tables are large, run "migrate up"
first: the migration skips the versions that a database already has.`,
		Example: `  coppice migrate files --tool golang-migrate db/migrations
  coppice migrate files --tool goose --schema jobs db/migrations
  coppice migrate files --tool goose --from 77 db/migrations`,
		Args: app.Operands("FOLDER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if options.Tool == "" {
				return app.Usage(cmd, "missing --tool: expected golang-migrate or goose")
			}
			options.Schema = a.Schema()
			paths, err := migrations.WriteFiles(args[0], options)
			switch {
			case errors.Is(err, migrations.ErrUnknownTool):
				return app.Usage(cmd, "--tool: %v", err)
			case errors.Is(err, migrations.ErrUnknownVersion):
				return app.Usage(cmd, "--from: %v", err)
			case err == nil && len(paths) == 0:
				fmt.Fprintf(a.Err, "nothing to do: this program has no migration after version %d\n", migrations.Latest())
			}
			for _, path := range paths {
				fmt.Fprintln(a.DataOut(), path)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&options.Tool, "tool", "", "your migration tool: golang-migrate or goose (required)")
	cmd.Flags().Int64Var(&options.From, "from", 0, "oldest version to upgrade from, for a shorter file (default: any)")
	return cmd
}
