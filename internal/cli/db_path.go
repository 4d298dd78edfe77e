package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/pglocal"
)

func (a *App) dbPath() *cobra.Command {
	return &cobra.Command{
		Use:   "path",
		Short: "Print the private server's directory",
		Long: `Print the directory that holds the private server's data, configuration and log.

The directory is created when a command first needs the server.`,
		Example: `  coppice db path
  tail "$(coppice db path)/server.log"`,
		Args: operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			folder, err := pglocal.Path(cmd.Context(), a.privateServer())
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(a.dataOut(), folder)
			return err
		},
	}
}
