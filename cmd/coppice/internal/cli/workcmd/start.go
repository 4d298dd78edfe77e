package workcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/importer/tabular"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/worker"
	"github.com/coppicehq/coppice/internal/util/human"
)

// run checks the files and, without --dry-run, runs the worker.
func (f *workFlags) run(cmd *cobra.Command) error {
	a := f.app
	a.Err = &lockedWriter{w: a.Err}
	codec, _ := a.Codec() // load reports its error
	f.Host = worker.Host{
		Err: a.Err, Getenv: a.Env, Hint: a.Hint, Command: a.Invocation.Command, Codec: codec, Archiver: a.Archiver,
		ReadFile: func(ctx context.Context, e *workconfig.Each) ([]tabular.Row, error) {
			return jobcmd.ReadEach(ctx, a, e, true)
		},
	}
	if err := f.EnableReloads(); err != nil {
		return app.Usage(cmd, "%v", err)
	}
	files, err := f.load(cmd)
	if err != nil || f.DryRun {
		return err
	}
	summary, err := worker.Run(cmd.Context(), files, func(ctx context.Context) (*worker.Database, error) { return Connect(ctx, a) })
	if summary == nil {
		return err
	}
	if err = errors.Join(err, writeSummary(a, summary)); err == nil && summary.Dead > 0 {
		return app.ErrReported
	}
	return err
}

// load reads the files, checks the settings of the connection, and prints the errors.
func (f *workFlags) load(cmd *cobra.Command) (*worker.Loading, error) {
	ofConnection := f.app.CheckConnectionSettings()
	files := f.Read(ofConnection...)
	check := files.View(f.showNeeds)
	if f.DryRun {
		if err := reportDryRun(f.app, check); err != nil {
			return nil, err
		}
	}
	lines := files.ErrorLines()
	switch {
	case check.OK && f.strict && len(check.Warnings) > 0:
		return nil, errors.New("--strict: the check has warnings")
	case check.OK:
		return files, nil
	case len(check.Errors) == len(ofConnection): // the first decides the exit code
		for _, line := range lines[1:] {
			fmt.Fprintln(f.app.Err, line)
		}
		return nil, ofConnection[0]
	case len(lines) == 1:
		return nil, app.Usage(cmd, "%s", lines[0])
	}
	f.app.Hint("%s", strings.Join(lines, "\n")) // a command's error would be cut short
	return nil, app.Usage(cmd, "found %s", human.Plural(len(check.Errors), "error"))
}

// lockedWriter lets several goroutines write.
type lockedWriter struct {
	mu sync.Mutex
	w  io.Writer
}

func (l *lockedWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(p)
}
