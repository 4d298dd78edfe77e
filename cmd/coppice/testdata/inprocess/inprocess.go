// Package inprocess runs the coppice command for the tests in internal/tests, which cannot import the command's internal packages.
// They run thousands of command lines, and a process for each would be slow. The package is in testdata so that it is no part of
// the public API.
package inprocess

import (
	"context"
	"io"
	"os"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli"
	"github.com/coppicehq/coppice/internal/util/interrupt"
)

// Run runs the command without a terminal, and returns its exit code.
func Run(ctx context.Context, args []string, env map[string]string, stdin string, stdout, stderr io.Writer) int {
	app := cli.System()
	app.In, app.Out, app.Err = strings.NewReader(stdin), stdout, stderr
	app.InTerminal, app.OutTerminal, app.ErrTerminal = false, false, false
	app.OwnsProcess = false
	app.Env = func(name string) string { return env[name] }
	return app.Run(ctx, args)
}

// Main turns this process into the command, with its arguments, environment and signals. It does not return.
func Main() { os.Exit(cli.System().Run(interrupt.Context(), os.Args[1:])) }
