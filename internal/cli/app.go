package cli

import (
	"context"
	"io"
	"time"

	"github.com/coppicehq/coppice/internal/cli/term"
)

// App runs commands with the given streams and environment.
type App struct {
	term.Streams

	// After is time.After, for commands that poll.
	After func(time.Duration) <-chan time.Time

	ownsProcess bool          // it may change the settings of the runtime
	oldSnapshot time.Duration // overrides the constant in tests

	// The state of one command. Run works on a copy of the App.
	flags      commonFlags
	invocation invocation
	rawOut     io.Writer // Out without escaping
	db         *database // nil until the command connects
}

// System returns the App of this process.
func System() *App {
	return &App{Streams: term.System(), After: time.After, ownsProcess: true}
}

// Run runs the command that args name, prints its error if it fails, and returns the exit code.
func (a *App) Run(ctx context.Context, args []string) int {
	// A broken pipe interrupts the command, which may be polling forever or have a server to stop.
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()
	run := *a
	run.rawOut = term.OnBrokenPipe(a.Out, interrupt)
	run.Out, run.Err = term.Escape(run.rawOut), term.Escape(term.OnBrokenPipe(a.Err, interrupt))
	err := run.execute(ctx, args)
	if err != nil && ctx.Err() != nil {
		err = ctx.Err() // the interrupt caused the failure, such as a connection closed during a query
	}
	return run.report(err)
}

func (a *App) execute(ctx context.Context, args []string) error {
	defer func() { a.db.close(ctx) }()
	a.invocation.program = programName()
	root := a.rootCommand()
	root.SetArgs(args)
	root.SetIn(a.In)
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	checkBuiltinArgs(root) // after SetOut, because the completion command captures the writer
	return root.ExecuteContext(ctx)
}

// dataOut returns the writer for output that programs read verbatim. It escapes only for a terminal.
func (a *App) dataOut() io.Writer {
	if a.OutTerminal {
		return a.Out
	}
	return a.rawOut
}
