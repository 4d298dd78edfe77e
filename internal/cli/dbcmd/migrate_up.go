package dbcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/migrations"
)

func migrateUp(a *app.App) *cobra.Command {
	var to int64
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Apply pending migrations",
		Long: `Apply pending migrations in order, creating the schema if necessary.

Each migration runs in its own transaction. If one fails, the earlier ones stay applied; fix the
cause and run the command again. It succeeds if there is nothing to apply.`,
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
			writeApplied(a, "applied", done)
			if errors.Is(err, migrations.ErrUnknownVersion) {
				return app.Usage(cmd, "--to: %v", err)
			}
			if err == nil && len(done) == 0 {
				fmt.Fprintf(a.Err, "nothing to do: schema %q already has the requested migrations\n", a.DB.Schema)
			}
			return err
		},
	}
	cmd.Flags().Int64Var(&to, "to", 0, "migrate up to this version (default: the latest)")
	return cmd
}
