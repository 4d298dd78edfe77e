package dbcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/util/human"
)

func dbReset(a *app.App) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "reset",
		Short: "Delete the private server's data",
		Long: `Stop the private server and delete all its data, after confirmation.

The next command that needs the server starts with an empty database.`,
		Example: `  coppice db reset
  coppice db reset --yes`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, options := cmd.Context(), a.PrivateServer()
			st, err := pglocal.GetStatus(ctx, options)
			if err != nil {
				return err
			}
			if st.State == pglocal.Absent {
				fmt.Fprintln(a.Err, "nothing to do: no private database in", st.Folder)
				return nil
			}
			what := fmt.Sprintf("This deletes the database in %s (%s) and all its jobs.", st.Data, human.Bytes(st.Size))
			if err := a.Confirm(cmd, what); err != nil {
				return err
			}
			options.Force = force
			if err := pglocal.Reset(ctx, options); err != nil {
				return suggestForce(err)
			}
			fmt.Fprintln(a.Err, "private database deleted")
			return nil
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "delete the data even if the server is in use")
	a.AddYesFlag(cmd)
	return cmd
}
