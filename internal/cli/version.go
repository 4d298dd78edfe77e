package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/view"
)

func (a *App) versionCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print version information",
		Long: `Print the Coppice version, source revision, Go version and required schema version.

Include this output in bug reports.`,
		Example: `  coppice version
  coppice version --json`,
		Args: operands(),
		RunE: func(*cobra.Command, []string) error {
			b := view.NewBuild()
			if a.flags.json {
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
	a.addJSONFlag(cmd)
	return cmd
}
