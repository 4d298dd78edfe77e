package dbcmd

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/migrations"
)

func migratePrint(a *app.App) *cobra.Command {
	var from int64
	cmd := &cobra.Command{
		Use:   "print",
		Short: "Print the migration SQL",
		Long: `Print the SQL that creates the tables, or with --from upgrades an existing schema.

Review it, run it with psql, or add it to another migration tool. The SQL records versions as
"migrate up" does. No database connection is needed.`,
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
