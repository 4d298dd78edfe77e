// Command coppice operates Coppice from a shell: it migrates the schema, inspects and controls queues, trees and jobs,
// and diagnoses problems. Run "coppice --help" for the commands and the exit codes.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/coppicehq/coppice/internal/cli"
	"github.com/coppicehq/coppice/internal/program"
)

func main() {
	program.Supervise()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)                            // a second Ctrl-C kills the process
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a closed pipe fails the write instead of killing the process
	code := cli.System().Run(ctx, os.Args[1:])
	stop()
	os.Exit(code)
}
