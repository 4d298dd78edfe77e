package jobcmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/importer/tabular"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/pipelinefile"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/params"
)

// readRun returns the tree of one run of a pipeline file. flags are the values of --param.
func readRun(path string, flags []string) (*Document, error) {
	file, err := pipelinefile.Read(path)
	if err != nil {
		return nil, err
	}
	d, err := runOf(file, path, flags)
	return d, file.MaskError(err)
}

func runOf(file *pipelinefile.File, path string, flags []string) (*Document, error) {
	if err := file.CheckWith(nil); err != nil {
		return nil, err
	}
	given, err := params.ParseFlags(flags)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	file.NoteDates(given, now)
	values, err := file.Resolve(given, now)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if err := file.CheckValues(values); err != nil {
		return nil, err
	}
	d := &Document{Source: path, warnings: file.WarningsWith(nil), asks: file.AsksWith(nil), note: file.DateNote}
	_, d.namesPeriod = params.Period(file.Params)
	if d.JSON, err = EncodeJob(file.Tree(values)); err != nil {
		return nil, err
	}
	return d, d.Check()
}

// ReadEach reads the file that has the rows of a step, and prints notes on its format. inPipeline says that a pipeline file names
// it, and not a flag.
func ReadEach(ctx context.Context, a *app.App, e *workconfig.Each, inPipeline bool) ([]tabular.Row, error) {
	name := cmp.Or(app.TextIf(e.File == "-", "standard input"), e.File)
	rows, notes, err := readRows(ctx, a, e)
	for _, note := range notes {
		a.Hint("note: %s: %s", name, note)
	}
	if err == nil {
		return rows, nil
	}
	return nil, fmt.Errorf("%s: %w%s%s", name, err,
		app.TextIf(strings.Contains(err.Error(), "as UTF-8"), "; programs get UTF-8, so if this is the name of a file, rename that"),
		app.TextIf(inPipeline && strings.Contains(err.Error(), " --"), "; here flags are fields, as in each: {file: list.txt, lines: true}"))
}
