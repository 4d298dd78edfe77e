package dbcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/pglocal"
)

func dbStop(a *app.App) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "stop",
		Short: "Stop the private server",
		Long: `Stop the private server and keep its data.

The command fails if programs are using the server, unless you pass --force. Programs that only
connect to its URL are not tracked and lose their connections. Stopping a stopped server succeeds.`,
		Example: `  coppice db stop
  coppice db stop --force`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			options := a.PrivateServer()
			options.Force = force
			if err := pglocal.Stop(cmd.Context(), options); err != nil {
				return suggestForce(err)
			}
			fmt.Fprintln(a.Err, "the private PostgreSQL is stopped")
			return nil
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "stop the server even if it is in use")
	return cmd
}

// suggestForce adds a hint to an error about programs that are using the server.
func suggestForce(err error) error {
	if app.HasType[*pglocal.InUseError](err) {
		return fmt.Errorf("%w; stop them first, or pass --force", err)
	}
	return err
}
