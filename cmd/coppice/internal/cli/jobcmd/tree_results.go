package jobcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/util/export"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func treeResults(a *app.App) *cobra.Command {
	var format export.Format
	var partial bool
	cmd := &cobra.Command{
		Use:   "results ID",
		Short: "Export the results of a job's children",
		Long: `Print each child of a job, oldest first: its id, key, kind, state, args, result and error.

ID is a tree, or any parent in it. The tree may still be running. The command fails if children
were purged or deleted, or left no history. Encrypted values need the keys, and those of a hidden
queue need --reveal.

In CSV, text that a spreadsheet would evaluate or alter gets an apostrophe in front.`,
		Example: `  coppice tree results 4711 > results.jsonl
  coppice tree results 4711 --format csv > results.csv`,
		Args: app.Operands("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case format != export.JSONLines && format != export.CSV:
				return app.Usage(cmd, "--format must be jsonl or csv, not %q", format)
			case a.Flags.JSON && format == export.CSV:
				return app.Usage(cmd, "pass either --json or --format csv")
			}
			st, id, err := a.OpenWithID(cmd, args[0])
			if err != nil {
				return err
			}
			return WriteResults(cmd.Context(), a, st, id, format, partial)
		},
	}
	cmd.Flags().StringVar((*string)(&format), "format", string(export.JSONLines), "jsonl or csv")
	cmd.Flags().BoolVar(&partial, "partial", false, "export even if some children are no longer stored")
	a.AddJSONFlag(cmd)
	return cmd
}

// WriteResults prints the results of a job's children. With partial set, missing children cause only a warning.
func WriteResults(ctx context.Context, a *app.App, st *store.Store, id tree.ID, format export.Format, partial bool) error {
	results, err := (&ops.Session{Store: st}).OpenResults(ctx, id)
	if err != nil {
		return app.NotFound(err, "job", id)
	}
	switch err := results.Incomplete(); {
	case err != nil && !partial:
		return fmt.Errorf("%w; to export the others, run coppice tree results %d --partial", err, id)
	case err != nil:
		a.Hint("warning: %v", err)
	case results.Empty():
		a.Hint("job %d has no children; for its own result, run coppice job show %d", id, id)
	}
	results.Decrypt = true
	err = results.Write(ctx, a.DataOut(), format)
	if errors.Is(err, payload.ErrDecrypt) {
		return fmt.Errorf("%w; check %s", err, app.KeysEnv)
	}
	return err
}
