package dbcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/migrations"
)

func dbStart(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "start",
		Short: "Start the private server and keep it running",
		Long: `Start the private server and keep it running until "coppice db stop".

The command migrates the schema and prints only the server's URL to standard output. A server that
is already running is kept running. The first start creates the database, and downloads PostgreSQL
if it is not installed: see "coppice db --help".`,
		Example: `  coppice db start
  export COPPICE_DATABASE_URL=$(coppice db start)`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			schema := a.Schema()
			if err := migrations.ValidSchema(schema); err != nil {
				return err
			}
			server, err := pglocal.StartDetached(ctx, a.PrivateServer())
			if err != nil {
				return app.StartError(err)
			}
			a.DB = &app.Database{Schema: schema, Server: server}
			if a.DB.Pool, err = app.ConnectPool(ctx, server.URL(), false); err != nil {
				return err
			}
			if err := a.DB.Migrate(ctx); err != nil {
				return err
			}
			info := server.Info()
			fmt.Fprintf(a.Err, "PostgreSQL %s is running as process %d in %s\n", info.Version, info.PID, info.Folder)
			_, err = fmt.Fprintln(a.Out, server.URL())
			return err
		},
	}
}
