package dbcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/pglocal"
)

func dbPath(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "path",
		Short: "Print the private server's directory",
		Long: `Print the directory that holds the private server's data, configuration and log.

The directory is created when a command first needs the server.`,
		Example: `  coppice db path
  tail "$(coppice db path)/server.log"`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			folder, err := pglocal.Path(cmd.Context(), a.PrivateServer())
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(a.DataOut(), folder)
			return err
		},
	}
}
