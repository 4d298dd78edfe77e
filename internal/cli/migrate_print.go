package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/migrations"
)

func (a *App) migratePrint(g *globals) *cobra.Command {
	var from int64
	cmd := &cobra.Command{
		Use:   "print",
		Short: "Print the SQL that makes or upgrades the tables",
		Long: `Print the SQL that brings an empty database to the newest version, for people who may not, or do not want to,
let a program make tables: to be read, run with psql, or put into another migration tool. With --from it
prints the upgrade of an existing schema. It records the versions as "migrate up" does. No database is needed.`,
		Example: `  coppice migrate print > coppice.sql
  coppice migrate print --schema jobs | psql -v ON_ERROR_STOP=1 app
  coppice migrate print --from 1 > upgrade.sql`,
		Args: operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if from == 0 {
				return migrations.Print(a.dataOut(), a.schema(g))
			}
			err := migrations.PrintUpgrade(a.dataOut(), a.schema(g), from)
			if errors.Is(err, migrations.ErrUnknownVersion) {
				return usage(cmd, "--from: %v", err)
			}
			return err
		},
	}
	cmd.Flags().Int64Var(&from, "from", 0, `version that the schema is at, as "migrate status" shows it (default: no tables yet)`)
	return cmd
}
