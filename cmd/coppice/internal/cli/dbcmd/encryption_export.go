package dbcmd

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/dlq"
)

func encryptionDecryptExport(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:     "decrypt-export",
		Short:   "Decrypt archived or exported dead letters",
		Long:    "Decrypt the dead letters on standard input, which are in JSON Lines, without a database.",
		Example: "  coppice encryption decrypt-export < dead-letters.jsonl",
		Args:    app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			codec, err := a.Codec()
			if err := cmp.Or(err, requireKeys(a, cmd)); err != nil {
				return err
			}
			if a.InTerminal {
				return app.Usage(cmd, "pass the file on standard input")
			}
			return dlq.DecryptExport(codec, a.DataOut(), a.In)
		},
	}
}
