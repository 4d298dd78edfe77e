// Command bench measures Coppice and other job systems side by side. See README.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/coppicehq/coppice/bench/command"
	"github.com/coppicehq/coppice/internal/util/interrupt"
)

func main() {
	ctx := interrupt.Context()
	err := command.Root().ExecuteContext(ctx)
	switch {
	case errors.Is(err, context.Canceled):
		fmt.Fprintln(os.Stderr, "bench: interrupted:", err)
		os.Exit(130)
	case err != nil:
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}
