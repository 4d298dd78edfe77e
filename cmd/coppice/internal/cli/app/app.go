// Package app holds what the commands share: common flags, the connection, prompts, output and exit codes.
package app

import (
	"context"
	"io"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/reaper"
)

// App runs commands with the given streams and environment.
type App struct {
	term.Streams

	// After is time.After, for commands that poll.
	After func(time.Duration) <-chan time.Time

	OwnsProcess bool          // it may change the settings of the runtime
	OldSnapshot time.Duration // overrides the constant in tests
	Host        string        // overrides the name of the machine in tests

	// The state of one command. Execute works on a copy of the App.
	Flags      CommonFlags
	Invocation Invocation
	family     string // the first word of the command, such as "dlq"
	inBatches  bool   // the command can change many jobs, and then repeats its statements
	settings   packageSettings
	rawOut     io.Writer    // Out without escaping
	DB         *Database    // nil until the command connects
	spanning   *ops.Session // see SessionOfAll; nil: none

	Archiver reaper.Archiver // see AddArchiveFlag; nil: none

	warnedOf  []string // the texts of the findings that were written
	wroteJSON bool
}

// Execute runs the command that args name in the tree that newRoot builds, prints its error if it fails, and returns
// the exit code.
func (a *App) Execute(ctx context.Context, newRoot func(*App) *cobra.Command, args []string) int {
	// A broken pipe interrupts the command, which may be polling forever or have a server to stop.
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()
	run := *a
	run.rawOut = term.OnBrokenPipe(a.Out, interrupt)
	run.Out, run.Err = term.Escape(run.rawOut), term.Escape(term.OnBrokenPipe(a.Err, interrupt))
	err := run.runCommand(ctx, newRoot, args)
	if err != nil && ctx.Err() != nil {
		err = ctx.Err() // the interrupt caused the failure, such as a connection closed during a query
	}
	return run.Report(err)
}

func (a *App) runCommand(ctx context.Context, newRoot func(*App) *cobra.Command, args []string) error {
	defer func() { a.DB.close(ctx) }()
	a.Invocation.program = programName()
	root := newRoot(a)
	root.SetArgs(args)
	root.SetIn(a.In)
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	checkBuiltinArgs(root) // after SetOut, because the completion command captures the writer
	return a.nameNodes(root.ExecuteContext(ctx))
}

// DataOut returns the writer for output that programs read verbatim. On a terminal, it lets no control character pass.
func (a *App) DataOut() io.Writer {
	if a.OutTerminal {
		return term.Sanitize(a.rawOut)
	}
	return a.rawOut
}

// LargeHeap is where the collector keeps a process that handles the largest documents, so that it fits into 1 GiB.
const LargeHeap = 700 << 20

// LimitHeap sets the process's soft memory limit, unless the user has.
func (a *App) LimitHeap(limit int64) {
	if a.OwnsProcess && a.Env("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit)
	}
}
