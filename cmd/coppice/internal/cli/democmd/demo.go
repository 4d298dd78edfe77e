// Package democmd implements the commands demo and bench.
package democmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/examples/sourcestats"
	"github.com/coppicehq/coppice/tree"
)

// Command returns "coppice demo".
func Command(a *app.App) *cobra.Command {
	var (
		path     string
		files    int
		resume   int64
		noOutage bool
		web      consoleDemo
	)
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a demo of job trees and outage recovery",
		Long: `Count the files, lines and bytes of a folder as a tree of jobs, and recover from a simulated outage.

Each file is a job. Each folder is a finalizer: a job that waits for its children and adds up their
results. The default folder is Go's source code, or temporary sample files if Go is not installed.
Without a configured database, the demo uses the private server (see "coppice db").

Partway through, one folder becomes unreadable and its jobs go to the dead-letter queue. This is the
largest top-level folder in the second half of the tree with at most 2,000 files and a small
subfolder; without one there is no outage. The demo shows each recovery command, then counts the
files again without jobs. If the totals match, it prints "verified" and exits with 0.

Each run has its own queue. Ctrl-C leaves the unfinished jobs for --resume. After kill -9, --resume
waits up to ten seconds for the old worker's lease to expire.

With --json, dead and stalled_trees are counted at the peak of the outage, restored counts the
retried dead letters, and reopened counts the completed finalizers that ran again.

With --serve, the demo instead simulates an outage at an online shop, in a temporary schema, and
serves the web console for you to clean it up. The shop also has linked pipelines, with a failed
night and a wrong day.`,
		Example: `  coppice demo
  coppice demo --serve
  coppice demo --path ~/src --files 500
  coppice demo --json | jq .jobs_per_second
  coppice demo --no-outage
  coppice demo --resume 4711`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := web.checkFlags(cmd); err != nil {
				return err
			}
			switch {
			case web.enabled:
				return web.run(cmd, a)
			case cmd.Flags().Changed("files") && files < 1:
				return app.Usage(cmd, "invalid --files %d: expected at least 1; omit it to count all files", files)
			case cmd.Flags().Changed("path") && path == "":
				return app.Usage(cmd, "--path is empty")
			case cmd.Flags().Changed("resume") && resume < 1:
				return app.Usage(cmd, "invalid --resume %d: expected a tree ID", resume)
			case resume > 0 && (path != "" || files > 0 || noOutage):
				return app.Usage(cmd, "--resume cannot be combined with --path, --files or --no-outage")
			}
			a.PinEnvironment()
			d := demo{app: a, path: path, files: files, resume: tree.ID(resume), noOutage: noOutage}
			return d.run(cmd.Context())
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&path, "path", "", "folder to count (default: Go's source code, or generated sample files)")
	flags.IntVar(&files, "files", 0, "maximum number of files to count (default: all)")
	flags.Int64Var(&resume, "resume", 0, "finish the interrupted demo with this tree ID")
	flags.BoolVar(&noOutage, "no-outage", false, "do not simulate an outage")
	web.declare(cmd)
	a.AddJSONFlag(cmd)
	return cmd
}

// addDemoHint adds the next step to errors that have one.
func addDemoHint(err error) error {
	switch {
	case app.HasType[*tree.InvalidError](err):
		return fmt.Errorf("%w; use --files to count fewer files", err)
	case app.HasType[*sourcestats.DeadError](err):
		return fmt.Errorf("%w; the files must stay readable while the demo runs", err)
	}
	return err
}
