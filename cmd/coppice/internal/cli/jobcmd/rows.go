package jobcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/importer/tabular"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// AddImportFlags gives another command some flags of "tree insert --each".
func AddImportFlags(cmd *cobra.Command, names ...string) {
	insert := &cobra.Command{}
	new(eachFlags).declare(insert)
	for _, name := range names {
		cmd.Flags().AddFlag(insert.Flags().Lookup(name))
	}
}

// readRows reads a step's file, or standard input for "-", as "tree insert --each" would with its flags. It may have no rows, and at
// most as many as one fan-out.
func readRows(ctx context.Context, a *app.App, e *workconfig.Each) (rows []tabular.Row, notes []string, err error) {
	var f eachFlags
	insert := &cobra.Command{}
	insert.SetContext(ctx)
	insert.SetIn(a.In)
	f.declare(insert)
	f.files, f.allowEmpty = []string{e.File}, true
	for flag, value := range e.Format {
		if insert.Flags().Set(flag, value) != nil {
			return nil, nil, fmt.Errorf("invalid --%s %q", flag, value)
		}
	}
	options, err := f.tableOptions(insert)
	if usage, ok := errors.AsType[*app.UsageError](err); ok {
		return nil, nil, errors.New(usage.Problem)
	}
	options.Uses = e.UsesColumn
	file, err := openRows(a, insert, e.File)
	if err != nil {
		return nil, nil, err
	}
	defer file.close()
	table, err := tabular.Check(ctx, file.Source, options)
	if err != nil {
		return nil, nil, err
	}
	if table.Count > tree.MaxNodes {
		return nil, nil, fmt.Errorf("it has more than %s rows; split it, or use coppice tree insert --each", human.Count(tree.MaxNodes))
	}
	for row, err := range table.Rows(ctx) {
		if err != nil {
			return nil, nil, err
		}
		rows = append(rows, row)
	}
	if notes = table.Notes; table.MayBeCut() {
		notes = append(notes, "the last line has no line break; if its writer was interrupted, rows are missing")
	}
	return rows, notes, nil
}
