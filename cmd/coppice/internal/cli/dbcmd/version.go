package dbcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/view"
)

// VersionCommand returns "coppice version".
func VersionCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print version information",
		Long: `Print the Coppice version, source revision, Go version and required schema version.

Include this output in bug reports.`,
		Example: `  coppice version
  coppice version --json`,
		Args: app.Operands(),
		RunE: func(*cobra.Command, []string) error {
			b := view.NewBuild()
			if a.Flags.JSON {
				return a.WriteJSON(b)
			}
			revision := b.Revision
			if b.Modified {
				revision += " (modified)"
			}
			return a.WriteFields(
				term.Field{"coppice", b.Version},
				term.Field{"revision", revision},
				term.Field{"date", b.Time},
				term.Field{"go", b.Go + " " + b.Platform},
				term.Field{"schema", fmt.Sprintf("version %d", b.Schema)},
			)
		},
	}
	a.AddJSONFlag(cmd)
	return cmd
}
