package dlqcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/archive"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/export"
)

func dlqExport(a *app.App) *cobra.Command {
	var (
		flags     *filterFlags
		format    export.Format
		output    string
		encrypted bool
	)
	cmd := &cobra.Command{
		Use:   "export [ID...]",
		Short: "Export dead letters with their args, attempts and logs",
		Long: `Export dead letters with their args, attempts and logs, oldest first.

Without IDs or a filter, the command exports all dead letters. It decrypts values with
COPPICE_ENCRYPTION_KEYS; without the keys, pass --encrypted. A hidden queue needs --reveal.

In CSV, text that a spreadsheet would evaluate or alter gets an apostrophe in front.`,
		Example: `  coppice dlq export --queue mail --since 2h > mail.jsonl
  coppice dlq export --dismissed --output dismissed.csv`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("format") && strings.EqualFold(filepath.Ext(output), ".csv") {
				format = export.CSV
			}
			switch {
			case format != export.JSONLines && format != export.CSV:
				return app.Usage(cmd, "--format must be jsonl or csv, not %q", format)
			case a.Flags.JSON && format == export.CSV:
				return app.Usage(cmd, "pass either --json or --format csv")
			}
			s, sel, err := flags.open(a, cmd, args)
			if err != nil {
				return err
			}
			o := archive.Options{Format: format, Dismissed: flags.dismissed, Decrypt: !encrypted}
			n, err := writeExport(cmd.Context(), a, s, sel.Filter, output, o)
			if errors.Is(err, payload.ErrDecrypt) {
				return fmt.Errorf("%w; check %s, or pass --encrypted", err, app.KeysEnv)
			} else if err != nil {
				return err
			}
			flags.WarnUnknown(cmd, s.Store, n > 0)
			if named := int64(len(pgdb.SetOf(pgdb.Bigints(sel.Filter.IDs)))); sel.ByID && n < named {
				return fmt.Errorf(`found only %d of the %d dead letters; see "coppice job show" for the others`, n, named)
			}
			a.Hint("dead letters exported: %d", n)
			return nil
		},
	}
	flags = newFilterFlags(cmd, "all")
	cmd.Flags().StringVar((*string)(&format), "format", string(export.JSONLines), "jsonl or csv")
	cmd.Flags().StringVar(&output, "output", "", "write to this file, which appears only once it is complete")
	cmd.Flags().BoolVar(&flags.dismissed, "dismissed", false, "export dismissed entries instead")
	cmd.Flags().BoolVar(&encrypted, "encrypted", false, "leave encrypted values as they are stored")
	a.AddJSONFlag(cmd)
	app.UsualFlags(cmd, "cause", "where", "format", "output")
	return cmd
}

func writeExport(ctx context.Context, a *app.App, s *ops.Session, f deadletter.DeadFilter, path string, o archive.Options) (n int64, err error) {
	write := func(out io.Writer) (err error) {
		n, err = s.Export(ctx, out, f, o)
		return err
	}
	if path != "" && path != "-" {
		err = export.WriteFile(path, write)
	} else {
		err = write(a.DataOut())
	}
	return n, err
}
